package clustertest

import (
	"context"
	"errors"
	"maps"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
)

// Machines holds the files that control planes share, by host and path.
type Machines map[string]map[string][]byte

// Fetch returns the files of a host, or an error if the host is not in the map.
func (m Machines) Fetch(_ context.Context, host string) (map[string][]byte, error) {
	if m[host] == nil {
		return nil, errors.New(host + " is gone")
	}
	return m[host], nil
}

// FactsWithKeys returns the facts of a host that has the given shared files.
func FactsWithKeys(held map[string][]byte) facts.Host {
	f := facts.Kubernetes{CAs: map[string]facts.CA{}, Shared: map[string]string{}}
	for _, name := range pki.CAs() {
		if certificate := held[credential.CACertificatePath(name)]; certificate != nil {
			f.CAs[name] = facts.CA{Certificate: string(certificate), Key: held[credential.CAKeyPath(name)] != nil}
		}
	}
	for _, path := range credential.SharedFiles() {
		if content := held[path]; content != nil {
			f.Shared[path] = resource.DigestOf(content)
		}
	}
	return facts.Host{Kubernetes: f}
}

// Without returns a copy of a map of files without the given paths.
func Without(held map[string][]byte, paths ...string) map[string][]byte {
	held = maps.Clone(held)
	for _, p := range paths {
		delete(held, p)
	}
	return held
}

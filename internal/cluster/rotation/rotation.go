// Package rotation defines how the CAs and keys that control plane nodes share are rotated: the stages, the file
// contents in each stage, and when the next stage may begin. It does no I/O, apart from generating random keys, and is
// independent of hosts.
package rotation

import (
	"slices"

	"github.com/kubewright/kubewright/internal/cluster/pki"
)

// Name identifies a key. The values are stored in records on hosts.
type Name string

// The keys that can be rotated.
const (
	Kubernetes      Name = "kubernetes"
	Etcd            Name = "etcd"
	FrontProxy      Name = "front-proxy"
	Kubelet         Name = "kubelet"
	ServiceAccounts Name = "service-accounts"
	Encryption      Name = "encryption"
)

// Names returns the names of all keys.
func Names() []Name {
	return []Name{Kubernetes, Etcd, FrontProxy, Kubelet, ServiceAccounts, Encryption}
}

// CA returns the key's CA name in package pki, or "" if the key is not a CA.
func (n Name) CA() string {
	return map[Name]string{
		Kubernetes: pki.Kubernetes, Etcd: pki.Etcd, FrontProxy: pki.FrontProxy, Kubelet: pki.Kubelet,
	}[n]
}

// Title returns the description of the key for use in messages.
func (n Name) Title() string {
	switch n {
	case Kubernetes:
		return "the Kubernetes CA"
	case ServiceAccounts:
		return "the service account key"
	case Encryption:
		return "the encryption key"
	}
	return "the " + string(n) + " CA"
}

// Field returns the path of the cluster file section that holds the key's generation.
func (n Name) Field() string {
	switch n {
	case FrontProxy:
		return "certificates.authorities.frontProxy"
	case ServiceAccounts:
		return "certificates.serviceAccounts"
	case Encryption:
		return "encryption"
	}
	return "certificates.authorities." + string(n)
}

// Flag returns the flag that selects the key in "kubewright certificates rotate".
func (n Name) Flag() string {
	if n.CA() != "" {
		return "--ca " + string(n)
	}
	return "--" + string(n)
}

// Stage is a stage of a rotation. Hosts in adjacent stages can communicate with each other. All keys go through the
// same stages, so that keys rotated together share their restarts.
type Stage string

// The stages, in order.
const (
	Made     Stage = "made"     // the new key is stored on the control plane nodes
	Trusting Stage = "trusting" // hosts are starting to trust the new key
	Trusted  Stage = "trusted"  // all hosts trust the new key
	Issuing  Stage = "issuing"  // hosts are starting to sign or encrypt with the new key
	Issued   Stage = "issued"   // all hosts use it; dependents of the old key are being replaced
	Retiring Stage = "retiring" // hosts are ceasing to trust the old key
	Done     Stage = "done"
)

func stages() []Stage { return []Stage{Made, Trusting, Trusted, Issuing, Issued, Retiring, Done} }

// Reached reports whether s is the stage other or a later one. The empty stage precedes all others.
func (s Stage) Reached(other Stage) bool {
	return slices.Index(stages(), s) >= slices.Index(stages(), other)
}

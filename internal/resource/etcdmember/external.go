package etcdmember

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/kubewright/kubewright/internal/etcd"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/credential"
	"github.com/kubewright/kubewright/internal/resource/systemd"
)

// ExternalDir is where control planes have what they come to an external etcd with: ca.crt, client.crt and
// client.key.
const ExternalDir = credential.PKIDir + "/etcd-external"

// External is how to reach an external etcd.
type External struct {
	// Endpoints are URLs of members: "https://etcd1.example.com:2379".
	Endpoints []string `json:"endpoints"`
	// Prefix is what the names of all begin with that the API stores there: "/registry".
	Prefix string `json:"prefix"`
	// Access is what it is asked with; nil for what the machine has in ExternalDir.
	Access *ExternalAccess `json:"access,omitempty"`
}

// ExternalAccess is what an external etcd is known by, and asked with, in PEM form. Only control planes are told
// it.
type ExternalAccess struct {
	CA          []byte `json:"authority"`
	Certificate []byte `json:"certificate"`
	Key         []byte `json:"key"`
}

// ask asks all of its endpoints at once.
func (e External) ask(ctx context.Context, env *resource.Env) ([]etcd.Server, error) {
	config, err := e.tls(env)
	if err != nil {
		return nil, fmt.Errorf("your etcd cannot be asked: %w", err)
	}
	servers := make([]etcd.Server, len(e.Endpoints))
	var all sync.WaitGroup
	for i, at := range e.Endpoints {
		all.Go(func() { servers[i] = etcd.AskServer(ctx, config.Clone(), at, e.Prefix) })
	}
	all.Wait()
	return servers, ctx.Err()
}

func (e External) tls(env *resource.Env) (*tls.Config, error) {
	if e.Access == nil {
		return systemd.HTTPAnswers{CA: ExternalDir + "/ca.crt", Certificate: ExternalDir + "/client"}.TLS(env)
	}
	pair, err := tls.X509KeyPair(e.Access.Certificate, e.Access.Key)
	if err != nil {
		return nil, fmt.Errorf("the certificate and its key: %w", err)
	}
	c := &tls.Config{RootCAs: x509.NewCertPool(), Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS12}
	if !c.RootCAs.AppendCertsFromPEM(e.Access.CA) {
		return nil, errors.New("its CA is no certificate")
	}
	return c, nil
}

// ExternalReport looks at an external etcd from the machine. It finds an etcd.Server for each endpoint, in their
// order.
type ExternalReport struct{ External }

// ID is the same on all machines, of what is asked with the machine's own files, and of what is not.
func (r ExternalReport) ID() resource.ID {
	if r.Access != nil {
		return resource.ID{Kind: "external-etcd", Name: "cluster file"}
	}
	return resource.ID{Kind: "external-etcd", Name: "machine"}
}

// Look asks once, for a few seconds at most.
func (r ExternalReport) Look(ctx context.Context, env *resource.Env) (any, error) {
	return r.ask(ctx, env)
}

// ExternalAnswers is healthy if some member of an external etcd answers the machine that has a quorum with it.
type ExternalAnswers struct{ External }

// ID is the same on all machines.
func (p ExternalAnswers) ID() resource.ID {
	return resource.ID{Kind: "external-etcd-answers", Name: "machine"}
}

// Check asks once.
func (p ExternalAnswers) Check(ctx context.Context, env *resource.Env) (string, error) {
	servers, err := p.ask(ctx, env)
	if err != nil {
		return "", err
	}
	var why []string
	for _, s := range servers {
		if s.Unhealthy == "" {
			return "", nil
		}
		why = append(why, s.URL+": "+s.Unhealthy)
	}
	return "your etcd: " + strings.Join(why, "; "), nil
}

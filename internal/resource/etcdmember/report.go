package etcdmember

import (
	"context"

	"github.com/kubewright/kubewright/internal/etcd"
	"github.com/kubewright/kubewright/internal/resource"
)

// Report looks at the etcd member on the machine. It finds an etcd.Status; one without an ID if the member does not
// say how it is: Unhealthy says why.
type Report struct {
	// URL of the member: "https://127.0.0.1:2379".
	URL string `json:"url"`
	// Client is the certificate that it is asked with, by the name of its file below /etc/kubernetes/pki/etcd without
	// extension: "healthcheck-client" if empty.
	Client string `json:"client,omitempty"`
}

// ID is the same on all machines, of one cluster of etcd.
func (r Report) ID() resource.ID {
	return resource.ID{Kind: "etcd-member", Name: etcdName(r.Client, "machine")}
}

// Look asks the member, with the certificate that lies there for such questions.
func (r Report) Look(ctx context.Context, env *resource.Env) (any, error) {
	config, err := etcdCredentials(env, r.Client)
	if err != nil {
		return nil, err
	}
	s, err := etcd.Ask(ctx, config, r.URL)
	if err != nil && ctx.Err() == nil {
		return etcd.Status{Unhealthy: err.Error()}, nil
	}
	return s, err
}

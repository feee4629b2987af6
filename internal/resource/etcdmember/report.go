package etcdmember

import (
	"context"

	"github.com/kubewright/kubewright/internal/client/etcd"
	"github.com/kubewright/kubewright/internal/resource"
)

// Report queries the host's etcd member. Its result is an etcd.Status. If the member does not respond, the status has
// no ID, and Unhealthy gives the reason.
type Report struct {
	// URL is the member's client URL: "https://127.0.0.1:2379".
	URL string `json:"url"`
	// Client names the client certificate by its file name in /etc/kubernetes/pki/etcd, without extension. The default
	// is "healthcheck-client".
	Client string `json:"client,omitempty"`
}

// ID is the same on every host of one etcd cluster.
func (r Report) ID() resource.ID {
	return resource.ID{Kind: "etcd-member", Name: etcdName(r.Client, "machine")}
}

// Look queries the member with the host's client certificate.
func (r Report) Look(ctx context.Context, env *resource.Env) (etcd.Status, error) {
	config, err := etcdCredentials(env, r.Client)
	if err != nil {
		return etcd.Status{}, err
	}
	s, err := etcd.GetStatus(ctx, config, r.URL)
	if err != nil && ctx.Err() == nil {
		return etcd.Status{Unhealthy: err.Error()}, nil
	}
	return s, err
}

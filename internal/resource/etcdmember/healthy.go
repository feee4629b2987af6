package etcdmember

import (
	"context"
	"strings"

	"github.com/kubewright/kubewright/internal/client/etcd"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource"
)

// Healthy probes whether a member on another host has a quorum. It runs on a host that has a member itself.
type Healthy struct {
	// URLs holds the client URLs of the member; it has none until it has started once.
	URLs []string `json:"urls,omitempty"`
	// Client names the client certificate, as in Report.
	Client string `json:"client,omitempty"`
}

// ID is named after the URLs.
func (h Healthy) ID() resource.ID {
	return resource.ID{Kind: "etcd-member-healthy", Name: strings.Join(h.URLs, ",")}
}

// Escalation returns advice, because the member's host is not in the cluster file.
func (h Healthy) Escalation(condition.Condition) resource.Escalation {
	return resource.Escalation{Advice: `Start that etcd member, or remove it with "etcdctl member remove"`}
}

// Check makes a linearizable read.
func (h Healthy) Check(ctx context.Context, env *resource.Env) (condition.Condition, error) {
	config, err := etcdCredentials(env, h.Client)
	if err != nil {
		return condition.Condition{}, err
	}
	why := "the member has never started"
	for _, url := range h.URLs {
		why = etcd.Unhealthy(ctx, config, url)
		if why == "" {
			return condition.Condition{}, nil
		}
	}
	return condition.New(condition.NotReady, "etcd", why), nil
}

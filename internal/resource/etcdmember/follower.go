package etcdmember

import (
	"context"
	"crypto/tls"
	"fmt"

	"github.com/kubewright/kubewright/internal/client/etcd"
	"github.com/kubewright/kubewright/internal/resource"
)

// Follower transfers leadership away from the host's member, so that stopping the member causes no election. It does
// nothing if the member does not answer, or if no other voter is healthy.
type Follower struct {
	// URL is the member's client URL, and Client names the client certificate, as in Report.
	URL    string `json:"url"`
	Client string `json:"client,omitempty"`
}

// ID is named after the etcd cluster.
func (f Follower) ID() resource.ID {
	return resource.ID{Kind: "etcd-follower", Name: etcdName(f.Client, "member")}
}

// Observe records whether the member is the "leader" and has a successor.
func (f Follower) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	config, err := etcdCredentials(env, f.Client)
	if err != nil {
		return resource.Observed{}, err
	}
	_, found := f.successor(ctx, config)
	return resource.Observed{State: resource.Present, Values: map[string]string{"leader": resource.YesNo(found)}},
		ctx.Err()
}

// Diff reports the transfer.
func (Follower) Diff(o resource.Observed) []resource.Change {
	return resource.ChangeIf(o.Value("leader") == "yes", resource.Change{What: "leader", Old: "yes", New: "no"})
}

// Apply transfers leadership.
func (f Follower) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	config, err := etcdCredentials(env, f.Client)
	if err != nil {
		return err
	}
	next, found := f.successor(ctx, config)
	if !found {
		return ctx.Err()
	}
	if err := etcd.MoveLeader(ctx, config, f.URL, next.ID); err != nil {
		return resource.TransientError{Err: fmt.Errorf("transferring etcd leadership to %s: %w", next.Name, err)}
	}
	return nil
}

// successor returns another healthy voter if the member is the leader.
func (f Follower) successor(ctx context.Context, config *tls.Config) (etcd.Member, bool) {
	status, err := etcd.GetStatus(ctx, config, f.URL)
	if err != nil || status.Leader != status.ID {
		return etcd.Member{}, false
	}
	for _, m := range status.Members {
		if m.ID != status.ID && !m.Learner && len(m.ClientURLs) > 0 &&
			etcd.Unhealthy(ctx, config, m.ClientURLs[0]) == "" {
			return m, true
		}
	}
	return etcd.Member{}, false
}

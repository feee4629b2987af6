// Package etcdmember contains the resources that manage etcd: membership, promotion of learners, maintenance, and
// restoring from a backup.
package etcdmember

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"strings"

	"github.com/kubewright/kubewright/internal/client/etcd"
	"github.com/kubewright/kubewright/internal/resource"
)

// Member adds a member to a running etcd cluster, so that the member can then start with the initial cluster state
// "existing". The member is added as a non-voting learner; Vote promotes it. Member is applied on a host that runs
// another member.
type Member struct {
	// Servers lists the members' client URLs, the host's own first: "https://127.0.0.1:2379". The first member that has
	// quorum is used.
	Servers []string `json:"servers"`
	// Name is the name that the member will have.
	Name string `json:"name"`
	// PeerURL is the URL at which other members reach it: "https://10.0.0.14:2380".
	PeerURL string `json:"peerURL"`
	// Replaces is the ID of an old member to ignore even though it has the same peer URL or name. That member has lost
	// its data and is removed first. Replaces is empty if there is no such member.
	Replaces string `json:"replaces,omitempty"`
	// Client names the client certificate, as in Report.
	Client string `json:"client,omitempty"`
}

// ID is named after the member.
func (e Member) ID() resource.ID {
	return resource.ID{Kind: "etcd-member", Name: etcdName(e.Client, e.Name)}
}

// Observe finds the member by peer URL, or else by name, and records its "id", "name", "peer URLs" and "learner".
func (e Member) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	a, err := etcdServers(e.Servers).loadMembers(ctx, env, e.Client)
	if err != nil {
		return resource.Observed{}, err
	}
	m, listed := a.find(e.PeerURL, e.Name, e.Replaces)
	if !listed {
		return resource.Observed{State: resource.Absent}, nil
	}
	return a.observe(m), nil
}

// Diff reports that the member is added or that its peer URL changes. The latter is disruptive, because the member
// listens at the new URL only after a restart.
func (e Member) Diff(o resource.Observed) []resource.Change {
	switch current := o.Value("peer URLs"); {
	case o.State == resource.Absent:
		return []resource.Change{{What: "member", Old: "absent", New: "learner"}}
	case current != e.PeerURL:
		return []resource.Change{{What: "peer URL", Old: current, New: e.PeerURL, Disturbs: true}}
	}
	return nil
}

// Apply adds the member or updates its peer URL. It retries temporary refusals for a minute.
func (e Member) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	why, err := etcdServers(e.Servers).retry(ctx, env, e.Client, etcdPatience, e.try)
	if err == nil && why != "" {
		return resource.TransientError{
			Err: fmt.Errorf("%s. A stopped member counts as unhealthy: start it, or remove it first", why)}
	}
	return err
}

// try makes one attempt to add the member as a learner, or to correct its peer URL. It returns a reason as why if etcd
// refuses for now, and the attempt should be repeated.
func (e Member) try(ctx context.Context, config *tls.Config, cluster membership) (why string, err error) {
	member, listed := cluster.find(e.PeerURL, e.Name, e.Replaces)
	switch {
	case !listed:
		_, err = etcd.AddLearner(ctx, config, cluster.server, []string{e.PeerURL})
	case strings.Join(member.PeerURLs, ",") != e.PeerURL:
		err = etcd.UpdatePeers(ctx, config, cluster.server, member.ID, []string{e.PeerURL})
	}

	switch {
	case err == nil: // the request succeeded, or none was needed
		return "", nil
	case ctx.Err() != nil:
		return "", ctx.Err()
	case errors.Is(err, etcd.ErrUnhealthy):
		return fmt.Sprintf("etcd temporarily refuses to accept %s: %v", e.Name, err), nil
	case errors.Is(err, etcd.ErrTooManyLearners):
		return "", resource.TransientError{
			Err: fmt.Errorf("etcd accepts one learner at a time, and %s has not been promoted yet: %s must wait",
				cluster.learners(), e.Name)}
	case errors.Is(err, etcd.ErrExists):
		return "", resource.TransientError{
			Err: fmt.Errorf("etcd has another member at %s, which must be removed before %s is added",
				e.PeerURL, e.Name)}
	}
	return "", resource.TransientError{Err: fmt.Errorf("adding or updating the etcd member %s at %s: %w", e.Name,
		e.PeerURL, err)}
}

// learners returns the names of the non-voting members.
func (a membership) learners() string {
	var names []string
	for _, m := range a.members {
		if m.Learner {
			names = append(names, displayName(m))
		}
	}
	return strings.Join(names, " and ")
}

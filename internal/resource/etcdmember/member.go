// Package etcdmember is what can be true of etcd: which members it has, that they vote, and that its state is that of a
// backup.
package etcdmember

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"strings"

	"github.com/kubewright/kubewright/internal/etcd"
	"github.com/kubewright/kubewright/internal/resource"
)

// Member is a member that a running cluster of etcd has, so that it can be started with the others and itself as its
// initial cluster, which is existing. It is added as a learner, which does not vote (Vote). It is applied on a machine
// that carries another member.
type Member struct {
	// Servers are client URLs of members, the machine's own first: "https://127.0.0.1:2379". The first one that has a
	// quorum with it is asked.
	Servers []string `json:"servers"`
	// Name that it will have.
	Name string `json:"name"`
	// PeerURL is where others find it: "https://10.0.0.14:2380".
	PeerURL string `json:"peerURL"`
	// Replaces is the ID of a member that does not count, although it has the peer URL or the name: its data is gone,
	// and it is removed before. Empty if there is none.
	Replaces string `json:"replaces,omitempty"`
	// Client is the certificate that etcd is asked with, as for Report.
	Client string `json:"client,omitempty"`
}

// ID is the name.
func (e Member) ID() resource.ID {
	return resource.ID{Kind: "etcd-member", Name: etcdName(e.Client, e.Name)}
}

// OfCluster says that it is the cluster's.
func (e Member) OfCluster() {}

// Observe finds the member that has the peer URL, or else the one that has the name: "id", "name", "peer URLs",
// "learner".
func (e Member) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	a, err := etcdServers(e.Servers).look(ctx, env, e.Client)
	if err != nil {
		return resource.Observed{}, err
	}
	m, listed := a.find(e.PeerURL, e.Name, e.Replaces)
	if !listed {
		return resource.Observed{State: resource.Absent}, nil
	}
	return a.observe(m), nil
}

// Diff says that it is added, or that others have to look for it elsewhere, where it is only once it is restarted.
func (e Member) Diff(o resource.Observed) []resource.Change {
	switch is := o.Value("peer URLs"); {
	case o.State == resource.Absent:
		return []resource.Change{{What: "member", Old: "absent", New: "learner"}}
	case is != e.PeerURL:
		return []resource.Change{{What: "peer URL", Old: is, New: e.PeerURL, Disturbs: true}}
	}
	return nil
}

// Apply adds it, or has the others look for it elsewhere. What etcd refuses for now is tried for a minute.
func (e Member) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	why, err := etcdServers(e.Servers).change(ctx, env, e.Client, etcdPatience, e.try)
	if err == nil && why != "" {
		return resource.TransientError{
			Err: fmt.Errorf("%s. A stopped member counts as unhealthy: start it, or remove it first", why)}
	}
	return err
}

func (e Member) try(ctx context.Context, config *tls.Config, a etcdAgreed) (why string, err error) {
	m, listed := a.find(e.PeerURL, e.Name, e.Replaces)
	switch {
	case !listed:
		_, err = etcd.AddLearner(ctx, config, a.server, []string{e.PeerURL})
	case strings.Join(m.PeerURLs, ",") != e.PeerURL:
		err = etcd.UpdatePeers(ctx, config, a.server, m.ID, []string{e.PeerURL})
	}
	switch {
	case err == nil:
		return "", nil
	case ctx.Err() != nil:
		return "", ctx.Err()
	case errors.Is(err, etcd.ErrUnhealthy):
		return fmt.Sprintf("etcd does not accept %s for now: %v", e.Name, err), nil
	case errors.Is(err, etcd.ErrTooManyLearners):
		return "", resource.TransientError{
			Err: fmt.Errorf("etcd takes one learner at a time, and %s has not been promoted: %s has to wait",
				a.learners(), e.Name)}
	case errors.Is(err, etcd.ErrExists):
		return "", resource.TransientError{
			Err: fmt.Errorf("etcd has another member at %s, which must be removed before %s is added",
				e.PeerURL, e.Name)}
	}
	return "", resource.TransientError{Err: fmt.Errorf("adding or updating the etcd member %s at %s: %w", e.Name,
		e.PeerURL, err)}
}

// learners are those that do not vote.
func (a etcdAgreed) learners() string {
	var names []string
	for _, m := range a.members {
		if m.Learner {
			names = append(names, called(m))
		}
	}
	return strings.Join(names, " and ")
}

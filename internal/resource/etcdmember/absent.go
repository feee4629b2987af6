package etcdmember

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/kubewright/kubewright/internal/etcd"
	"github.com/kubewright/kubewright/internal/resource"
)

// Absent is that a cluster of etcd does without a member. It is applied on a machine that carries another one. A member
// that votes is not removed unless enough of those that are left answer.
type Absent struct {
	// Servers are client URLs of members, the machine's own first: "https://127.0.0.1:2379". The first one that has a
	// quorum with it is asked.
	Servers []string `json:"servers"`
	// MemberID is its ID, in hexadecimal form. Names can be those of others that came since.
	MemberID string `json:"memberID"`
	// Name is for users to read; empty if it was never started.
	Name string `json:"name,omitempty"`
	// Client is the certificate that etcd is asked with, as for Report.
	Client string `json:"client,omitempty"`
}

// ID is name and ID, since the member that comes in its place may have the same name.
func (e Absent) ID() resource.ID {
	return resource.ID{Kind: "etcd-member-absent", Name: etcdName(e.Client, strings.TrimSpace(e.Name+" "+e.MemberID))}
}

// OfCluster says that it is the cluster's.
func (e Absent) OfCluster() {}

// Destructive implements resource.Destructive.
func (Absent) Destructive() {}

// Observe finds the member: "id", "name", "peer URLs", "learner", "leader".
func (e Absent) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	config, err := etcdCredentials(env, e.Client)
	if err != nil {
		return resource.Observed{}, err
	}
	a, err := etcdServers(e.Servers).agreed(ctx, config)
	if err != nil {
		return resource.Observed{}, err
	}
	m, listed := a.id(e.MemberID)
	if !listed {
		return resource.Observed{State: resource.Absent}, nil
	}
	said, err := etcd.Ask(ctx, config, a.server)
	if err != nil {
		return resource.Observed{}, e.unreachable(ctx, a, err)
	}
	o := a.observe(m)
	o.Values["leader"] = resource.YesNo(said.Leader == m.ID)
	return o, nil
}

// unreachable is the error when a member that just answered does not any more.
func (e Absent) unreachable(ctx context.Context, a etcdAgreed, err error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return resource.TransientError{Err: fmt.Errorf("asking the etcd member at %s for the leader: %w", a.server, err)}
}

// Diff says that it is removed.
func (e Absent) Diff(o resource.Observed) []resource.Change {
	if o.State != resource.Present {
		return nil
	}
	c := resource.Change{What: "listed", Old: "yes", New: "no"}
	if o.Value("leader") == resource.YesNo(true) {
		c.Disturbs, c.Why = true, "it is the leader: leadership is transferred first"
	}
	return []resource.Change{c}
}

// Apply has another member lead if it does, and removes it. What etcd refuses for now is tried for a minute.
func (e Absent) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	why, err := etcdServers(e.Servers).change(ctx, env, e.Client, etcdPatience, e.try)
	if err == nil && why != "" {
		return resource.TransientError{Err: errors.New(why)}
	}
	return err
}

func (e Absent) try(ctx context.Context, config *tls.Config, a etcdAgreed) (why string, err error) {
	m, listed := a.id(e.MemberID)
	if !listed {
		return "", nil
	}
	at := a.server
	if !m.Learner {
		stay, err := a.without(ctx, config, m)
		if err != nil {
			return "", err
		}
		said, err := etcd.Ask(ctx, config, a.server)
		if err != nil {
			return "", e.unreachable(ctx, a, err)
		}
		if said.Leader == m.ID {
			if err := handOver(ctx, config, m, stay); err != nil {
				return "", err
			}
		}
		if said.ID == m.ID {
			at = stay[0].url // it need not do it to itself
		}
	}
	switch err := etcd.Remove(ctx, config, at, m.ID); {
	case err == nil || errors.Is(err, etcd.ErrNotFound):
		return "", nil
	case ctx.Err() != nil:
		return "", ctx.Err()
	case errors.Is(err, etcd.ErrUnhealthy):
		return fmt.Sprintf("etcd does not remove %s for now: %v", called(m), err), nil
	default:
		return "", resource.TransientError{Err: fmt.Errorf("removing %s from etcd: %w", called(m), err)}
	}
}

// answering is a member that answers with a quorum, and where.
type answering struct {
	etcd.Member
	url string
}

// without are those voters that answer of all that are left without one. If that is no quorum of them, it must not go:
// each of them is asked, since who votes need not run.
func (a etcdAgreed) without(ctx context.Context, config *tls.Config, leaves etcd.Member) ([]answering, error) {
	var left []etcd.Member
	for _, m := range a.members {
		if m.ID != leaves.ID && !m.Learner {
			left = append(left, m)
		}
	}
	found, unhealthy := make([]answering, len(left)), make([]string, len(left))
	var asking errgroup.Group
	for i, m := range left {
		asking.Go(func() error {
			found[i].Member, unhealthy[i] = m, "it was never started"
			for _, u := range m.ClientURLs {
				if unhealthy[i] = etcd.Unhealthy(ctx, config, u); unhealthy[i] == "" {
					found[i].url = u
					break
				}
			}
			return nil
		})
	}
	_ = asking.Wait() // why somebody does not answer is in unhealthy
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	var stay []answering
	var unreachable []string
	for i, f := range found {
		if unhealthy[i] == "" {
			stay = append(stay, f)
		} else {
			unreachable = append(unreachable, fmt.Sprintf("%s: %s", called(f.Member), unhealthy[i]))
		}
	}
	switch needed := len(left)/2 + 1; {
	case len(left) == 0:
		return nil, resource.BlockedError{
			Reason: fmt.Sprintf("%s cannot be removed from etcd: it is the only member that votes", called(leaves))}
	case len(stay) < needed:
		return nil, resource.BlockedError{
			Reason: fmt.Sprintf(
				"%s cannot be removed from etcd: without it, %d of %d members that vote answer, and %d have to "+
					"(%s). Have those start again that do not, or remove those first "+
					"that never will", called(leaves), len(stay), len(left), needed, strings.Join(unreachable, "; "))}
	}
	return stay, nil
}

// handOver has another member lead than one, which has to be asked itself.
func handOver(ctx context.Context, config *tls.Config, leader etcd.Member, stay []answering) error {
	err := errors.New("it does not say where it answers")
	for _, u := range leader.ClientURLs {
		if err = etcd.MoveLeader(ctx, config, u, stay[0].ID); err == nil {
			return nil
		}
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return resource.TransientError{Err: fmt.Errorf("having %s lead etcd instead of %s: %w", stay[0].Name,
		called(leader), err)}
}

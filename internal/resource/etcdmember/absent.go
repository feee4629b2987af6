package etcdmember

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/quorum"
	"github.com/kubewright/kubewright/internal/client/etcd"
	"github.com/kubewright/kubewright/internal/resource"
)

// Absent removes a member from an etcd cluster. It is applied on a host that runs another member. A voting member is
// removed only if a quorum of the remaining members is healthy.
type Absent struct {
	// Servers lists the members' client URLs, the host's own first: "https://127.0.0.1:2379". The first member that has
	// quorum is used.
	Servers []string `json:"servers"`
	// MemberID is the member's ID in hexadecimal. The name cannot identify the member, because a newer member may reuse
	// it.
	MemberID string `json:"memberID"`
	// Name is for display only. It is empty if the member has never started.
	Name string `json:"name,omitempty"`
	// Client names the client certificate, as in Report.
	Client string `json:"client,omitempty"`
}

// ID includes both the name and the member ID, because a replacement may have the same name.
func (e Absent) ID() resource.ID {
	return resource.ID{Kind: "etcd-member-absent", Name: etcdName(e.Client, strings.TrimSpace(e.Name+" "+e.MemberID))}
}

// Observe records the member's "id", "name", "peer URLs", "learner" and "leader".
func (e Absent) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	config, err := etcdCredentials(env, e.Client)
	if err != nil {
		return resource.Observed{}, err
	}
	a, err := etcdServers(e.Servers).members(ctx, config)
	if err != nil {
		return resource.Observed{}, err
	}
	m, listed := a.id(e.MemberID)
	if !listed {
		return resource.Observed{State: resource.Absent}, nil
	}

	said, err := etcd.GetStatus(ctx, config, a.server)
	if err != nil {
		return resource.Observed{}, e.unreachable(ctx, a, err)
	}
	o := a.observe(m)
	o.Values["leader"] = resource.YesNo(said.Leader == m.ID)
	return o, nil
}

// unreachable returns the error for a member that stopped responding right after it listed the members.
func (e Absent) unreachable(ctx context.Context, a membership, err error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return resource.TransientError{Err: fmt.Errorf("asking the etcd member at %s for the leader: %w", a.server, err)}
}

// Diff reports the removal of the member.
func (e Absent) Diff(o resource.Observed) []resource.Change {
	if o.State != resource.Present {
		return nil
	}
	c := resource.Change{What: "listed", Old: "yes", New: "no", Action: resource.Delete}
	if o.Value("leader") == resource.YesNo(true) {
		c.Disturbs = true
		c.Why = "it is the leader: leadership is transferred first"
	}
	return []resource.Change{c}
}

// Apply transfers leadership if the member is the leader, and removes the member. It retries temporary refusals for a
// minute.
func (e Absent) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	why, err := etcdServers(e.Servers).change(ctx, env, e.Client, etcdPatience, e.try)
	if err == nil && why != "" {
		return resource.TransientError{Err: errors.New(why)}
	}
	return err
}

func (e Absent) try(ctx context.Context, config *tls.Config, a membership) (why string, err error) {
	m, listed := a.id(e.MemberID)
	if !listed {
		return "", nil
	}

	at := a.server
	if !m.Learner {
		stay, err := a.remainingVoters(ctx, config, m)
		if err != nil {
			return "", err
		}
		said, err := etcd.GetStatus(ctx, config, a.server)
		if err != nil {
			return "", e.unreachable(ctx, a, err)
		}

		if said.Leader == m.ID {
			if err := transferLeadership(ctx, config, m, stay); err != nil {
				return "", err
			}
		}
		if said.ID == m.ID {
			at = stay[0].url // send the request to a remaining member
		}
	}

	switch err := etcd.Remove(ctx, config, at, m.ID); {
	case err == nil || errors.Is(err, etcd.ErrNotFound):
		return "", nil
	case ctx.Err() != nil:
		return "", ctx.Err()
	case errors.Is(err, etcd.ErrUnhealthy):
		return fmt.Sprintf("etcd temporarily refuses to remove %s: %v", displayName(m), err), nil
	default:
		return "", resource.TransientError{Err: fmt.Errorf("removing %s from etcd: %w", displayName(m), err)}
	}
}

// healthyMember is a member that has quorum, and the URL at which it responded.
type healthyMember struct {
	etcd.Member
	url string
}

// remainingVoters returns the healthy voting members other than leaves. It fails if they would not form a quorum. It
// checks each of them, because a listed voter may be down.
func (a membership) remainingVoters(ctx context.Context, config *tls.Config, leaves etcd.Member) (
	[]healthyMember, error,
) {
	left := lists.Filter(a.members, func(m etcd.Member) bool { return m.ID != leaves.ID && !m.Learner })
	found := make([]healthyMember, len(left))
	unhealthy := make([]string, len(left))
	var asking errgroup.Group
	for i, m := range left {
		asking.Go(func() error {
			found[i].Member = m
			unhealthy[i] = "it has never started"
			for _, u := range m.ClientURLs {
				unhealthy[i] = etcd.Unhealthy(ctx, config, u)
				if unhealthy[i] == "" {
					found[i].url = u
					break
				}
			}
			return nil
		})
	}

	_ = asking.Wait() // errors are collected in unhealthy
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}

	var stay []healthyMember
	var unreachable []string
	for i, f := range found {
		if unhealthy[i] == "" {
			stay = append(stay, f)
		} else {
			unreachable = append(unreachable, fmt.Sprintf("%s: %s", displayName(f.Member), unhealthy[i]))
		}
	}

	switch needed := quorum.Majority(len(left)); {
	case len(left) == 0:
		return nil, resource.BlockedError{
			Reason: fmt.Sprintf("%s cannot be removed from etcd: it is the only voting member", displayName(leaves))}
	case len(stay) < needed:
		return nil, resource.BlockedError{
			Reason: fmt.Sprintf(
				"%s cannot be removed from etcd: only %d of the %d remaining voting members are healthy, and "+
					"quorum needs %d (%s). Restart the unreachable members, or remove permanently lost ones first",
				displayName(leaves), len(stay), len(left), needed, strings.Join(unreachable, "; "))}
	}
	return stay, nil
}

// transferLeadership moves leadership to a remaining member. The request must be sent to the current leader.
func transferLeadership(ctx context.Context, config *tls.Config, leader etcd.Member, stay []healthyMember) error {
	err := errors.New("the leader has no client URL")
	for _, u := range leader.ClientURLs {
		if err = etcd.MoveLeader(ctx, config, u, stay[0].ID); err == nil {
			return nil
		}
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return resource.TransientError{Err: fmt.Errorf("transferring etcd leadership to %s from %s: %w", stay[0].Name,
		displayName(leader), err)}
}

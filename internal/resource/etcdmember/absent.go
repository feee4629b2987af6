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
	cluster, err := etcdServers(e.Servers).members(ctx, config)
	if err != nil {
		return resource.Observed{}, err
	}
	member, listed := cluster.byID(e.MemberID)
	if !listed {
		return resource.Observed{State: resource.Absent}, nil
	}

	status, err := etcd.GetStatus(ctx, config, cluster.server)
	if err != nil {
		return resource.Observed{}, e.unreachable(ctx, cluster, err)
	}
	o := cluster.observe(member)
	o.Values["leader"] = resource.YesNo(status.Leader == member.ID)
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
	why, err := etcdServers(e.Servers).retry(ctx, env, e.Client, etcdPatience, e.try)
	if err == nil && why != "" {
		return resource.TransientError{Err: errors.New(why)}
	}
	return err
}

// try makes one attempt to remove the member. For a voter, it first checks that a healthy quorum would remain, and
// transfers leadership if necessary. It returns a reason as why if etcd refuses for now, and the attempt should be
// repeated.
func (e Absent) try(ctx context.Context, config *tls.Config, cluster membership) (why string, err error) {
	member, listed := cluster.byID(e.MemberID)
	if !listed {
		return "", nil
	}

	requestURL := cluster.server
	if !member.Learner {
		remaining, err := cluster.remainingVoters(ctx, config, member)
		if err != nil {
			return "", err
		}
		status, err := etcd.GetStatus(ctx, config, cluster.server)
		if err != nil {
			return "", e.unreachable(ctx, cluster, err)
		}

		if status.Leader == member.ID {
			if err := transferLeadership(ctx, config, member, remaining); err != nil {
				return "", err
			}
		}
		if status.ID == member.ID { // cluster.server is the member to remove, so ask one that remains
			requestURL = remaining[0].url
		}
	}

	switch err := etcd.Remove(ctx, config, requestURL, member.ID); {
	case err == nil || errors.Is(err, etcd.ErrNotFound):
		return "", nil
	case ctx.Err() != nil:
		return "", ctx.Err()
	case errors.Is(err, etcd.ErrUnhealthy):
		return fmt.Sprintf("etcd temporarily refuses to remove %s: %v", displayName(member), err), nil
	default:
		return "", resource.TransientError{Err: fmt.Errorf("removing %s from etcd: %w", displayName(member), err)}
	}
}

// healthyMember is a member that has quorum, and the URL at which it responded.
type healthyMember struct {
	etcd.Member
	url string
}

// remainingVoters returns the healthy voting members other than leaving. It fails if they would not form a quorum. It
// checks each of them, because a listed voter may be down.
func (a membership) remainingVoters(ctx context.Context, config *tls.Config, leaving etcd.Member) (
	[]healthyMember, error,
) {
	voters := lists.Filter(a.members, func(m etcd.Member) bool { return m.ID != leaving.ID && !m.Learner })
	checked := make([]healthyMember, len(voters))
	problems := make([]string, len(voters))
	var group errgroup.Group
	for i, m := range voters {
		group.Go(func() error {
			checked[i].Member = m
			problems[i] = "it has never started" // applies if the member has no client URL
			for _, u := range m.ClientURLs {
				problems[i] = etcd.Unhealthy(ctx, config, u)
				if problems[i] == "" {
					checked[i].url = u
					break
				}
			}
			return nil
		})
	}

	_ = group.Wait() // errors are collected in problems
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}

	var healthy []healthyMember
	var unreachable []string
	for i, voter := range checked {
		if problems[i] == "" {
			healthy = append(healthy, voter)
		} else {
			unreachable = append(unreachable, fmt.Sprintf("%s: %s", displayName(voter.Member), problems[i]))
		}
	}

	switch needed := quorum.Majority(len(voters)); {
	case len(voters) == 0:
		return nil, resource.BlockedError{
			Reason: fmt.Sprintf("%s cannot be removed from etcd: it is the only voting member", displayName(leaving))}
	case len(healthy) < needed:
		return nil, resource.BlockedError{
			Reason: fmt.Sprintf(
				"%s cannot be removed from etcd: only %d of the %d remaining voting members are healthy, and "+
					"quorum needs %d (%s). Restart the unreachable members, or remove permanently lost ones first",
				displayName(leaving), len(healthy), len(voters), needed, strings.Join(unreachable, "; "))}
	}
	return healthy, nil
}

// transferLeadership moves leadership to a remaining member. The request must be sent to the current leader.
func transferLeadership(ctx context.Context, config *tls.Config, leader etcd.Member, remaining []healthyMember) error {
	err := errors.New("the leader has no client URL")
	for _, u := range leader.ClientURLs {
		if err = etcd.MoveLeader(ctx, config, u, remaining[0].ID); err == nil {
			return nil
		}
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return resource.TransientError{Err: fmt.Errorf("transferring etcd leadership to %s from %s: %w", remaining[0].Name,
		displayName(leader), err)}
}

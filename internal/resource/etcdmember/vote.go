package etcdmember

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"time"

	"github.com/kubewright/kubewright/internal/client/etcd"
	"github.com/kubewright/kubewright/internal/resource"
)

// Vote promotes an etcd learner to a voting member. Apply waits up to five minutes for the learner to catch up. It is
// applied on a host that runs another member.
type Vote struct{ Member }

// catchUpTime is how long a learner may take to catch up with the leader. It receives the whole database, which is at
// most 8 GB and usually less than 1 GB.
const catchUpTime = 5 * time.Minute

// ID is named after the member.
func (v Vote) ID() resource.ID {
	return resource.ID{Kind: "etcd-vote", Name: etcdName(v.Client, v.Name)}
}

// Diff reports the promotion.
func (v Vote) Diff(o resource.Observed) []resource.Change {
	switch {
	case o.State == resource.Absent:
		return []resource.Change{{What: "member", Old: "absent", New: "voter"}}
	case o.Value("learner") == resource.YesNo(true):
		return []resource.Change{{What: "member", Old: "learner", New: "voter"}}
	}
	return nil
}

// Apply promotes the member once it has caught up.
func (v Vote) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	why, err := etcdServers(v.Servers).retry(ctx, env, v.Client, catchUpTime, v.try)
	if err == nil && why != "" {
		return fmt.Errorf(
			"timed out after %v promoting the etcd learner %s: %s. Check its log (kubewright logs %s etcd), that "+
				"it and the other members can reach each other at their peer URLs, and that its disk and the "+
				"network are fast enough", catchUpTime, v.Name, why,
			v.Name)
	}
	return err
}

// try makes one attempt to promote the learner. It returns a reason as why if etcd refuses for now, and the attempt
// should be repeated.
func (v Vote) try(ctx context.Context, config *tls.Config, cluster membership) (why string, err error) {
	member, listed := cluster.find(v.PeerURL, v.Name, v.Replaces)
	switch {
	case !listed:
		return "", resource.TransientError{
			Err: fmt.Errorf("%s cannot be promoted in etcd: no member is listed at %s", v.Name, v.PeerURL)}
	case !member.Learner: // already a voter
		return "", nil
	}

	switch err := etcd.Promote(ctx, config, cluster.server, member.ID); {
	case err == nil || errors.Is(err, etcd.ErrNotLearner):
		return "", nil
	case ctx.Err() != nil:
		return "", ctx.Err()
	case errors.Is(err, etcd.ErrNotInSync) && member.Name == "": // a member gets its name when it first starts
		return v.Name + " has not been started yet", nil
	case errors.Is(err, etcd.ErrNotInSync):
		return v.Name + " has not caught up yet", nil
	case errors.Is(err, etcd.ErrUnhealthy):
		return fmt.Sprintf("etcd temporarily refuses to promote %s: %v", v.Name, err), nil
	default:
		return "", resource.TransientError{Err: fmt.Errorf("promoting %s in etcd: %w", v.Name, err)}
	}
}

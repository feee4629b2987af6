package etcdmember

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"time"

	"github.com/kubewright/kubewright/internal/etcd"
	"github.com/kubewright/kubewright/internal/resource"
)

// Vote is the promotion of an etcd member that was added as a learner. Applying it waits until the member has caught
// up, five minutes at most. It is applied on a machine that carries another member.
type Vote struct{ Member }

// catchUpTime is how long a learner may take to have what the leader has. It gets all of the database, which is 8 GB at
// most, and usually less than one.
const catchUpTime = 5 * time.Minute

// ID is the name.
func (v Vote) ID() resource.ID {
	return resource.ID{Kind: "etcd-vote", Name: etcdName(v.Client, v.Name)}
}

// Diff says that it is promoted.
func (v Vote) Diff(o resource.Observed) []resource.Change {
	switch {
	case o.State == resource.Absent:
		return []resource.Change{{What: "member", Old: "absent", New: "voter"}}
	case o.Value("learner") == resource.YesNo(true):
		return []resource.Change{{What: "member", Old: "learner", New: "voter"}}
	}
	return nil
}

// Apply promotes it once it has caught up.
func (v Vote) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	why, err := etcdServers(v.Servers).change(ctx, env, v.Client, catchUpTime, v.try)
	if err == nil && why != "" {
		return fmt.Errorf(
			"within %v, %s could not be promoted in etcd: %s. See what its etcd says (kubewright logs %s etcd), "+
				"whether it and the other members reach each other at "+
				"their peer URLs, and whether its disk and the network are fast enough", catchUpTime, v.Name, why,
			v.Name)
	}
	return err
}

func (v Vote) try(ctx context.Context, config *tls.Config, a etcdAgreed) (why string, err error) {
	m, listed := a.find(v.PeerURL, v.Name, v.Replaces)
	switch {
	case !listed:
		return "", resource.TransientError{
			Err: fmt.Errorf("%s cannot be promoted in etcd: no member is listed at %s", v.Name, v.PeerURL)}
	case !m.Learner:
		return "", nil
	}
	switch err := etcd.Promote(ctx, config, a.server, m.ID); {
	case err == nil || errors.Is(err, etcd.ErrNotLearner):
		return "", nil
	case ctx.Err() != nil:
		return "", ctx.Err()
	case errors.Is(err, etcd.ErrNotInSync) && m.Name == "":
		return v.Name + " has not been started yet", nil
	case errors.Is(err, etcd.ErrNotInSync):
		return v.Name + " has not caught up yet", nil
	case errors.Is(err, etcd.ErrUnhealthy):
		return fmt.Sprintf("etcd does not promote %s for now: %v", v.Name, err), nil
	default:
		return "", resource.TransientError{Err: fmt.Errorf("promoting %s in etcd: %w", v.Name, err)}
	}
}

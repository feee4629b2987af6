package etcd

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

// The alarms. Both stand until somebody disarms them, also across restarts.
const (
	// NoSpace is that the database of a member reached its quota. The cluster serves only reads and deletions.
	NoSpace = "NOSPACE"
	// Corrupt is that members hold different data.
	Corrupt = "CORRUPT"
)

// rewriteTime is how long a member may take to go through its whole database, of 16 GiB at most.
const rewriteTime = 30 * time.Minute

// Compact has the cluster drop all revisions but the current one. It returns when the member that is asked has done so.
func Compact(ctx context.Context, config *tls.Config, member string) error {
	return connected(config, member, func(c *grpc.ClientConn) error {
		kv := pb.NewKVClient(c)
		now, err := read(ctx, kv.Range, &pb.RangeRequest{Key: []byte(compactKey), CountOnly: true})
		if err != nil {
			return err
		}
		_, err = askWithin(ctx, rewriteTime, kv.Compact, &pb.CompactionRequest{Revision: now.Header.Revision,
			Physical: true})
		if errors.Is(err, errCompacted) { // etcd says so when the earlier compaction is through
			return nil
		}
		return err
	})
}

// Defragment has a member copy what is in use of its database to a new file. It serves nobody meanwhile.
func Defragment(ctx context.Context, config *tls.Config, member string) error {
	return connected(config, member, func(c *grpc.ClientConn) error {
		_, err := askWithin(ctx, rewriteTime, pb.NewMaintenanceClient(c).Defragment, &pb.DefragmentRequest{})
		return err
	})
}

// DisarmNoSpace disarms that alarm for each member that raised it. Unlike "etcdctl alarm disarm" it leaves all others.
func DisarmNoSpace(ctx context.Context, config *tls.Config, member string) error {
	return connected(config, member, func(c *grpc.ClientConn) error {
		alarm := pb.NewMaintenanceClient(c).Alarm
		raised, err := read(ctx, alarm, &pb.AlarmRequest{Action: pb.AlarmRequest_GET, Alarm: pb.AlarmType_NOSPACE})
		if err != nil {
			return err
		}
		for _, a := range raised.Alarms {
			if _, err := ask(ctx, alarm, &pb.AlarmRequest{Action: pb.AlarmRequest_DEACTIVATE, MemberID: a.MemberID,
				Alarm: pb.AlarmType_NOSPACE}); err != nil {
				return fmt.Errorf("for the member %s: %w", hex(a.MemberID), err)
			}
		}
		return nil
	})
}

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

// The alarms of etcd. Both stay active, even across restarts, until they are disarmed.
const (
	// NoSpace means that a member's database reached its quota. The cluster serves only reads and deletions.
	NoSpace = "NOSPACE"
	// Corrupt means that members have different data.
	Corrupt = "CORRUPT"
)

// rewriteTime is how long a member may take to process its whole database, which is at most 16 GiB.
const rewriteTime = 30 * time.Minute

// Compact drops all revisions except the current one. It returns when the queried member has finished.
func Compact(ctx context.Context, config *tls.Config, member string) error {
	return withConnection(config, member, func(c *grpc.ClientConn) error {
		kv := pb.NewKVClient(c)
		// Only the current revision in the response's header is needed, so any key would do.
		current, err := read(ctx, kv.Range, &pb.RangeRequest{Key: []byte(compactKey), CountOnly: true})
		if err != nil {
			return err
		}
		_, err = callWithin(ctx, rewriteTime, kv.Compact, &pb.CompactionRequest{Revision: current.Header.Revision,
			Physical: true})
		if errors.Is(err, errCompacted) {
			// This revision was already compacted. etcd reports that only after the earlier compaction has finished.
			return nil
		}
		return err
	})
}

// Defragment makes a member copy the used part of its database to a new file. The member serves no requests meanwhile.
func Defragment(ctx context.Context, config *tls.Config, member string) error {
	return withConnection(config, member, func(c *grpc.ClientConn) error {
		_, err := callWithin(ctx, rewriteTime, pb.NewMaintenanceClient(c).Defragment, &pb.DefragmentRequest{})
		return err
	})
}

// DisarmNoSpace disarms NOSPACE for each member that raised it. Unlike "etcdctl alarm disarm", it leaves other alarms
// active.
func DisarmNoSpace(ctx context.Context, config *tls.Config, member string) error {
	return withConnection(config, member, func(c *grpc.ClientConn) error {
		alarm := pb.NewMaintenanceClient(c).Alarm
		raised, err := read(ctx, alarm, &pb.AlarmRequest{Action: pb.AlarmRequest_GET, Alarm: pb.AlarmType_NOSPACE})
		if err != nil {
			return err
		}
		for _, a := range raised.Alarms {
			if _, err := call(ctx, alarm, &pb.AlarmRequest{Action: pb.AlarmRequest_DEACTIVATE, MemberID: a.MemberID,
				Alarm: pb.AlarmType_NOSPACE}); err != nil {
				return fmt.Errorf("member %s: %w", hex(a.MemberID), err)
			}
		}
		return nil
	})
}

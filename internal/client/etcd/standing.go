package etcd

import (
	"context"
	"crypto/tls"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

// Progress describes how up to date a member's data is.
type Progress struct {
	URL string
	// ID and Leader are hexadecimal member IDs. Leader is empty if there is no leader.
	ID, Leader string
	Learner    bool
	// Version is the member's etcd version: "3.7.3".
	Version string
	// Revision is the member's current revision. Applied is the index of the last log entry applied to its database.
	Revision int64
	Applied  uint64
	// Size is the database size in bytes.
	Size int64
}

// GetProgress queries how up to date a member's data is.
func GetProgress(ctx context.Context, config *tls.Config, member string) (progress Progress, err error) {
	err = withConnection(config, member, func(c *grpc.ClientConn) error {
		response, err := call(ctx, pb.NewMaintenanceClient(c).Status, &pb.StatusRequest{})
		if err != nil {
			return err
		}
		progress = Progress{
			URL: member, ID: hex(response.Header.MemberId), Learner: response.IsLearner, Version: response.Version,
			Revision: response.Header.Revision, Applied: response.RaftAppliedIndex, Size: response.DbSize,
		}
		if response.Leader != 0 {
			progress.Leader = hex(response.Leader)
		}
		return nil
	})
	return progress, err
}

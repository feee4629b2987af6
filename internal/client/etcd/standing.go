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
func GetProgress(ctx context.Context, config *tls.Config, member string) (s Progress, err error) {
	err = withConnection(config, member, func(c *grpc.ClientConn) error {
		said, err := call(ctx, pb.NewMaintenanceClient(c).Status, &pb.StatusRequest{})
		if err != nil {
			return err
		}
		s = Progress{
			URL: member, ID: hex(said.Header.MemberId), Learner: said.IsLearner, Version: said.Version,
			Revision: said.Header.Revision, Applied: said.RaftAppliedIndex, Size: said.DbSize,
		}
		if said.Leader != 0 {
			s.Leader = hex(said.Leader)
		}
		return nil
	})
	return s, err
}

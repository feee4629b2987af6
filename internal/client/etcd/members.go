package etcd

import (
	"context"
	"crypto/tls"
	"fmt"
	"strconv"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/kubewright/kubewright/internal/base/lists"
)

// Members returns the current member list with a linearizable read. It fails on a learner and on a member without
// quorum.
func Members(ctx context.Context, config *tls.Config, member string) (members []Member, err error) {
	err = withConnection(config, member, func(c *grpc.ClientConn) error {
		members, err = list(ctx, c, true)
		return err
	})
	return members, err
}

// list returns the member list: confirmed by a quorum if linearizable is set, and otherwise the member's local view.
func list(ctx context.Context, c *grpc.ClientConn, linearizable bool) ([]Member, error) {
	l, err := read(ctx, pb.NewClusterClient(c).MemberList, &pb.MemberListRequest{Linearizable: linearizable})
	if err != nil {
		return nil, err
	}
	return lists.Map(l.Members, memberOf), nil
}

func memberOf(m *pb.Member) Member {
	return Member{ID: hex(m.ID), Name: m.Name, Learner: m.IsLearner, PeerURLs: m.PeerURLs, ClientURLs: m.ClientURLs}
}

// AddLearner adds a non-voting member. The new member must then be started with all members as its initial cluster, and
// with the initial cluster state "existing". This and the following requests may be sent to any voting member. Its
// errors include ErrTooManyLearners, ErrExists and ErrUnhealthy.
func AddLearner(ctx context.Context, config *tls.Config, member string, peerURLs []string) (added Member, err error) {
	err = withConnection(config, member, func(c *grpc.ClientConn) error {
		response, err := call(ctx, pb.NewClusterClient(c).MemberAdd, &pb.MemberAddRequest{PeerURLs: peerURLs,
			IsLearner: true})
		if err == nil {
			added = memberOf(response.Member)
		}
		return err
	})
	return added, err
}

// Promote makes a learner a voting member. Its errors include ErrNotInSync, ErrNotLearner, ErrNotFound and
// ErrUnhealthy.
func Promote(ctx context.Context, config *tls.Config, member, id string) error {
	return change(config, member, id, func(c *grpc.ClientConn, number uint64) error {
		_, err := call(ctx, pb.NewClusterClient(c).MemberPromote, &pb.MemberPromoteRequest{ID: number})
		return err
	})
}

// Remove removes a member, which then stops and can never rejoin with the same ID. Its errors include ErrNotFound and
// ErrUnhealthy. A request that times out may still take effect.
func Remove(ctx context.Context, config *tls.Config, member, id string) error {
	return change(config, member, id, func(c *grpc.ClientConn, number uint64) error {
		_, err := call(ctx, pb.NewClusterClient(c).MemberRemove, &pb.MemberRemoveRequest{ID: number})
		return err
	})
}

// UpdatePeers changes a member's peer URLs. Its errors include ErrNotFound and ErrExists.
func UpdatePeers(ctx context.Context, config *tls.Config, member, id string, peerURLs []string) error {
	return change(config, member, id, func(c *grpc.ClientConn, number uint64) error {
		_, err := call(ctx, pb.NewClusterClient(c).MemberUpdate, &pb.MemberUpdateRequest{ID: number,
			PeerURLs: peerURLs})
		return err
	})
}

// MoveLeader transfers leadership to another voting member and waits until the transfer is complete. The request must
// be sent to the leader; other members return ErrNotLeader.
func MoveLeader(ctx context.Context, config *tls.Config, leader, to string) error {
	return change(config, leader, to, func(c *grpc.ClientConn, number uint64) error {
		_, err := call(ctx, pb.NewMaintenanceClient(c).MoveLeader, &pb.MoveLeaderRequest{TargetID: number})
		return err
	})
}

// change parses the hexadecimal ID of an existing member, and calls do with it and a connection.
func change(config *tls.Config, member, id string, do func(c *grpc.ClientConn, number uint64) error) error {
	number, err := strconv.ParseUint(id, 16, 64)
	if err != nil {
		return fmt.Errorf("invalid etcd member ID %q: expected a hexadecimal number", id)
	}
	return withConnection(config, member, func(c *grpc.ClientConn) error { return do(c, number) })
}

package etcdtest

import (
	"context"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

// handler implements the gRPC services of one member.
type handler struct {
	pb.UnimplementedClusterServer
	pb.UnimplementedKVServer
	pb.UnimplementedMaintenanceServer
	cluster *Cluster
	member  *member
}

// request describes a request, with the kind that SetFailure receives.
type request struct {
	kind string
	// withoutQuorum is set if a member serves the request without quorum, and onLearner if a learner serves it.
	withoutQuorum, onLearner bool
	// targetID is the member to change, and peerURLs are its new URLs. Both are empty for read-only requests.
	targetID uint64
	peerURLs []string
}

// serve records a request and calls respond, unless the member is down, the test injects a failure, or etcd would
// reject the request on a learner or without quorum. Requests are serialized across the cluster.
func serve[A any](h handler, req request, respond func() (*A, error)) (*A, error) {
	h.cluster.mu.Lock()
	defer h.cluster.mu.Unlock()
	if h.member.down {
		return nil, status.Error(codes.Unavailable, "connection refused")
	}

	h.cluster.recordChange(h.member, req)
	if h.cluster.fail != nil {
		if message := h.cluster.fail(h.member.name, req.kind); message != "" {
			return nil, status.Error(codes.Unavailable, message)
		}
	}

	switch {
	case h.member.learner && !req.onLearner:
		return nil, rpctypes.ErrGRPCNotSupportedForLearner
	case h.cluster.currentLeader() == nil && !req.withoutQuorum:
		return nil, rpctypes.ErrGRPCTimeout
	}
	return respond()
}

// recordChange records that m received a request to change a member, in the form "cp1 promote cp4". Tests read these
// records with Changes.
func (c *Cluster) recordChange(m *member, req request) {
	var targetName string
	switch target := c.byID(req.targetID); {
	case req.targetID == 0 && req.peerURLs == nil: // a read-only request
		return
	case target == nil && len(req.peerURLs) > 0: // a member that is not listed yet
		targetName = req.peerURLs[0]
	case target == nil:
		targetName = "nobody"
	case target.name == "": // a member that has never started
		targetName = target.peerURLs[0]
	default:
		targetName = target.name
	}
	c.requests = append(c.requests, m.name+" "+req.kind+" "+targetName)
}

func (h handler) header() *pb.ResponseHeader {
	return &pb.ResponseHeader{ClusterId: 0xcdf818194e3a8c32, MemberId: h.member.id, RaftTerm: 2}
}

// members returns the member list in etcd's wire format.
func (h handler) members() []*pb.Member {
	var all []*pb.Member
	for _, m := range h.cluster.members {
		all = append(all, m.proto())
	}
	return all
}

func (m *member) proto() *pb.Member {
	return &pb.Member{ID: m.id, Name: m.name, PeerURLs: m.peerURLs, ClientURLs: m.clientURLs(), IsLearner: m.learner}
}

// Status reports the member's identity, database size, leader and alarms. Like etcd, it lists a missing leader and the
// alarms in Errors.
func (h handler) Status(context.Context, *pb.StatusRequest) (*pb.StatusResponse, error) {
	return serve(h, request{kind: "status", withoutQuorum: true, onLearner: true}, func() (*pb.StatusResponse, error) {
		s := &pb.StatusResponse{Header: h.header(), Version: "3.7.3", DbSize: h.member.size, DbSizeQuota: Quota,
			DbSizeInUse: h.cluster.inUse, IsLearner: h.member.learner}
		if lead := h.cluster.currentLeader(); lead != nil {
			s.Leader = lead.id
		} else {
			s.Errors = []string{"etcdserver: no leader"}
		}
		for _, alarm := range h.cluster.alarms {
			s.Errors = append(s.Errors, alarm.String())
		}
		return s, nil
	})
}

// Range returns no keys. A request that requires a leader fails immediately if there is none (newUnaryInterceptor in
// server/etcdserver/api/v3rpc/interceptor.go, etcd v3.7).
func (h handler) Range(ctx context.Context, r *pb.RangeRequest) (*pb.RangeResponse, error) {
	headers, _ := metadata.FromIncomingContext(ctx)
	requiresLeader := slices.Contains(headers.Get(rpctypes.MetadataRequireLeaderKey), rpctypes.MetadataHasLeader)
	return serve(h, request{kind: "range", withoutQuorum: r.Serializable || requiresLeader, onLearner: r.Serializable},
		func() (*pb.RangeResponse, error) {
			if requiresLeader && h.cluster.currentLeader() == nil {
				return nil, rpctypes.ErrGRPCNoLeader
			}
			return &pb.RangeResponse{Header: h.header()}, nil
		})
}

func (h handler) MemberList(_ context.Context, r *pb.MemberListRequest) (*pb.MemberListResponse, error) {
	return serve(h, request{kind: "list", withoutQuorum: !r.Linearizable}, func() (*pb.MemberListResponse, error) {
		return &pb.MemberListResponse{Header: h.header(), Members: h.members()}, nil
	})
}

// MemberAdd adds a learner, and rejects a request for a voter. Its other checks, like those of all membership changes
// here, follow etcd's AddMember in server/etcdserver/server.go and ValidateConfigurationChange in
// server/etcdserver/api/membership/cluster.go.
func (h handler) MemberAdd(_ context.Context, r *pb.MemberAddRequest) (*pb.MemberAddResponse, error) {
	return serve(h, request{kind: "add", peerURLs: r.PeerURLs}, func() (*pb.MemberAddResponse, error) {
		voters, running := h.cluster.voters()
		learners := len(h.cluster.members) - len(voters)
		var exceptNone *member
		switch {
		case !r.IsLearner || len(r.PeerURLs) == 0:
			return nil, rpctypes.ErrGRPCMemberBadURLs
		case len(voters) > 1 && running < quorum(len(voters)+1): // one more voter would leave no quorum
			return nil, rpctypes.ErrGRPCUnhealthy
		case h.cluster.peerURLTaken(exceptNone, r.PeerURLs):
			return nil, rpctypes.ErrGRPCPeerURLExist
		case learners >= maxLearners:
			return nil, rpctypes.ErrGRPCTooManyLearners
		}
		added := h.cluster.add(r.PeerURLs)
		return &pb.MemberAddResponse{Header: h.header(), Member: added.proto(), Members: h.members()}, nil
	})
}

// peerURLTaken reports whether a member other than except has any of the peer URLs.
func (c *Cluster) peerURLTaken(except *member, peerURLs []string) bool {
	return slices.ContainsFunc(c.members, func(m *member) bool {
		return m != except &&
			slices.ContainsFunc(m.peerURLs, func(u string) bool { return slices.Contains(peerURLs, u) })
	})
}

// MemberPromote makes a learner a voter, if it is running and has caught up with the leader.
func (h handler) MemberPromote(_ context.Context, r *pb.MemberPromoteRequest) (*pb.MemberPromoteResponse, error) {
	return serve(h, request{kind: "promote", targetID: r.ID}, func() (*pb.MemberPromoteResponse, error) {
		m := h.cluster.byID(r.ID)
		switch {
		case m == nil:
			return nil, rpctypes.ErrGRPCMemberNotFound
		case !m.learner:
			return nil, rpctypes.ErrGRPCMemberNotLearner
		case m.behind || !m.up():
			return nil, rpctypes.ErrGRPCLearnerNotReady
		}
		m.learner = false
		return &pb.MemberPromoteResponse{Header: h.header(), Members: h.members()}, nil
	})
}

func (h handler) MemberUpdate(_ context.Context, r *pb.MemberUpdateRequest) (*pb.MemberUpdateResponse, error) {
	return serve(h, request{kind: "update", targetID: r.ID, peerURLs: r.PeerURLs}, func() (*pb.MemberUpdateResponse,
		error) {
		m := h.cluster.byID(r.ID)
		switch {
		case m == nil:
			return nil, rpctypes.ErrGRPCMemberNotFound
		case h.cluster.peerURLTaken(m, r.PeerURLs):
			return nil, rpctypes.ErrGRPCPeerURLExist
		}
		m.peerURLs = r.PeerURLs
		return &pb.MemberUpdateResponse{Header: h.header(), Members: h.members()}, nil
	})
}

func (h handler) MemberRemove(_ context.Context, r *pb.MemberRemoveRequest) (*pb.MemberRemoveResponse, error) {
	return serve(h, request{kind: "remove", targetID: r.ID}, func() (*pb.MemberRemoveResponse, error) {
		if err := h.cluster.remove(h.cluster.byID(r.ID)); err != nil {
			return nil, err
		}
		return &pb.MemberRemoveResponse{Header: h.header(), Members: h.members()}, nil
	})
}

// remove removes a member, which is nil if its ID is unknown. Like etcd, it refuses to remove a voter if too few of the
// remaining voters have ever started, or are running, to form a quorum.
func (c *Cluster) remove(m *member) error {
	if m == nil {
		return rpctypes.ErrGRPCMemberNotFound
	}

	if !m.learner {
		voters, running := c.voters()
		remaining := len(voters) - 1
		started := 0
		for _, v := range voters {
			if v != m && v.server != nil { // a member gets its server when it first starts
				started++
			}
		}

		switch {
		case started < quorum(remaining):
			return rpctypes.ErrGRPCMemberNotEnoughStarted
		case m.up() && running-1 < quorum(remaining):
			return rpctypes.ErrGRPCUnhealthy
		}
	}

	m.down = true // a removed member stops after it has responded
	c.members = slices.DeleteFunc(c.members, func(other *member) bool { return other == m })
	c.gone = append(c.gone, m)
	return nil
}

// MoveLeader transfers leadership to a running voter. Only the current leader accepts the request.
func (h handler) MoveLeader(_ context.Context, r *pb.MoveLeaderRequest) (*pb.MoveLeaderResponse, error) {
	return serve(h, request{kind: "move leader", targetID: r.TargetID}, func() (*pb.MoveLeaderResponse, error) {
		to := h.cluster.byID(r.TargetID)
		switch {
		case h.cluster.currentLeader() != h.member:
			return nil, rpctypes.ErrGRPCNotLeader
		case to == nil || to.learner:
			return nil, rpctypes.ErrGRPCBadLeaderTransferee
		case !to.up():
			return nil, status.Error(codes.Unknown, "etcdserver: request timed out, leader transfer took too long")
		}
		h.cluster.leader = to
		return &pb.MoveLeaderResponse{Header: h.header()}, nil
	})
}

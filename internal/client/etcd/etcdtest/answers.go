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
	c *Cluster
	m *member
}

// request describes a request, with the kind that SetFailure receives.
type request struct {
	kind string
	// alone is set if a member serves the request without quorum, and learner if a learner serves it.
	alone, learner bool
	// of is the ID of the member to change, and peerURLs are its new URLs. Both are empty for read-only requests.
	of       uint64
	peerURLs []string
}

// serve records a request and calls respond, unless the member is down, the test injects a failure, or etcd would
// reject the request on a learner or without quorum. Requests are serialized across the cluster.
func serve[A any](a handler, req request, respond func() (*A, error)) (*A, error) {
	a.c.mu.Lock()
	defer a.c.mu.Unlock()
	if a.m.down {
		return nil, status.Error(codes.Unavailable, "connection refused")
	}

	a.c.note(a.m, req)
	if a.c.fail != nil {
		if message := a.c.fail(a.m.name, req.kind); message != "" {
			return nil, status.Error(codes.Unavailable, message)
		}
	}

	switch {
	case a.m.learner && !req.learner:
		return nil, rpctypes.ErrGRPCNotSupportedForLearner
	case a.c.lead() == nil && !req.alone:
		return nil, rpctypes.ErrGRPCTimeout
	}
	return respond()
}

// note records for Changes that m received a request to change a member: "cp1 promote cp4".
func (c *Cluster) note(m *member, req request) {
	var targetName string
	switch target := c.byID(req.of); {
	case req.of == 0 && req.peerURLs == nil: // a read-only request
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

func (a handler) header() *pb.ResponseHeader {
	return &pb.ResponseHeader{ClusterId: 0xcdf818194e3a8c32, MemberId: a.m.id, RaftTerm: 2}
}

// members returns the member list in etcd's wire format.
func (a handler) members() []*pb.Member {
	var all []*pb.Member
	for _, m := range a.c.members {
		all = append(all, m.proto())
	}
	return all
}

func (m *member) proto() *pb.Member {
	return &pb.Member{ID: m.id, Name: m.name, PeerURLs: m.peerURLs, ClientURLs: m.clientURLs(), IsLearner: m.learner}
}

func (a handler) Status(context.Context, *pb.StatusRequest) (*pb.StatusResponse, error) {
	return serve(a, request{kind: "status", alone: true, learner: true}, func() (*pb.StatusResponse, error) {
		s := &pb.StatusResponse{Header: a.header(), Version: "3.7.3", DbSize: a.m.size, DbSizeQuota: Quota,
			DbSizeInUse: a.c.inUse, IsLearner: a.m.learner}
		if lead := a.c.lead(); lead != nil {
			s.Leader = lead.id
		} else {
			s.Errors = []string{"etcdserver: no leader"}
		}
		for _, alarm := range a.c.alarms {
			s.Errors = append(s.Errors, alarm.String())
		}
		return s, nil
	})
}

// Range returns no keys. A request that requires a leader fails immediately if there is none (newUnaryInterceptor in
// server/etcdserver/api/v3rpc/interceptor.go, etcd v3.7).
func (a handler) Range(ctx context.Context, r *pb.RangeRequest) (*pb.RangeResponse, error) {
	headers, _ := metadata.FromIncomingContext(ctx)
	requiresLeader := slices.Contains(headers.Get(rpctypes.MetadataRequireLeaderKey), rpctypes.MetadataHasLeader)
	return serve(a, request{kind: "range", alone: r.Serializable || requiresLeader, learner: r.Serializable},
		func() (*pb.RangeResponse, error) {
			if requiresLeader && a.c.lead() == nil {
				return nil, rpctypes.ErrGRPCNoLeader
			}
			return &pb.RangeResponse{Header: a.header()}, nil
		})
}

func (a handler) MemberList(_ context.Context, r *pb.MemberListRequest) (*pb.MemberListResponse, error) {
	return serve(a, request{kind: "list", alone: !r.Linearizable}, func() (*pb.MemberListResponse, error) {
		return &pb.MemberListResponse{Header: a.header(), Members: a.members()}, nil
	})
}

// MemberAdd accepts only learners. This and the following methods follow AddMember in server/etcdserver/server.go and
// ValidateConfigurationChange in its api/membership/cluster.go.
func (a handler) MemberAdd(_ context.Context, r *pb.MemberAddRequest) (*pb.MemberAddResponse, error) {
	return serve(a, request{kind: "add", peerURLs: r.PeerURLs}, func() (*pb.MemberAddResponse, error) {
		voters, running := a.c.voters()
		learners := len(a.c.members) - len(voters)
		switch {
		case !r.IsLearner || len(r.PeerURLs) == 0:
			return nil, rpctypes.ErrGRPCMemberBadURLs
		case len(voters) > 1 && running < quorum(len(voters)+1): // one more voter would leave no quorum
			return nil, rpctypes.ErrGRPCUnhealthy
		case a.c.exists(nil, r.PeerURLs):
			return nil, rpctypes.ErrGRPCPeerURLExist
		case learners >= maxLearners:
			return nil, rpctypes.ErrGRPCTooManyLearners
		}
		added := a.c.add(r.PeerURLs)
		return &pb.MemberAddResponse{Header: a.header(), Member: added.proto(), Members: a.members()}, nil
	})
}

// exists reports whether a member other than but has any of the peer URLs.
func (c *Cluster) exists(but *member, peerURLs []string) bool {
	return slices.ContainsFunc(c.members, func(m *member) bool {
		return m != but && slices.ContainsFunc(m.peerURLs, func(u string) bool { return slices.Contains(peerURLs, u) })
	})
}

func (a handler) MemberPromote(_ context.Context, r *pb.MemberPromoteRequest) (*pb.MemberPromoteResponse, error) {
	return serve(a, request{kind: "promote", of: r.ID}, func() (*pb.MemberPromoteResponse, error) {
		m := a.c.byID(r.ID)
		switch {
		case m == nil:
			return nil, rpctypes.ErrGRPCMemberNotFound
		case !m.learner:
			return nil, rpctypes.ErrGRPCMemberNotLearner
		case m.behind || !m.up():
			return nil, rpctypes.ErrGRPCLearnerNotReady
		}
		m.learner = false
		return &pb.MemberPromoteResponse{Header: a.header(), Members: a.members()}, nil
	})
}

func (a handler) MemberUpdate(_ context.Context, r *pb.MemberUpdateRequest) (*pb.MemberUpdateResponse, error) {
	return serve(a, request{kind: "update", of: r.ID, peerURLs: r.PeerURLs}, func() (*pb.MemberUpdateResponse,
		error) {
		m := a.c.byID(r.ID)
		switch {
		case m == nil:
			return nil, rpctypes.ErrGRPCMemberNotFound
		case a.c.exists(m, r.PeerURLs):
			return nil, rpctypes.ErrGRPCPeerURLExist
		}
		m.peerURLs = r.PeerURLs
		return &pb.MemberUpdateResponse{Header: a.header(), Members: a.members()}, nil
	})
}

func (a handler) MemberRemove(_ context.Context, r *pb.MemberRemoveRequest) (*pb.MemberRemoveResponse, error) {
	return serve(a, request{kind: "remove", of: r.ID}, func() (*pb.MemberRemoveResponse, error) {
		if err := a.c.remove(a.c.byID(r.ID)); err != nil {
			return nil, err
		}
		return &pb.MemberRemoveResponse{Header: a.header(), Members: a.members()}, nil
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
			if v != m && v.server != nil {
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

func (a handler) MoveLeader(_ context.Context, r *pb.MoveLeaderRequest) (*pb.MoveLeaderResponse, error) {
	return serve(a, request{kind: "move leader", of: r.TargetID}, func() (*pb.MoveLeaderResponse, error) {
		to := a.c.byID(r.TargetID)
		switch {
		case a.c.lead() != a.m:
			return nil, rpctypes.ErrGRPCNotLeader
		case to == nil || to.learner:
			return nil, rpctypes.ErrGRPCBadLeaderTransferee
		case !to.up():
			return nil, status.Error(codes.Unknown, "etcdserver: request timed out, leader transfer took too long")
		}
		a.c.leader = to
		return &pb.MoveLeaderResponse{Header: a.header()}, nil
	})
}

package etcdtest

import (
	"context"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// Quota is the database quota of every member, in bytes.
const Quota = 8 << 30

// Fill makes all members reach the quota and raise NOSPACE. The given number of bytes is live data, and the rest is old
// revisions.
func (c *Cluster) Fill(live int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.live = live
	c.inUse = Quota
	for _, m := range c.members {
		m.size = Quota
		c.alarms = append(c.alarms, &pb.AlarmMember{MemberID: m.id, Alarm: pb.AlarmType_NOSPACE})
	}
}

// Corrupt makes a member raise the CORRUPT alarm.
func (c *Cluster) Corrupt(name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.alarms = append(c.alarms, &pb.AlarmMember{MemberID: c.named(name).id, Alarm: pb.AlarmType_CORRUPT})
}

func (h handler) Compact(context.Context, *pb.CompactionRequest) (*pb.CompactionResponse, error) {
	return serve(h, request{kind: "compact", targetID: h.member.id}, func() (*pb.CompactionResponse, error) {
		if h.cluster.inUse == h.cluster.live {
			return nil, rpctypes.ErrGRPCCompacted
		}
		h.cluster.inUse = h.cluster.live
		return &pb.CompactionResponse{Header: h.header()}, nil
	})
}

func (h handler) Defragment(context.Context, *pb.DefragmentRequest) (*pb.DefragmentResponse, error) {
	req := request{kind: "defragment", targetID: h.member.id, withoutQuorum: true}
	return serve(h, req, func() (*pb.DefragmentResponse, error) {
		h.member.size = h.cluster.inUse
		return &pb.DefragmentResponse{}, nil
	})
}

func (h handler) Alarm(_ context.Context, r *pb.AlarmRequest) (*pb.AlarmResponse, error) {
	return serve(h, request{kind: "alarm", targetID: r.MemberID}, func() (*pb.AlarmResponse, error) {
		if r.Action == pb.AlarmRequest_DEACTIVATE {
			h.cluster.alarms = slices.DeleteFunc(h.cluster.alarms,
				func(m *pb.AlarmMember) bool { return m.MemberID == r.MemberID && m.Alarm == r.Alarm })
		}
		return &pb.AlarmResponse{Header: h.header(), Alarms: slices.DeleteFunc(slices.Clone(h.cluster.alarms),
			func(m *pb.AlarmMember) bool { return m.Alarm != r.Alarm })}, nil
	})
}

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

func (a handler) Compact(context.Context, *pb.CompactionRequest) (*pb.CompactionResponse, error) {
	return serve(a, request{kind: "compact", of: a.m.id}, func() (*pb.CompactionResponse, error) {
		if a.c.inUse == a.c.live {
			return nil, rpctypes.ErrGRPCCompacted
		}
		a.c.inUse = a.c.live
		return &pb.CompactionResponse{Header: a.header()}, nil
	})
}

func (a handler) Defragment(context.Context, *pb.DefragmentRequest) (*pb.DefragmentResponse, error) {
	return serve(a, request{kind: "defragment", of: a.m.id, alone: true}, func() (*pb.DefragmentResponse, error) {
		a.m.size = a.c.inUse
		return &pb.DefragmentResponse{}, nil
	})
}

func (a handler) Alarm(_ context.Context, r *pb.AlarmRequest) (*pb.AlarmResponse, error) {
	return serve(a, request{kind: "alarm", of: r.MemberID}, func() (*pb.AlarmResponse, error) {
		if r.Action == pb.AlarmRequest_DEACTIVATE {
			a.c.alarms = slices.DeleteFunc(a.c.alarms,
				func(m *pb.AlarmMember) bool { return m.MemberID == r.MemberID && m.Alarm == r.Alarm })
		}
		return &pb.AlarmResponse{Header: a.header(), Alarms: slices.DeleteFunc(slices.Clone(a.c.alarms),
			func(m *pb.AlarmMember) bool { return m.Alarm != r.Alarm })}, nil
	})
}

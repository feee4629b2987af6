package etcdmember_test

import (
	"testing"

	"github.com/kubewright/kubewright/internal/resource/etcdmember"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

func TestFollower(t *testing.T) {
	three := []string{"cp1", "cp2", "cp3"}
	for _, tt := range []struct {
		members             []string
		on, stopped, leader string
	}{
		{members: three, on: "cp1", leader: "cp2"},
		{members: three, on: "cp1", stopped: "cp2", leader: "cp3"},
		{members: three, on: "cp2", leader: "cp1"},
		{members: three, on: "cp2", stopped: "cp2", leader: "cp1"},
		{members: three[:1], on: "cp1", leader: "cp1"},
	} {
		c, env, _ := withEtcd(t, tt.members...)
		if tt.stopped != "" {
			c.Stop(tt.stopped)
		}
		resourcetest.Settled(t, etcdmember.Follower{URL: c.URL(tt.on)}, env)
		if got := c.Leader(); got != tt.leader {
			t.Errorf("%+v: the leader is %s", tt, got)
		}
	}
}

package etcdmember_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/client/etcd"
	"github.com/kubewright/kubewright/internal/client/etcd/etcdtest"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

// disk reports a fixed amount of free space.
type disk struct {
	resource.Files
	free uint64
}

func (d disk) Free(string) (uint64, error) { return d.free, nil }

func TestFullEtcdIsFreed(t *testing.T) {
	c, env, servers := withEtcd(t, "cp1", "cp2", "cp3")
	env.Files = disk{env.Files, 2 << 30} // less than the database, more than its used part
	member := func(i int) etcdmember.Defragmented {
		return etcdmember.Defragmented{Report: etcdmember.Report{URL: servers[i]}}
	}
	alarm := etcdmember.NoSpaceAlarmCleared{Report: member(0).Report}
	if got := pendingChanges(t, member(0), env) + pendingChanges(t, alarm, env); got != "" {
		t.Errorf("changes without an alarm: %s", got)
	}

	c.Fill(1 << 30)
	if got := pendingChanges(t, member(0), env); !strings.HasPrefix(got,
		"database: 8GiB of 8GiB → compacted and defragmented") {
		t.Errorf("changes for a full database = %q; want 8GiB of 8GiB to be compacted and defragmented", got)
	}
	raised := member(0)
	raised.Quota = 16 << 30
	if pendingChanges(t, raised, env) != "" {
		t.Error("defragmentation is planned although the quota is doubled")
	}

	resourcetest.Settled(t, member(1), env)
	resourcetest.Settled(t, member(2), env)
	if err := resource.Ensure(t.Context(), env, alarm); !strings.Contains(fmt.Sprint(err),
		"of cp1 takes 8GiB of 8GiB") {
		t.Errorf("while a member is full: %v", err)
	}

	resourcetest.Settled(t, member(0), env)
	resourcetest.Settled(t, alarm, env)
	if got, want := c.Changes(), []string{"cp2 compact cp2", "cp2 defragment cp2", "cp3 compact cp3",
		"cp3 defragment cp3", "cp1 compact cp1", "cp1 defragment cp1", "cp1 alarm cp1", "cp1 alarm cp2",
		"cp1 alarm cp3"}; !slices.Equal(got, want) {
		t.Errorf("requests = %q; want %q", got, want)
	}
}

func TestFullEtcdStaysFull(t *testing.T) {
	for _, c := range []struct {
		name       string
		live       int64
		free       uint64
		breaks     func(*etcdtest.Cluster)
		says, does string
	}{
		{"live data", 15 << 29, 1 << 40, nil, "live data alone takes 7.5GiB of 8GiB",
			"cp1 compact cp1,cp1 defragment cp1"},
		{"disk", 1 << 30, 1 << 30, nil, "defragmenting etcd needs 1.1GiB in /var/lib/etcd", "cp1 compact cp1"},
		{"a member is down", 1, 1 << 40, func(c *etcdtest.Cluster) { c.Stop("cp3") }, "cp3 is unreachable", ""},
		{"corrupt", 1, 1 << 40, func(c *etcdtest.Cluster) { c.Corrupt("cp2") }, "CORRUPT alarm", ""},
	} {
		cluster, env, servers := withEtcd(t, "cp1", "cp2", "cp3")
		interrupted := make(chan struct{})
		close(interrupted) // do not wait for an unhealthy member
		env.Files = disk{env.Files, c.free}
		env.Interrupted = interrupted
		if cluster.Fill(c.live); c.breaks != nil {
			c.breaks(cluster)
		}

		at := etcdmember.Report{URL: servers[0]}
		err := resource.Ensure(t.Context(), env, etcdmember.Defragmented{Report: at, DataDir: "/var/lib/etcd"})
		if !strings.Contains(fmt.Sprint(err), c.says) {
			t.Errorf("%s: the error is %v; want %q", c.name, err, c.says)
		}
		if resource.Ensure(t.Context(), env, etcdmember.NoSpaceAlarmCleared{Report: at}) == nil {
			t.Errorf("%s: the alarm is disarmed", c.name)
		}
		if got := strings.Join(cluster.Changes(), ","); got != c.does {
			t.Errorf("%s: requests = %q; want %q", c.name, got, c.does)
		}
	}
}

// CORRUPT may be raised after the last check.
func TestCorruptIsNeverDisarmed(t *testing.T) {
	c, _, servers := withEtcd(t, "cp1", "cp2")
	c.Fill(1)
	c.Corrupt("cp1")
	if err := etcd.DisarmNoSpace(t.Context(), c.Client(), servers[0]); err != nil {
		t.Fatal(err)
	}
	if s, err := etcd.GetStatus(t.Context(), c.Client(), servers[0]); !slices.Equal(s.Alarms, []string{etcd.Corrupt}) {
		t.Errorf("the alarms are %q, %v", s.Alarms, err)
	}
}

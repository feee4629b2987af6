package e2e

import (
	"path/filepath"
	"syscall"
	"testing"

	"github.com/kubewright/kubewright/internal/engine/event"
)

// TestLostDataIsRewritten replaces a member whose data is lost, and lets its old Pod restart at the worst time: after
// the member is removed and before its replacement starts. etcd then writes a new log with the removed member's ID.
func TestLostDataIsRewritten(t *testing.T) {
	_, o := newHosts(t, "lost-data", 3)
	o.write(t, filepath.Join(o.dir, "cluster.yaml"), o.fileOf(t, "m1 m2 m3", ""))
	o.must(t, "apply", "--yes")
	cluster, before := o.member(t, "m3")
	o.on(t, "m3", "p=$(pgrep -x etcd) && kill -STOP $p && rm -r /var/lib/etcd/member && kill -KILL $p")

	s := o.start(t, "apply", "--yes", "--output", "json")
	defer func() { _ = s.cmd.Process.Kill() }() // it has exited, unless the test failed
	if _, more := s.until(func(v event.Event) bool {
		return v.Kind == event.ResourceStarted && v.Step == "etcd member m3 leaves"
	}); !more {
		t.Fatalf("apply exits with %d before it removes the member:\n%s", s.end(), s.stderr.String())
	}
	signal := func(which syscall.Signal) {
		t.Helper()
		if err := s.cmd.Process.Signal(which); err != nil {
			t.Fatal(err)
		}
	}
	// The agent completes the removal while apply is paused. The kubelet restarts, as it does when a host reboots for a
	// new disk. Without its API server, it then neither stops the old Pod nor starts the new one by itself.
	signal(syscall.SIGSTOP)
	o.on(t, "m3", "systemctl restart kubelet")
	o.eventuallyOn(t, "m3", "the old Pod to write a log", "ls /var/lib/etcd/member/wal", ".wal")
	signal(syscall.SIGCONT)
	if code := s.end(); code != 0 {
		t.Fatalf("apply exits with %d:\n%s", code, s.stderr.String())
	}

	o.planEmpty(t)
	if is, now := o.member(t, "m3"); is != cluster || now == before {
		t.Errorf("the member is %s of cluster %s; it was %s of %s", now, is, before, cluster)
	}
	o.on(t, "m3", "ls /var/lib/etcd/member.aside-*/wal/*.wal")
}

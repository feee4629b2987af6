package e2e

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// oneMemberAtATime changes an etcd setting while other control plane components are down, and again while a member
// fails after the plan was made. etcd must keep its quorum.
func (o operator) oneMemberAtATime(t *testing.T, file string) {
	set := func(snapshotCount string) {
		o.write(t, filepath.Join(o.dir, "cluster.yaml"),
			file+"etcd: {extraArgs: {snapshot-count: \""+snapshotCount+"\"}}\n")
	}
	writes := o.writes(t, "m4")
	writes.more(t, 3)
	// Use a firewall rule to keep a health check failing, because the kubelet would replace a stopped process.
	block := func(host, port string) {
		o.on(t, host, "nft 'add table inet test; add chain inet test in { type filter hook input "+
			"priority -10; }; add rule inet test in tcp dport "+port+" reject with tcp reset'")
	}
	unblock := func(host string) { o.on(t, host, "nft delete table inet test") }
	etcdOf := func(host string) string { return o.on(t, host, "pgrep -x etcd") }

	t.Run("two schedulers are down", func(t *testing.T) {
		leader := o.leader(t, "m1", "m2", "m3") // the leader restarts last
		followers := slices.DeleteFunc([]string{"m1", "m2", "m3"}, func(host string) bool { return host == leader })
		block(followers[0], "10259")
		block(followers[1], "10259")
		set("10002")
		writes.begin()

		s := o.start(t, "apply", "--yes", "--output", "json")
		restarting := ""
		restarted := 0
		s.until(func(v event.Event) bool {
			switch {
			case v.Step != "etcd":
			case v.Kind == event.StepStarted && restarting != "":
				t.Errorf("etcd restarts on %s and %s at once", restarting, v.Host)
			case v.Kind == event.StepStarted:
				restarting = v.Host
			case v.Kind == event.StepDone:
				restarting = ""
				restarted++
				if restarted == 2 {
					unblock(followers[0]) // otherwise apply would wait three minutes for each scheduler
					unblock(followers[1])
				}
			}
			return false
		})

		if code := s.end(); code != 0 || restarted != 3 {
			t.Fatalf("apply exits with %d after restarting %d members: %s", code, restarted, s.stderr.String())
		}
		testlog.Printf(t, "writes: %s", writes.end())
		if lost := writes.missing(t); len(lost) > 0 {
			t.Errorf("acknowledged writes are missing: %v", lost)
		}
	})

	t.Run("a member fails after the plan", func(t *testing.T) {
		before := map[string]string{"m1": etcdOf("m1"), "m2": etcdOf("m2"), "m3": etcdOf("m3")}
		failing := o.leader(t, "m1", "m2", "m3") // the leader restarts last
		set("10003")
		s := o.start(t, "apply", "--yes", "--output", "json")
		s.until(func(v event.Event) bool { return v.Kind == event.StepStarted && v.Step == "etcd" })
		s.until(func(v event.Event) bool { return v.Kind == event.ResourceDone && v.Step == "etcd" })
		block(failing, "2381") // the port of its health check
		refusal, refused := s.until(func(v event.Event) bool {
			return v.Kind == event.StepFailed ||
				(v.Kind == event.StepWaiting && strings.Contains(v.Message, "stopping it on"))
		})

		testlog.Printf(t, "%s: %s%s", refusal.Host, refusal.Message, refusal.Error)
		if !refused || !strings.Contains(refusal.Message, failing+": ") ||
			etcdOf(refusal.Host) != before[refusal.Host] {
			t.Errorf("the member on %s did not wait for the one on %s", refusal.Host, failing)
		}
		unblock(failing)
		if code := s.end(); code != 0 {
			t.Fatalf("apply exits with %d: %s", code, s.stderr.String())
		}
		o.planEmpty(t)
	})
}

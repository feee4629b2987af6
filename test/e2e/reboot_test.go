package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// rebootedHosts are the hosts of the cluster in TestReboot.
func rebootedHosts() []string { return []string{"m1", "m2", "m3", "m4", "m5"} }

// TestReboot reboots three control planes with a virtual IP and two workers. The sixth machine is not in the cluster:
// clients reach the virtual IP through it.
func TestReboot(t *testing.T) {
	f := newFixture(t, "reboot")
	f.machines(t, "up", "--count", "6")
	o := newOperator(t, f, "")
	o.write(t, filepath.Join(o.dir, "cluster.yaml"), o.fileOf(t, "m1 m2 m3", "m4 m5")+
		fmt.Sprintf("endpoint: {kind: keepalived, address: %s}\n", o.virtualIP(t)))
	o.must(t, "apply", "--yes")
	for _, m := range rebootedHosts() {
		o.eventuallyOn(t, m, "the kubelet of "+m+" to delay shutdowns", "systemd-inhibit --list --no-pager", "kubelet")
		o.on(t, m, "echo '"+bootCounter+"' > /etc/systemd/system/count-boots.service")
		o.on(t, m, "systemctl enable --quiet count-boots")
	}
	o.inSequence(t, part{"all under load", o.rebootUnderLoad}, part{"needed", o.rebootWhereNeeded},
		part{"failing command", o.rebootWithFailingCommand}, part{"crashing kubelet", o.rebootWithCrashingKubelet})
}

// bootCounter is a unit that adds a line to /root/boots at each boot.
const bootCounter = `[Service]
Type=oneshot
ExecStart=/bin/sh -c "echo boot >> /root/boots"
[Install]
WantedBy=multi-user.target`

// checkLines checks the number of lines of a file on each host. The argument want has one digit per host.
func (o operator) checkLines(t *testing.T, file, want string) {
	t.Helper()
	got := ""
	for _, m := range rebootedHosts() {
		got += o.on(t, m, "touch "+file+" && wc -l < "+file)
	}
	if got != want {
		t.Errorf("lines in %s on m1 to m5: got %s, want %s", file, got, want)
	}
}

// checkRebootEnded checks that the cluster is healthy at once, with no cordon and no unfinished reboot.
func (o operator) checkRebootEnded(t *testing.T) {
	t.Helper()
	if r := o.run(t, "status"); r.code != 0 || strings.Contains(r.stdout, "unfinished") {
		t.Errorf("status exits with %d:\n%s%s", r.code, r.stdout, r.stderr)
	}
	if got := o.kube(t, "get nodes"); strings.Contains(got, "SchedulingDisabled") {
		t.Errorf("a node is still cordoned:\n%s", got)
	}
	o.nothing(t, "after the reboot")
}

// rebootUnderLoad kills the command while the second host is down, and runs it again at once.
func (o operator) rebootUnderLoad(t *testing.T) {
	o.deployService(t, "m1")
	o.on(t, "m1", "cat <<'EOF' | "+kubectl+"apply -f -\n"+guarded+"EOF")
	o.kube(t, "rollout status statefulset/stateful --timeout=2m")
	// Like an external load balancer, the client avoids the node that reboots: it enters at a worker while the control
	// planes reboot, and then at a control plane.
	var entry atomic.Value
	entry.Store(o.address(t, "m4"))
	o.eventuallyOn(t, "m1", "the Service to have both endpoints",
		kubectl+"get endpointslices -l kubernetes.io/service-name=served -o jsonpath='{..conditions.ready}'",
		"true true")
	shop := o.putInUse(t, "m5", "m6", o.virtualIP(t)+":6443")
	l := &load{o, o.writesTo(t, "m6", o.virtualIP(t)+":6443"),
		queriesServiceAt(t, func() string { return entry.Load().(string) }), time.Now()}

	began := map[string]time.Time{}
	rebooting := 0
	outputs := 0
	follow := func(v event.Event) {
		timeline(t, v)
		verb, node, _ := strings.Cut(v.Step, " ")
		switch {
		case v.Kind == event.StepStarted && verb == "drain":
			began[node] = v.Time
			if node == "m4" || node == "m5" {
				entry.Store(o.address(t, "m1"))
			}
		case v.Kind == event.StepDone && verb == "uncordon":
			testlog.Printf(t, "%s was out of service for %.0f s", node, v.Time.Sub(began[node]).Seconds())
		case v.Kind == event.StepWaiting && strings.Contains(v.Message, "is rebooting"):
			rebooting++
		case v.Kind == event.Note && strings.Contains(v.Message, "updated "+v.Host):
			outputs++
		}
	}
	args := []string{"node", "reboot", "--all", "--yes", "--output", "json", "--timeout", "3m",
		"--run", `echo "updated $(uname -n)" | tee -a /root/updates`}
	s := o.start(t, args...)
	if _, found := s.until(func(v event.Event) bool { follow(v); return rebooting == 2 }); !found {
		t.Fatalf("the command exits with %d before the second reboot:\n%s", s.end(), &s.stderr)
	}
	if err := s.cmd.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	s.end()
	s = o.start(t, args...)
	s.until(func(v event.Event) bool { follow(v); return false })
	if code := s.end(); code != 0 {
		t.Fatalf("the resumed command exits with %d:\n%s", code, &s.stderr)
	}
	o.checkRebootEnded(t)
	shop.requireReady(t, 1)
	o.closeShop(t)

	// Connections through the virtual IP break when it moves, so failed API requests are only logged.
	testlog.Printf(t, "API: %s; Service: %s", l.api.end(), l.service.end())
	if done, failed := l.service.counts(); done == 0 || failed > 0 {
		t.Errorf("%d Service requests failed", failed)
	}
	l.end(t)
	o.checkLines(t, "/root/boots", "11111")
	o.checkLines(t, "/root/updates", "11111")
	if outputs != 5 {
		t.Errorf("the command's output was shown for %d hosts", outputs)
	}
}

func (o operator) rebootWhereNeeded(t *testing.T) {
	args := []string{"node", "reboot", "--needed", "--yes", "--timeout", "3m"}
	if got := o.must(t, args...); !strings.Contains(got, "No host was rebooted") {
		t.Errorf("without a marker:\n%s", got)
	}
	o.on(t, "m5", "touch /run/reboot-required")
	if got := o.must(t, "plan", "--detailed-exitcode"); !strings.Contains(got, "m5: OS updates require a reboot") {
		t.Errorf("the plan has no note:\n%s", got)
	}
	testlog.Print(t, o.must(t, args...))
	o.checkLines(t, "/root/boots", "11112")
	o.checkRebootEnded(t)
}

// rebootWithFailingCommand checks that a failed update stops the reboot, and that apply keeps and names its cordon.
func (o operator) rebootWithFailingCommand(t *testing.T) {
	r := o.run(t, "node", "reboot", "m4", "m5", "--yes", "--timeout", "2m",
		"--run", "echo once >> /root/failures; echo no space left >&2; exit 7")
	if r.code != 1 || !strings.Contains(r.stderr, "exit code 7") || !strings.Contains(r.stderr, "no space left") {
		t.Fatalf("the command exits with %d:\n%s%s", r.code, r.stdout, r.stderr)
	}

	o.checkLines(t, "/root/failures", "00010")
	o.checkLines(t, "/root/boots", "11112")
	for _, args := range [][]string{{"apply", "--yes"}, {"status"}} {
		r := o.run(t, args...)
		if !strings.Contains(strings.Join(strings.Fields(r.stdout), " "), "kubewright node reboot m4 m5 --run") {
			t.Errorf("%s does not name the unfinished reboot:\n%s%s", args[0], r.stdout, r.stderr)
		}
	}

	if got := o.kube(t, "get node m4 -o jsonpath={.spec.unschedulable}"); got != "true" {
		t.Error("m4 is not cordoned")
	}
	o.must(t, "node", "reboot", "--cancel", "--yes")
	o.planEmpty(t)
	o.checkRebootEnded(t)
}

// rebootWithCrashingKubelet reboots the workers by their role. The kubelet of the first one cannot start afterwards,
// which must stop the command long before its time limit. After the repair, the same command finishes.
func (o operator) rebootWithCrashingKubelet(t *testing.T) {
	const config = "/var/lib/kubelet/config.yaml"
	args := []string{"node", "reboot", "worker", "--yes", "--timeout", "5m",
		"--run", `if [ "$(uname -n)" = m4 ]; then mv ` + config + ` /root/kubelet.yaml; fi`}
	start := time.Now()
	r := o.run(t, args...)
	took := time.Since(start)
	testlog.Printf(t, "the reboot with a crashing kubelet ended after %.0f s", took.Seconds())
	if r.code != 1 {
		t.Fatalf("the command exits with %d:\n%s%s", r.code, r.stdout, r.stderr)
	}
	mentions(t, r.stderr, "crashes with the same error", config, "--exclude")
	if took > 3*time.Minute { // the drain and the boot, and about 35 seconds of crashes
		t.Errorf("the command took %s:\n%s%s", took, r.stdout, r.stderr)
	}
	o.checkLines(t, "/root/boots", "11122")

	o.on(t, "m4", "mv /root/kubelet.yaml "+config+" && systemctl restart kubelet")
	o.must(t, args...)
	o.checkLines(t, "/root/boots", "11123")
	o.checkRebootEnded(t)
}

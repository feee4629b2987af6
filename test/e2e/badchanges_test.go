package e2e

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// badChange is an addition to the cluster file that breaks a host without crashing a service.
type badChange struct {
	setting string
	// received is a command that succeeds on a host with the change.
	received string
	// step and cause are parts of the error.
	step, cause string
	// console, if not empty, is a command that the host needs before it can be rolled back.
	console string
	// automatic first tries the change with --rollback-on-failure.
	automatic bool
}

const testObjects = "-n kube-system get pods,jobs -l kubewright.dev/test-pod -o name"

// TestBadChanges expects every bad change to stop at one host, and status to name faults that operators have reported.
func TestBadChanges(t *testing.T) {
	f := newFixture(t, "bad")
	f.machines(t, "up", "--count", "5")
	o := newOperator(t, f, "")
	good := o.fileOf(t, "m1 m2 m3", "m4 m5")
	o.writeFile(t, "cluster.yaml", good)
	o.writeFile(t, "hosts.deny", "sshd: ALL\n")
	o.must(t, "apply", "--yes")
	o.deployService(t, "m1")

	stops := func(c badChange) func(*testing.T) { return func(t *testing.T) { o.stopsAtOneHost(t, good, c) } }
	for _, p := range slices.Concat([]part{
		{"no Pod without changes", o.startsPodsOnlyToProbe},
		{"PID limit", stops(badChange{setting: "kubelet: {config: {podPidsLimit: 1}}", step: "kubelet",
			received: "grep 'podPidsLimit: 1$' /var/lib/kubelet/config.yaml", cause: "FailedCreatePodSandBox"})},
		{"forwarding", stops(badChange{setting: `hostPreparation: {sysctls: {net.ipv4.ip_forward: "0"}}`,
			received: "grep -x 0 /proc/sys/net/ipv4/ip_forward || grep -r 'ip_forward *= *0' /etc/sysctl.d",
			step:     "host preparation", cause: "net.ipv4.ip_forward has changed back"})},
		{"name server", stops(badChange{setting: "kubelet: {clusterDNS: [10.96.0.99]}", step: "kubelet",
			received: "grep -F 10.96.0.99 /var/lib/kubelet/config.yaml", cause: "cannot resolve kubernetes.default",
			automatic: true})},
		{"PID limit of a worker", func(t *testing.T) {
			pooled := strings.ReplaceAll(good, "[worker]", "[worker], pool: apps") + "pools:\n- name: apps\n"
			o.writeFile(t, "cluster.yaml", pooled)
			o.must(t, "apply", "--yes")
			o.stopsAtOneHost(t, pooled, badChange{setting: "  kubelet: {config: {podPidsLimit: 1}}", step: "kubelet",
				received: "grep 'podPidsLimit: 1$' /var/lib/kubelet/config.yaml", cause: "FailedCreatePodSandBox"})
			o.undoesChangeOfSkippedPool(t, pooled)
			o.writeFile(t, "cluster.yaml", good)
			o.must(t, "apply", "--yes")
		}},
		{"lockout", stops(badChange{setting: "files: [{source: hosts.deny, path: /etc/hosts.deny, roles: [worker]}]",
			received: "grep '^sshd: ALL' /etc/hosts.deny", step: "host preparation", cause: "new SSH login fails",
			console: ": >/etc/hosts.deny"})},
		{"policy", func(t *testing.T) { o.changesDespitePolicy(t, good) }},
		{"killed command", o.killDuringTest},
	}, o.fieldReports(), o.drainOutageParts(), []part{
		{"Pods of the killed command expire", func(t *testing.T) {
			o.eventually(t, "the test Pods to expire", "echo [$("+kubectl+testObjects+" 2>&1)]", "[]")
		}},
	}) {
		t.Run(p.name, p.run)
	}
	o.planEmpty(t)
	o.statusRecovers(t)
}

func (o operator) startsPodsOnlyToProbe(t *testing.T) {
	const started = "-n kube-system get events --field-selector reason=Started | grep -cE kubewright-test-"
	o.must(t, "apply", "--yes")
	o.statusRecovers(t)
	if got := o.kube(t, started+"; true"); got != "0" {
		t.Errorf("installation, an apply without changes and status started %s test Pods", got)
	}
	testlog.Print(t, o.must(t, "status", "--probe"))
	count := func(pattern string) string { return "$(" + kubectl + started + "'" + pattern + "')" }
	o.eventually(t, "the events of one test Pod on each node", `echo "[`+count("[a-z0-9]+ ")+`]"`, "[5]")
	// The Pods of the cluster's test have a suffix. That test may be repeated.
	o.eventually(t, "the events of the Service's test Pods", "test "+count("[a-z0-9]+-")+" -ge 2 && echo yes", "yes")
}

// stopsAtOneHost applies a bad change twice, and then follows the advice to roll back.
func (o operator) stopsAtOneHost(t *testing.T, good string, c badChange) {
	changed := func() []string {
		return slices.DeleteFunc(o.names(t), func(m string) bool { return o.try(t, m, c.received).ExitCode != 0 })
	}
	if hosts := changed(); len(hosts) > 0 { // also opens the connections that serve as consoles
		t.Fatalf("%v have the change already", hosts)
	}

	o.writeFile(t, "cluster.yaml", good+c.setting+"\n")
	if c.automatic {
		start := time.Now()
		r := o.run(t, "apply", "--yes", "--rollback-on-failure")
		testlog.Print(t, r.stdout)
		testlog.Printf(t, "from the bad apply to health: %.0f s", time.Since(start).Seconds())
		if hosts := changed(); r.code != 1 || len(hosts) > 0 || !mentionsAll(r, c.cause, "was rolled back to") {
			t.Errorf("apply exits with %d, and the change is on %v:\n%s%s", r.code, hosts, r.stdout, r.stderr)
		}
	}

	for _, attempt := range []string{"first", "second"} {
		r := o.run(t, "apply", "--yes")
		testlog.Print(t, r.stderr)
		hosts := changed()
		if r.code != 1 || len(hosts) != 1 {
			t.Errorf("the %s apply exits with %d, and the change is on %v:\n%s", attempt, r.code, hosts, r.stdout)
			break
		}
		mentions(t, r.stderr, hosts[0]+": test after the change", `"`+c.step+`"`, c.cause,
			"kubewright rollback")
	}

	if r := o.run(t, "status"); r.code != 1 || !mentionsAll(r, "a rollout stopped") {
		t.Errorf("status exits with %d:\n%s", r.code, r.stdout)
	}
	if c.console != "" {
		for _, m := range changed() {
			o.on(t, m, c.console)
		}
	}
	if healthy := o.must(t, "recover-config", "--last-healthy"); healthy != good {
		t.Errorf("the last healthy file is:\n%s", healthy)
	}

	start := time.Now()
	o.must(t, "rollback", "--yes")
	testlog.Printf(t, "from the command to health: %.0f s", time.Since(start).Seconds())
	o.writeFile(t, "cluster.yaml", good)
	o.statusRecovers(t)
	if hosts, objects := changed(), o.kube(t, testObjects); len(hosts) > 0 || objects != "" {
		t.Errorf("after the rollback, the change is on %v, and these test objects remain: %s", hosts, objects)
	}
}

// undoesChangeOfSkippedPool makes a bad file the last healthy one, by skipping the pool that it breaks. A rollback to
// that file must not spread it. The rollback to the file before must run the command that only the bad file has.
func (o operator) undoesChangeOfSkippedPool(t *testing.T, pooled string) {
	changed := func() []string {
		return slices.DeleteFunc([]string{"m4", "m5"}, func(m string) bool {
			return o.try(t, m, "grep 'podPidsLimit: 1$' /var/lib/kubelet/config.yaml").ExitCode != 0
		})
	}

	o.writeFile(t, "cluster.yaml",
		pooled+"  kubelet: {config: {podPidsLimit: 1}}\n  rollout: {afterReady: [touch, back-in-service]}\n")
	o.must(t, "apply", "--yes", "--exclude", "apps")
	var output string
	for _, command := range []string{"apply", "rollback"} {
		r := o.run(t, command, "--yes")
		output = r.stdout + r.stderr
		if testlog.Print(t, output); r.code != 1 || len(changed()) != 1 {
			t.Errorf("%s exits with %d, and the change is on %v", command, r.code, changed())
		}
	}

	advice := regexp.MustCompile(`--revision (\d+)"`).FindStringSubmatch(output)
	if advice == nil {
		t.Error("the rollback does not name the revision before")
		return
	}
	o.must(t, "rollback", "--yes", "--revision", advice[1])
	if _, err := os.Stat(filepath.Join(o.dir, "back-in-service")); err != nil || len(changed()) > 0 {
		t.Errorf("after the rollback, the change is on %v; afterReady: %v", changed(), err)
	}
}

// changesDespitePolicy expects a change to reach all hosts although no test Pod is admitted, and then undoes it with
// test Pods.
func (o operator) changesDespitePolicy(t *testing.T, good string) {
	o.kube(t, "-n kube-system create quota none --hard=pods=0")
	o.eventually(t, "the quota to apply", kubectl+"-n kube-system run x --image=x --dry-run=server 2>&1; true",
		"exceeded quota")
	o.writeFile(t, "cluster.yaml", good+`hostPreparation: {sysctls: {net.ipv4.tcp_keepalive_time: "700"}}`+"\n")
	r := o.run(t, "apply", "--yes")
	o.kube(t, "-n kube-system delete quota none")
	o.writeFile(t, "cluster.yaml", good)
	if r.code != 0 || !mentionsAll(r, "cannot be fully tested", "exceeded quota") {
		t.Errorf("apply exits with %d:\n%s%s", r.code, r.stdout, r.stderr)
	}

	for _, m := range o.names(t) {
		o.on(t, m, "grep 700 /proc/sys/net/ipv4/tcp_keepalive_time")
	}

	r = o.run(t, "apply", "--yes")
	testlog.Print(t, r.stdout+r.stderr)
	if r.code != 0 || !mentionsAll(r, "a test Pod works") || strings.Contains(r.stdout+r.stderr, "fully tested") {
		t.Errorf("without the quota, apply exits with %d, or did not test every host", r.code)
	}
}

// killDuringTest leaves test Pods behind.
func (o operator) killDuringTest(t *testing.T) {
	s := o.start(t, "status", "--probe")
	o.eventually(t, "a test Pod", kubectl+testObjects, "pod/")
	if err := s.cmd.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = s.cmd.Wait() // it was killed
	mentions(t, o.kube(t, testObjects), "job.batch/")
}

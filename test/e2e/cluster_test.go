package e2e

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// operator simulates a user, with a cluster file and a separate home directory, who manages a fixture's machines.
type operator struct {
	fixture
	workstation
	// bastion is the machine that useBastion added, if any.
	bastion string
	// program is the path of kubewright, or of a variant that only prepares hosts.
	program string
}

// newHosts starts a set of machines, and returns it with an operator who has the default cluster file.
func newHosts(t testing.TB, name string, count int) (fixture, operator) {
	t.Helper()
	f := newFixture(t, name)
	f.machines(t, "up", "--count", strconv.Itoa(count))
	return f, newOperator(t, f, "")
}

// newOperator writes a cluster file for all machines, the first three of which are control plane nodes. The text in
// more is appended to the file.
func newOperator(t testing.TB, f fixture, more string) operator {
	t.Helper()
	o := operator{fixture: f, program: kubewright, workstation: newWorkstation(t,
		filepath.Join(t.TempDir(), "home directory"), filepath.Join(t.TempDir(), "my clusters"), f.IdentityFile())}
	o.trustKeys(t)
	o.write(t, filepath.Join(o.dir, "cluster.yaml"), o.file(t, more))
	return o
}

// trustKeys writes the current host keys of all machines to the operator's known_hosts file.
func (o operator) trustKeys(t testing.TB) {
	t.Helper()
	known, err := os.ReadFile(filepath.Join(filepath.Dir(o.SSHConfig()), "known_hosts"))
	if err != nil {
		t.Fatal(err)
	}
	o.write(t, filepath.Join(o.home, ".ssh", "known_hosts"), string(known))
}

// hostsOnly returns an operator whose program only prepares hosts. Tests that need no cluster run much faster with it.
func (o operator) hostsOnly(t testing.TB) operator {
	t.Helper()
	buildAgent(t)
	o.program = buildProgram(t, "./hosts", "-overlay="+agentOverlay)
	return o
}

func (o operator) write(t testing.TB, path, content string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
}

// fileHeader starts a cluster file. The user has sudo rights, and the key comes from ssh-agent.
const fileHeader = "apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nname: e2e\nssh: {user: admin}\nhosts:\n"

// file returns a cluster file for all machines.
func (o operator) file(t testing.TB, more string) string {
	t.Helper()
	list, err := o.List()
	if err != nil {
		t.Fatal(err)
	}

	var b strings.Builder
	b.WriteString(fileHeader)
	for i, m := range list {
		role := "worker"
		if i < 3 {
			role = "control-plane"
		}
		fmt.Fprintf(&b, "- {name: %s, address: %s, roles: [%s]}\n", m.Name, m.Address, role)
	}
	b.WriteString(more)
	return b.String()
}

// run runs kubewright and returns its output and exit code.
func (o operator) run(t testing.TB, args ...string) output {
	t.Helper()
	start := time.Now()
	cmd := o.command(args...)
	var stdout, stderr bytes.Buffer
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	if err := cmd.Run(); err != nil && cmd.ProcessState == nil {
		t.Fatal(err)
	}

	testlog.Printf(t, "%5.1fs  kubewright %s: exit code %d", time.Since(start).Seconds(), strings.Join(args, " "),
		cmd.ProcessState.ExitCode())
	if cmd.ProcessState.Success() {
		o.ran.add(args...)
	}
	return output{stdout.String(), stderr.String(), cmd.ProcessState.ExitCode()}
}

// must is like run, but fails the test unless the command succeeds. It returns the standard output.
func (o operator) must(t testing.TB, args ...string) string {
	t.Helper()
	r := o.run(t, args...)
	if r.code != 0 {
		t.Fatalf("kubewright %s: exit code %d\n%s%s", strings.Join(args, " "), r.code, r.stdout, r.stderr)
	}
	return r.stdout
}

// planned is the JSON output of "kubewright plan".
type planned struct {
	Steps  []plan.StepChange `json:"steps"`
	Counts plan.Counts       `json:"counts"`
	Digest string            `json:"digest"`
}

func (o operator) plan(t testing.TB) planned {
	t.Helper()
	var p planned
	out := o.must(t, "plan", "--output", "json")
	if err := json.Unmarshal([]byte(out), &p); err != nil {
		t.Fatalf("the plan is not valid JSON: %v\n%s", err, out)
	}
	return p
}

// nothing fails the test unless the plan is empty.
func (o operator) nothing(t testing.TB, when string) {
	t.Helper()
	if r := o.run(t, "plan", "--detailed-exitcode"); r.code != 0 {
		t.Fatalf("the plan is not empty %s:\n%s%s", when, r.stdout, r.stderr)
	}
}

// changes returns "host kind name" for each resource that the plan changes, sorted.
func (p planned) changes() []string {
	var all []string
	for _, s := range p.Steps {
		for _, r := range s.Changes {
			all = append(all, s.ID.Host+" "+r.Resource.String())
		}
	}
	slices.Sort(all)
	return all
}

// names returns the names of the machines, without the bastion.
func (o operator) names(t testing.TB) []string {
	t.Helper()
	list, err := o.List()
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, m := range list {
		if m.Name != o.bastion {
			names = append(names, m.Name)
		}
	}
	return names
}

// running lists a machine's running services with their invocation IDs, which change when a service restarts.
func (o operator) running(t testing.TB, machine string) string {
	t.Helper()
	return o.on(t, machine, runningScript)
}

// runningScript prints the running services and their invocation IDs.
const runningScript = `systemctl show --property=Id,InvocationID --type=service --state=running '*' | grep -v '^$' ` +
	`| paste - - | grep -v -e 'user@' -e session- -e 'kubewright-signer@' | sort`

// started is a running kubewright command whose JSON events can be read.
type started struct {
	cmd    *exec.Cmd
	events *json.Decoder
	stderr bytes.Buffer
}

func (o operator) start(t testing.TB, args ...string) *started {
	t.Helper()
	s := &started{cmd: o.command(args...)}
	out, err := s.cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	s.cmd.Stderr = &s.stderr
	s.events = json.NewDecoder(out)
	if err := s.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	return s
}

// until reads events until one matches wanted. It returns false if the run ends first.
func (s *started) until(wanted func(event.Event) bool) (event.Event, bool) {
	for {
		var v event.Event
		if err := s.events.Decode(&v); err != nil {
			return v, false
		}
		if wanted(v) {
			return v, true
		}
	}
}

// end waits for the command to exit, and returns its exit code.
func (s *started) end() int {
	s.until(func(event.Event) bool { return false })
	_ = s.cmd.Wait() // the exit code carries the result
	return s.cmd.ProcessState.ExitCode()
}

// TestApply follows five hosts through their life cycle: preparation, a no-op apply, reboots, a power failure, manual
// changes and a reset.
func TestApply(t *testing.T) {
	f := newFixture(t, "apply")
	f.machines(t, "up", "--count", "5")
	o := newOperator(t, f, "").hostsOnly(t)
	o.write(t, filepath.Join(o.dir, "motd"), "Welcome.\n")
	file := o.file(t, "files:\n- {source: motd, path: /etc/welcome}\n")
	o.write(t, filepath.Join(o.dir, "cluster.yaml"), file)
	names := o.names(t)
	before := map[string][]string{}
	for _, m := range names {
		before[m] = o.snapshot(t, m)
	}

	if r := o.run(t, "plan", "--full", "--detailed-exitcode"); r.code != 2 ||
		!strings.Contains(r.stdout, "+net.ipv4.ip_forward = 1") {
		t.Fatalf("the first plan exited with %d:\n%s%s", r.code, r.stdout, r.stderr)
	}
	if got := o.on(t, "m1", "ls /var/lib/kubewright"); got != "agent" {
		t.Errorf("plan left %q on the host, want only the agent", got)
	}
	if got := o.on(t, "m1", "ls /var/lib/kubewright/agent"); got != must(t, "sha256sum", agentFile)[:64] {
		t.Errorf("the host has the binary %q, which is not the embedded agent", got)
	}
	if r := o.run(t, "apply"); r.code != 2 || !strings.Contains(r.stderr, "--yes") {
		t.Errorf("apply without a terminal or --yes exited with %d:\n%s", r.code, r.stderr)
	}
	o.applyIntoClosedPipe(t)
	o.nothing(t, "after apply")
	running := map[string]string{}
	for _, m := range names {
		running[m] = o.running(t, m)
	}
	if got := o.must(t, "apply", "--yes"); !strings.Contains(got, "nothing to do") {
		t.Errorf("the second apply was not a no-op:\n%s", got)
	}
	for _, m := range names {
		if now := o.running(t, m); now != running[m] {
			t.Errorf("a second apply restarted something on %s:\n%s\n%s", m, running[m], now)
		}
	}

	// Everything must come back after a reboot without Kubewright's help.
	f.machines(t, "restart", "--all")
	o.settled(t)
	o.nothing(t, "after restarts")
	f.machines(t, "kill", "--all")
	f.machines(t, "start", "--all")
	o.settled(t)
	o.nothing(t, "after a power failure of all hosts at once")

	o.drift(t)
	o.imagesAgain(t)
	o.saved(t)
	o.fullDisk(t)
	o.twoOperators(t)
	o.interrupted(t)

	// A host that was removed from the cluster file stays on record and can be reset.
	o.write(t, filepath.Join(o.dir, "cluster.yaml"), dropHost(file, "m5"))
	if got := o.must(t, "apply", "--yes"); !strings.Contains(got, "m5 is no longer in the cluster file") {
		t.Errorf("apply did not report the removed host m5:\n%s", got)
	}
	o.must(t, "reset", "m5", "--yes")
	o.nothing(t, "after m5 was reset")
	o.write(t, filepath.Join(o.dir, "cluster.yaml"), file)

	o.must(t, "reset", "--all", "--yes")
	for _, m := range names {
		after := o.snapshot(t, m)
		for _, line := range difference(before[m], after) {
			t.Errorf("%s after reset: %s", m, line)
		}
	}
	if got := o.must(t, "runs"); !strings.Contains(got, "reset e2e") || !strings.Contains(got, "apply e2e") {
		t.Errorf("unexpected output of runs:\n%s", got)
	}
	if got := o.must(t, "runs", "show"); !strings.Contains(got, "Critical path") {
		t.Errorf("unexpected output of runs show:\n%s", got)
	}
}

// dropHost removes a host from a cluster file.
func dropHost(file, name string) string {
	var kept strings.Builder
	for line := range strings.Lines(file) {
		if !strings.HasPrefix(line, "- {name: "+name+",") {
			kept.WriteString(line)
		}
	}
	return kept.String()
}

// settled waits until systemd has finished booting on all machines.
func (o operator) settled(t testing.TB) {
	t.Helper()
	for _, m := range o.names(t) {
		wait(t, m+" to finish booting", func(ctx context.Context) error {
			r, err := o.Run(ctx, m, "systemctl is-system-running")
			if state := strings.TrimSpace(r.Stdout); err == nil && state != "running" && state != "degraded" {
				err = fmt.Errorf("the system state is %s", state)
			}
			return err
		})
	}
}

// drift makes different manual changes on each host, and checks that exactly these are planned and repaired.
func (o operator) drift(t *testing.T) {
	t.Helper()
	hands := map[string]string{
		"m1": "echo 'vm.swappiness = 60' >>/etc/sysctl.d/zz-kubewright.conf; rm /etc/welcome",
		"m2": "sysctl -qw net.ipv4.ip_forward=0",
		"m3": "echo '/dev/sdz1 none swap sw 0 0' >>/etc/fstab; hostname elsewhere",
		"m4": "systemctl stop containerd; rm /usr/local/bin/runc",
		"m5": "systemctl disable -q containerd; sed -i 's/m1$/m1 m11/' /etc/hosts; chmod 600 " +
			"/etc/containerd/config.toml",
	}

	for m, hand := range hands {
		o.on(t, m, hand)
	}

	running := map[string]string{}
	for _, m := range []string{"m1", "m2", "m3"} {
		running[m] = o.running(t, m)
	}

	p := o.plan(t)
	want := []string{
		"m1 file /etc/welcome", "m1 sysctl-file /etc/sysctl.d/zz-kubewright.conf", "m2 sysctl net.ipv4.ip_forward",
		"m3 fstab swap", "m3 hostname static",
		"m4 program runc", "m4 unit containerd.service", "m5 block /etc/hosts cluster",
		"m5 file /etc/containerd/config.toml", "m5 unit containerd.service",
	}
	if got := p.changes(); !slices.Equal(got, want) {
		t.Errorf("after manual changes, the plan lists\n%s\nwant\n%s", strings.Join(got, "\n"),
			strings.Join(want, "\n"))
	}

	o.must(t, "apply", "--yes")
	o.nothing(t, "after repairing manual changes")
	o.on(t, "m3", "sed -i /sdz1/d /etc/fstab") // apply does not remove a line that the user added
	for m, before := range running {
		if now := o.running(t, m); now != before {
			t.Errorf("repairing files and kernel parameters restarted something on %s:\n%s\n%s", m, before, now)
		}
	}

	if got := o.on(t, "m2", "cat /proc/sys/net/ipv4/ip_forward"); got != "1" {
		t.Errorf("ip_forward is %s after it was repaired", got)
	}
}

// imagesAgain checks that apply reloads a missing image. It must also discard the lease of an import that a power
// failure interrupted, because that import's files may never have reached the disk.
func (o operator) imagesAgain(t *testing.T) {
	t.Helper()
	const ctr = "ctr --namespace k8s.io "
	o.on(t, "m4", ctr+"leases create --id kubewright-of-another-boot && "+ctr+"images rm --sync $("+ctr+
		"images ls --quiet | grep flannel)")
	if got := o.plan(t).changes(); !slices.Equal(got, []string{"m4 images containerd"}) {
		t.Errorf("with an image missing, the plan lists %q", got)
	}

	o.must(t, "apply", "--yes")
	o.nothing(t, "after reloading an image")
	if got := o.on(t, "m4", ctr+"leases ls --quiet"); strings.Contains(got, "kubewright") {
		t.Errorf("loading images leaves leases: %s", got)
	}
	// The last column is UNPACKED.
	if got := o.on(t, "m4", ctr+"images check | awk 'NR > 1 && $NF != \"true\"; END {exit NR < 2}'"); got != "" {
		t.Errorf("these images are not unpacked:\n%s", got)
	}
}

// saved checks that apply executes a saved plan, and refuses a stale one.
func (o operator) saved(t *testing.T) {
	t.Helper()
	o.on(t, "m1", "rm /etc/welcome")
	o.must(t, "plan", "-o", "motd.plan")
	o.on(t, "m2", "rm /etc/welcome")
	if r := o.run(t, "apply", "motd.plan"); r.code != 1 || !strings.Contains(r.stderr, "the plan is stale") {
		t.Errorf("applying a stale plan exited with %d:\n%s%s", r.code, r.stdout, r.stderr)
	}
	if got := o.on(t, "m1", "ls /etc/welcome 2>/dev/null || echo none"); got != "none" {
		t.Errorf("a stale plan was executed")
	}
	o.must(t, "plan", "-o", "motd.plan")
	o.must(t, "apply", "motd.plan")
	o.nothing(t, "after a saved plan")
}

// fullDisk fills one host's disk. Apply must report that, continue on the other hosts, and succeed once there is space
// again.
func (o operator) fullDisk(t *testing.T) {
	t.Helper()
	o.on(t, "m4",
		"rm /etc/welcome; fallocate -l $(($(df --output=avail -k / | tail -n 1) - 1))K /fill || true; dd "+
			"if=/dev/zero of=/fill2 bs=4k 2>/dev/null || true")
	o.on(t, "m5", "rm /etc/welcome")
	r := o.run(t, "apply", "--yes")
	if r.code != 1 || !strings.Contains(r.stderr, "m4") || !strings.Contains(r.stderr, "no space left") ||
		!strings.Contains(r.stderr, "Free up disk space on the host") {
		t.Errorf("apply with a full disk exited with %d:\n%s%s", r.code, r.stdout, r.stderr)
	}

	o.diagnosed(t, map[string]string{"a disk is full, or takes nothing": "m4"})
	if got := o.on(t, "m5", "cat /etc/welcome"); got != "Welcome." {
		t.Errorf("the full disk on m4 kept m5 from being repaired: its file contains %q", got)
	}
	if got := o.try(t, "m4", "ls -A /etc/.welcome* /etc/welcome?* 2>/dev/null").Stdout; got != "" {
		t.Errorf("temporary files remain on the full disk: %q", got)
	}
	o.on(t, "m4", "rm /fill /fill2")
	o.must(t, "apply", "--yes")
	o.nothing(t, "after freeing disk space")
}

// twoOperators runs two applies at once. The second must wait and name the lock's holder, and both must succeed.
func (o operator) twoOperators(t *testing.T) {
	t.Helper()
	o.on(t, "m5", "rm /usr/local/bin/containerd /etc/welcome")
	first := o.start(t, "apply", "--yes", "--output", "json")
	defer func() { _ = first.cmd.Process.Kill() }()
	if _, ok := first.until(func(v event.Event) bool { return v.Kind == event.LockTaken }); !ok {
		t.Fatalf("the first operator got no lock:\n%s", first.stderr.String())
	}

	// A stopped process keeps its locks, provided that it resumes before its agents' heartbeat timeout.
	if err := first.cmd.Process.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	second := o.start(t, "apply", "--yes", "--output", "json")
	defer func() { _ = second.cmd.Process.Kill() }()

	v, ok := second.until(func(v event.Event) bool { return v.Kind == event.LockWaiting })
	if !ok || !strings.Contains(v.Message, "apply e2e") || !strings.Contains(v.Message, "root on ") {
		t.Errorf("the second operator's lock message is %q\n%s", v.Message, second.stderr.String())
	}
	if r := o.run(t, "apply", "--yes", "--lock-timeout", "1s"); r.code != 1 ||
		!strings.Contains(r.stderr, "--lock-timeout") {
		t.Errorf("a third operator with a short --lock-timeout exited with %d:\n%s", r.code, r.stderr)
	}

	o.must(t, "plan", "--output", "json") // takes no lock
	if err := first.cmd.Process.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}

	if code := first.end(); code != 0 {
		t.Errorf("the first operator exits with %d:\n%s", code, first.stderr.String())
	}
	if code := second.end(); code != 0 {
		t.Errorf("the second operator exits with %d:\n%s", code, second.stderr.String())
	}
	o.nothing(t, "after two operators")
}

// interrupted interrupts an apply, which must finish its current work and explain how to continue.
func (o operator) interrupted(t *testing.T) {
	t.Helper()
	o.on(t, "m5", "rm /usr/local/bin/containerd /usr/local/bin/runc /etc/welcome")
	s := o.start(t, "apply", "--yes", "--output", "json")
	v, ok := s.until(func(v event.Event) bool {
		return v.Kind == event.ResourceStarted && strings.HasPrefix(v.Resource, "program ")
	})
	if !ok {
		t.Fatalf("apply did not install any binary:\n%s", s.stderr.String())
	}
	if err := s.cmd.Process.Signal(os.Interrupt); err != nil {
		t.Fatal(err)
	}

	if code := s.end(); code != 130 || !strings.Contains(s.stderr.String(), "run the command again") {
		t.Errorf("the interrupted apply exited with %d:\n%s", code, s.stderr.String())
	}
	program := strings.TrimPrefix(v.Resource, "program ")
	if got := o.on(t, "m5", "ls /usr/local/bin/"+program); !strings.Contains(got, program) {
		t.Errorf("%s was being installed when apply was interrupted, and is missing", program)
	}
	o.must(t, "apply", "--yes")
	o.nothing(t, "after an interrupt")
}

// snapshot describes, one item per line, all the state of a machine that a reset must restore. Further scripts add
// their lines.
func (o operator) snapshot(t testing.TB, machine string, scripts ...string) []string {
	t.Helper()
	o.on(t, machine, "sudo -u admin sudo true") // sudo creates its state directories at its first use
	return snapshotOf(o.on(t, machine, snapshotScript+strings.Join(scripts, "")))
}

// snapshotScript prints the state of a machine. On an emulated machine, listing unit files can exceed systemctl's
// default timeout.
const snapshotScript = `
export LC_ALL=C SYSTEMD_BUS_TIMEOUT=300
find / -xdev \( -path /proc -o -path /sys -o -path /dev -o -path /tmp -o -path /run/systemd -o -path /var/log -o -path /var/tmp \) -prune -o -printf 'path %p %y %m %u:%g %l\n'
find /etc /usr /opt /root /boot /home /srv /var/lib /var/spool -xdev -type f -print0 | xargs -0 md5sum | sed 's/^/content /'
systemctl list-units --all --plain --no-legend | awk '{print "unit", $1, $2, $3, $4}'
systemctl list-unit-files --plain --no-legend | awk '{print "unit file", $1, $2}'
findmnt --list --noheadings --output TARGET,FSTYPE | sed 's/^/mount /; s/ *$//'
dpkg-query -W -f 'package ${Package} ${Version} ${db:Status-Status}\n'
sysctl -a 2>/dev/null | sed 's/^/sysctl /'
cat /proc/swaps | sed 's/^/swap /'
ps -eo comm= | sort | uniq -c | sed 's/^/process /'
hostname | sed 's/^/hostname /'
nft --stateless list ruleset | sed 's/^/firewall /'
ip -br addr | sed 's/^/address /; s/@[^ ]*//; s/  */ /g'
`

// snapshotOf returns the sorted lines of snapshotScript's output, without volatile ones.
func snapshotOf(out string) []string {
	var lines []string
	for line := range strings.Lines(out) {
		line = strings.TrimSpace(line)
		if !volatile(line) {
			lines = append(lines, line)
		}
	}
	slices.Sort(lines)
	return slices.Compact(lines)
}

// volatile reports whether a snapshot line describes state that changes by itself, or a package manager's own records.
func volatile(line string) bool {
	for _, part := range []string{
		"/var/lib/systemd/", "/var/lib/dpkg/", "/var/cache/", "/var/lib/apt/", "/etc/ld.so.cache", "/run/user",
		"/run/log", "/run/sshd", "/run/utmp", "/root/.ssh",
		"/var/lib/private", "/var/lib/ucf/", "/etc/passwd-", "/etc/group-", "/etc/shadow-", "/etc/gshadow-",
		"sysctl fs.dentry-state", "sysctl fs.inode", "sysctl fs.file-nr", "sysctl fs.quota", "sysctl kernel.random",
		"sysctl kernel.ns_last_pid", "sysctl kernel.pty.nr", "sysctl net.netfilter.nf_conntrack_count",
		"sysctl kernel.loadavg", "process ", "unit session-", "unit user", "unit run-", ".scope", "/run/user",
		"unit systemd-tmpfiles-clean", "unit apt-daily", "unit dpkg-db-backup",
	} {
		if strings.Contains(line, part) && !strings.Contains(line, "kubewright") &&
			!strings.Contains(line, "containerd") {
			return true
		}
	}
	return false
}

// difference returns the lines that are in only one of two sorted lists.
func difference(before, after []string) []string {
	var lines []string
	for _, l := range before {
		if _, ok := slices.BinarySearch(after, l); !ok {
			lines = append(lines, "gone: "+l)
		}
	}

	for _, l := range after {
		if _, ok := slices.BinarySearch(before, l); !ok {
			lines = append(lines, "new: "+l)
		}
	}
	slices.SortFunc(lines, func(a, b string) int { return cmp.Compare(a[5:], b[5:]) })
	return lines
}

// applyIntoClosedPipe applies the cluster file as "kubewright apply --yes | head -0" would.
func (o operator) applyIntoClosedPipe(t *testing.T) {
	t.Helper()
	reader, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	var stderr strings.Builder
	apply := o.command("apply", "--yes")
	apply.Stdout = writer
	apply.Stderr = &stderr
	if err := errors.Join(reader.Close(), apply.Run(), writer.Close()); err != nil {
		t.Fatalf("apply into a closed pipe: %v\n%s", err, &stderr)
	}
}

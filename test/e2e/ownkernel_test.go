//go:build ownkernel

package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// The addresses of the computer under test and of a peer in a network namespace. The peer serves NTP and probes the
// computer's ports.
const (
	ownName      = "cp1"
	ownAddress   = "198.18.0.11"
	ownGateway   = "198.18.1.1" // the computer's address on the link to the peer
	otherAddress = "198.18.1.2"
)

// TestOwnKernel prepares the computer that it runs on as a cluster host and then resets it. It covers what local
// machines cannot, because they share a kernel. It must run only in a disposable virtual machine (see TestVirtualHost),
// hence the build tag.
func TestOwnKernel(t *testing.T) {
	timeIsRight := setUpOwnNetwork(t)
	o := ownOperator(t)
	setUpUsedHost(t)
	before := snapshotOf(shell(t, ownSnapshot))
	testlog.Printf(t, "the snapshot has %d lines", len(before))
	firewall := firewallRules(t)
	parameters := shell(t, "sysctl -n "+strings.Join(oddNames(), " "))

	// Set the clock ahead. The workstation is the same computer and is equally wrong, so only a time server can reveal
	// the offset.
	shell(t, "date --set '10 seconds' >/dev/null")
	if r := o.run(t, "plan", "--detailed-exitcode"); r.code != 2 {
		t.Fatalf("the first plan exited with code %d and printed:\n%s%s", r.code, r.stdout, r.stderr)
	} else {
		testlog.Printf(t, "the plan:\n%s%s", r.stdout, r.stderr)
	}
	o.must(t, "apply", "--yes")
	testlog.Printf(t, "timings:\n%s", o.must(t, "runs", "show"))
	o.nothing(t, "after apply")
	running := shell(t, runningScript)
	if got := o.must(t, "apply", "--yes"); !strings.Contains(got, "nothing to do") {
		t.Errorf("a second apply printed:\n%s", got)
	}
	if now := shell(t, runningScript); now != running {
		t.Errorf("a second apply restarted something:\n%s\n%s", running, now)
	}

	checkSwapIsOff(t, "after apply")
	checkKernelSettings(t, "after apply")
	checkFirewallPorts(t, "after apply", firewall)
	checkClockSynced(t, timeIsRight)
	shell(t, "systemctl kill --signal=STOP kubewright-chrony")
	repair := o.run(t, "apply", "--yes")
	if mentions(t, repair.stdout+repair.stderr, ": restart kubewright-chrony.service"); repair.code != 0 {
		t.Errorf("apply does not repair a suspended chrony:\n%s%s", repair.stdout, repair.stderr)
	}
	checkUlimits(t, o)
	checkContainerConfinement(t, o)

	// The boot-time configuration must produce the same state.
	shell(t,
		"sysctl -q --load=/etc/sysctl.conf; modprobe -r br_netfilter ip_vs_sh ip_vs_wrr ip_vs_rr ip_vs; sysctl -qw "+
			"net.ipv4.ip_forward=0")
	shell(t,
		"systemctl daemon-reload; systemctl restart systemd-modules-load systemd-sysctl ufw; systemctl start "+
			"swap.target; swapon --all")
	checkSwapIsOff(t, "after a simulated boot")
	checkKernelSettings(t, "after a simulated boot")
	checkFirewallPorts(t, "after a simulated boot", firewall)
	o.nothing(t, "after a simulated boot")

	o.must(t, "reset", "--all", "--yes")
	after := snapshotOf(shell(t, ownSnapshot))
	for _, line := range difference(before, after) {
		// time-sync.target stays active once the clock has been synchronized.
		// The modules that ours need stay loaded, because the host may be using them.
		dependency := regexp.MustCompile(`^new: module (bridge|stp|llc|nf_defrag_ipv[46]|libcrc32c|crc32c_\w+)$`)
		if line != "new: unit time-sync.target loaded active active" && !dependency.MatchString(line) {
			t.Errorf("after reset: %s", line)
		}
	}
	if now := shell(t, "sysctl -n "+strings.Join(oddNames(), " ")); now != parameters {
		t.Errorf("kernel parameters after reset are\n%s\nwant\n%s", now, parameters)
	}
	if now := firewallRules(t); now != firewall {
		t.Errorf("firewall rules after reset are\n%s\nwant\n%s", now, firewall)
	}
}

// shell runs a bash command on this computer and fails the test unless it succeeds.
func shell(t testing.TB, command string) string {
	t.Helper()
	start := time.Now()
	r := run(t, "bash", "-o", "pipefail", "-c", command)
	testlog.Printf(t, "%5.1fs  %.80q", time.Since(start).Seconds(), command)
	if r.code != 0 {
		t.Fatalf("%s: exit code %d\n%s%s", command, r.code, r.stdout, r.stderr)
	}
	return strings.TrimSpace(r.stdout)
}

// expect fails the test unless a command prints want, ignoring differences in whitespace.
func expect(t testing.TB, when, want, command string) {
	t.Helper()
	if got := strings.Join(strings.Fields(shell(t, command)), " "); got != want {
		t.Errorf("%s: %s printed %q, want %q", when, command, got, want)
	}
}

// setUpOwnNetwork configures this computer's addresses and a time server. It returns a function that reports the
// clock's offset from that server.
func setUpOwnNetwork(t *testing.T) (offset func() time.Duration) {
	t.Helper()
	shell(t, `set -e
ip link add eth0 type dummy && ip addr add `+ownAddress+`/24 dev eth0 && ip link set eth0 up
ip netns add other
ip link add veth-other type veth peer name eth0 netns other
ip addr add `+ownGateway+`/24 dev veth-other && ip link set veth-other up
ip -n other addr add `+otherAddress+`/24 dev eth0 && ip -n other link set eth0 up && ip -n other link set lo up
mv /etc/modules-load.d/vm.conf /root/
modprobe -r br_netfilter
ls /proc/sys/fs/binfmt_misc >/dev/null`) // the first access automounts binfmt_misc
	begin := time.Now() // includes the monotonic clock, which date does not affect
	now := func() time.Time { return begin.Round(0).Add(time.Since(begin)) }
	serveTime(t, "/run/netns/other", otherAddress, now)
	return func() time.Duration { return time.Now().Round(0).Sub(now()) }
}

// ownOperator returns an operator on this computer, with a cluster file whose only host is this computer.
func ownOperator(t *testing.T) operator {
	t.Helper()
	o := operator{fixture: fixture{ran: &commandLog{}}, program: kubewright,
		workstation: workstation{home: t.TempDir(), dir: t.TempDir()}}
	shell(t, `set -e
systemctl start ssh
mkdir -p -m 700 /root/.ssh `+o.home+`/.ssh
ssh-keygen -q -t ed25519 -N '' -f `+o.home+`/.ssh/id_ed25519
cat `+o.home+`/.ssh/id_ed25519.pub >>/root/.ssh/authorized_keys
echo "`+ownAddress+` $(cut -d ' ' -f 1-2 /etc/ssh/ssh_host_ed25519_key.pub)" >`+o.home+`/.ssh/known_hosts`)
	o.write(t, filepath.Join(o.dir, "cluster.yaml"), ownClusterFile(o)+`hostPreparation: {timeZone: Europe/Berlin}
timeSync: {servers: [`+otherAddress+`]}
`)
	return o
}

// ownClusterFile returns the required fields of a cluster file whose only host is this computer.
func ownClusterFile(o operator) string {
	return `apiVersion: kubewright.dev/v1alpha1
kind: Cluster
name: own
ssh: {user: root, key: ` + o.home + `/.ssh/id_ed25519}
hosts:
- {name: ` + ownName + `, address: ` + ownAddress + `, roles: [control-plane]}
`
}

// oddParameters lists pre-existing sysctl settings, current and at boot, that all differ from what Kubewright wants.
var oddParameters = []string{
	"net.ipv4.ip_forward=0", "net.core.somaxconn=1024", "net.ipv4.tcp_keepalive_time=1234",
	"net.ipv4.neigh.default.gc_thresh1=64",
	"vm.overcommit_memory=0", "fs.inotify.max_user_instances=200", "net.core.bpf_jit_harden=0",
}

func oddNames() []string {
	var names []string
	for _, p := range oddParameters {
		name, _, _ := strings.Cut(p, "=")
		names = append(names, name)
	}
	return names
}

// setUpUsedHost makes this computer resemble a used server: three swap files that are configured in different ways, a
// swap device with a unit for each of its names, a firewall with user rules, and a time daemon.
func setUpUsedHost(t *testing.T) {
	t.Helper()
	shell(t, `set -e
for n in 1 2 3; do
	fallocate -l ${n}6M /swap$n && chmod 600 /swap$n && mkswap -q /swap$n
done
echo '/swap1 none swap sw,pri=5 0 0' >>/etc/fstab
fallocate -l 16M /swapdisk
device=$(losetup --find --show /swapdisk)
mkswap -q -L spare "$device"
udevadm trigger --settle "$device"
uuid=$(blkid -s UUID -o value "$device")
echo "UUID=$uuid none swap sw,pri=3 0 0" >>/etc/fstab
printf '[Swap]\nWhat=/swap2\n[Install]\nWantedBy=swap.target\n' >/usr/lib/systemd/system/swap2.swap
printf '[Swap]\nWhat=/swap3\n[Install]\nWantedBy=swap.target\n' >/etc/systemd/system/swap3.swap
systemctl daemon-reload
systemctl enable -q swap2.swap swap3.swap
systemctl start swap1.swap && systemctl start swap2.swap && systemctl start swap3.swap # one after the other, since that decides on their order
systemctl start "$(systemd-escape --path --suffix=swap "/dev/disk/by-uuid/$uuid")"
[ $(wc -l </proc/swaps) = 5 ]
systemctl is-active -q 'dev-disk-by\x2dlabel-spare.swap'
systemctl enable -q --now systemd-timesyncd
printf '%s\n' `+strings.Join(oddParameters, " ")+` >>/etc/sysctl.conf
ln -sf ../sysctl.conf /etc/sysctl.d/99-sysctl.conf
systemctl restart systemd-sysctl
ufw allow 22/tcp
ufw allow proto tcp from 198.18.0.0/15 to any port 9100 comment 'metrics for us'
ufw allow 10250/tcp
ufw --force enable`)

	for port, want := range map[string]bool{"22": true, "9100": true, "10250": true, "6443": false} {
		if got := firewallAllows(t, port); got != want {
			t.Fatalf("port %s is open: %t", port, got)
		}
	}
}

// ownSnapshot is a script that prints this computer's state, including the kernel state that local machines lack. It
// omits the modules that iptables and nft load for rules, which stay loaded. Most of /usr is only listed, because
// reading it is slow under emulation.
var ownSnapshot = strings.Replace(snapshotScript, " /usr ", " /usr/local /usr/lib/systemd/system ", 1) + `
lsmod | awk 'NR > 1 && $1 !~ /^(xt|nft)_/ {print "module", $1}'
systemctl show --property=Id,ActiveState,UnitFileState swap1.swap swap2.swap swap3.swap systemd-timesyncd ufw | paste -s -d ' ' | sed 's/^/state /'
ufw status verbose | sed 's/^/ufw /'
cat /etc/passwd /etc/group | sed 's/^/account /'
apt-mark showmanual | sed 's/^/wanted /'
`

// firewallRules returns the ufw rules in order.
func firewallRules(t *testing.T) string {
	t.Helper()
	return shell(t, "ufw show added")
}

// firewallAllows reports whether packets from the peer reach a port of this computer. Nothing has to listen there,
// because a refused connection also shows that the packets arrived.
func firewallAllows(t *testing.T, port string) bool {
	t.Helper()
	r := run(t, "timeout", "2", "ip", "netns", "exec", "other", "bash", "-c", ": <>/dev/tcp/"+ownGateway+"/"+port)
	switch {
	case r.code == 0 || strings.Contains(r.stderr, "Connection refused"):
		return true
	case r.code == 124: // the exit code of timeout(1)
		return false
	}
	t.Fatalf("connecting to port %s: exit code %d, %s", port, r.code, r.stderr)
	return false
}

func checkSwapIsOff(t *testing.T, when string) {
	t.Helper()
	expect(t, when, "",
		"tail -n +2 /proc/swaps; systemctl list-units --plain --no-legend --state=active '*.swap'; "+
			"grep '^[^#].* swap ' /etc/fstab || true")
	expect(t, when, "masked disabled", "systemctl show --value --property=UnitFileState swap2.swap swap3.swap")
}

// checkKernelSettings compares the running kernel with the boot-time configuration files.
func checkKernelSettings(t *testing.T, when string) {
	t.Helper()
	modules := shell(t,
		"lsmod | awk 'NR > 1 {print $1}'; grep -v '^#' /etc/modules-load.d/kubewright.conf | sed 's/^/wanted /'")
	loaded := map[string]bool{}
	wanted := 0
	for line := range strings.Lines(modules) {
		name, ok := strings.CutPrefix(strings.TrimSpace(line), "wanted ")
		switch {
		case !ok:
			loaded[name] = true
		case name != "":
			wanted++
			if !loaded[name] {
				t.Errorf("%s: module %s is not loaded", when, name)
			}
		}
	}

	text := shell(t, "grep = /etc/sysctl.d/zz-kubewright.conf | grep -v '^#'")
	set := 0
	for line := range strings.Lines(text) {
		name, want, _ := strings.Cut(strings.TrimPrefix(strings.TrimSpace(line), "-"), " = ")
		b, err := os.ReadFile("/proc/sys/" + strings.ReplaceAll(name, ".", "/"))
		if got := strings.TrimSpace(string(b)); err != nil || got != want {
			t.Errorf("%s: %s is %q, want %q (%v)", when, name, got, want, err)
		}
		set++
	}

	if wanted < 5 || set < 20 {
		t.Errorf("%s: only %d modules and %d parameters are configured for boot", when, wanted, set)
	}
}

// checkFirewallPorts probes ports and checks that the user's original rules are unchanged.
func checkFirewallPorts(t *testing.T, when, before string) {
	t.Helper()
	ports := map[string]bool{"22": true, "9100": true, "6443": true, "2380": true, "10250": true, "30000": true,
		"32767": true, "5000": false, "32768": false}
	for port, want := range ports {
		if got := firewallAllows(t, port); got != want {
			t.Errorf("%s: port %s is open: %t", when, port, got)
		}
	}

	var others []string
	for line := range strings.Lines(firewallRules(t)) {
		line = strings.TrimSpace(line)
		if !strings.HasSuffix(line, " comment 'kubewright'") {
			others = append(others, line)
		}
	}

	if got := strings.Join(others, "\n"); got != before {
		t.Errorf("%s: the user's rules are\n%s\nwant\n%s", when, got, before)
	}
}

func checkClockSynced(t *testing.T, offset func() time.Duration) {
	t.Helper()
	if off := offset(); off.Abs() > time.Second {
		t.Errorf("the clock is off by %s", off)
	} else {
		testlog.Printf(t, "the clock was off by 10 s, and is now off by %s", off)
	}

	expect(t, "time daemons", "active enabled inactive",
		"systemctl is-active kubewright-chrony; systemctl is-enabled kubewright-chrony; "+
			"systemctl is-active systemd-timesyncd || true")
	expect(t, "the kernel's synchronized flag", "yes",
		"timedatectl show --value --property=NTPSynchronized")
	expect(t, "the time zone", "/usr/share/zoneinfo/Europe/Berlin Europe/Berlin",
		"readlink /etc/localtime; cat /etc/timezone")
	if got := shell(t, chronyc+" -n tracking"); !strings.Contains(got, otherAddress) {
		t.Errorf("chronyc printed:\n%s", got)
	}
}

// checkUlimits checks the resource limits of a new login session and of a newly started service.
func checkUlimits(t *testing.T, o operator) {
	t.Helper()
	ssh := "ssh -F none -o BatchMode=yes -o UserKnownHostsFile=" + o.home + "/.ssh/known_hosts -i " + o.home +
		"/.ssh/id_ed25519 root@" + ownAddress
	expect(t, "limits of a session", "1048576 1024 655350 unlimited",
		ssh+" 'ulimit -Hn; ulimit -Sn; ulimit -u; ulimit -l'")
	shell(t, "systemctl daemon-reload")
	// The soft limit must stay at 1,024, because a higher one breaks programs that use select(2).
	expect(t, "limits of a service", "1048576 1024",
		"systemd-run --quiet --pipe --wait bash -c 'ulimit -Hn; ulimit -Sn'")
}

// checkContainerConfinement starts a Pod through the CRI, as the kubelet would. Its container must run in a systemd
// cgroup, with the default AppArmor profile.
func checkContainerConfinement(t *testing.T, o operator) {
	t.Helper()
	expect(t, "containerd", "active enabled", "systemctl is-active containerd; systemctl is-enabled containerd")
	list := shell(t, "ctr -n k8s.io images ls")
	var all []bundle.Bundle
	if err := json.Unmarshal([]byte(must(t, kubewright, "bundle", "list", "-o", "json")), &all); err != nil ||
		len(all) == 0 {
		t.Fatalf("bundles: %d, %v", len(all), err)
	}

	pause := ""
	for _, p := range showJSON(t, all[0].Kubernetes).Parts { // the newest bundle, which apply uses
		if p.Kind != bundle.Image || p.Test || strings.Contains(p.Name, "metrics-server") ||
			strings.Contains(p.Name, "/"+bundle.HostImagePrefix) {
			continue
		}
		if strings.Contains(p.Name, "/pause:") {
			pause = p.Name
		}
		if !regexp.MustCompile(`(?m)^` + regexp.QuoteMeta(p.Name) + ` .*io\.cri-containerd\.pinned=pinned`).MatchString(
			list) {
			t.Errorf("%s is missing or not pinned:\n%s", p.Name, list)
		}
	}

	dir := t.TempDir()
	write := func(name string, v any) string {
		t.Helper()
		content, err := json.Marshal(v)
		if err != nil {
			t.Fatal(err)
		}
		o.write(t, filepath.Join(dir, name), string(content))
		return filepath.Join(dir, name)
	}

	type object = map[string]any
	network := object{"namespace_options": object{"network": 2}} // host network
	pod := write("pod.json", object{
		"metadata": object{"name": "p", "namespace": "default", "uid": "1", "attempt": 0},
		"linux":    object{"cgroup_parent": "test.slice", "security_context": network},
	})

	container := write("container.json", object{
		"metadata": object{"name": "c", "attempt": 0}, "image": object{"image": pause},
		"linux": object{"resources": object{"memory_limit_in_bytes": 64 << 20}, "security_context": network},
	})

	sandbox := shell(t, "crictl runp "+pod)
	id := shell(t, fmt.Sprintf("crictl create --no-pull %s %s %s", sandbox, container, pod))
	shell(t, "crictl start "+id)
	pid := shell(t, "crictl inspect --output go-template --template '{{.info.pid}}' "+id)
	expect(t, "AppArmor", "cri-containerd.apparmor.d (enforce)", "cat /proc/"+pid+"/attr/current")
	groups := strings.Split(shell(t, "cat /proc/"+pid+"/cgroup"), "\n")
	if !slices.ContainsFunc(groups, func(g string) bool {
		return (strings.HasPrefix(g, "0::") || strings.Contains(g, ":memory:")) &&
			strings.HasSuffix(g, ":/test.slice/cri-containerd-"+id+".scope")
	}) {
		t.Errorf("the container is in cgroups %q", groups)
	}

	// Query the memory limit from systemd, under its cgroup v2 and v1 property names.
	if got := shell(t, "systemctl show --value --property=MemoryMax,MemoryLimit cri-containerd-"+id+
		".scope"); !strings.Contains(got, fmt.Sprint(64<<20)) {
		t.Errorf("the container's memory limit is %q", got)
	}
	shell(t, "crictl rmp --force "+sandbox+" && systemctl stop test.slice")
}

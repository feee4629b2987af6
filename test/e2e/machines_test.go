package e2e

import (
	"context"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/machines"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// TestMachines exercises every operation on local machines. Each subtest uses the machines as the previous one left
// them.
func TestMachines(t *testing.T) {
	before := traces(t)
	outside := hostSysctls(t)
	f := newFixture(t, "life")

	start := time.Now()
	f.machines(t, "up", "--count", strconv.Itoa(fleetSize()), "--memory", "1G")
	testlog.Printf(t, "%d machines reachable after %s", fleetSize(), time.Since(start).Round(10*time.Millisecond))
	if t.Failed() {
		return
	}
	for _, part := range []struct {
		name string
		test func(*testing.T, fixture)
	}{
		{"list", testList},
		{"fresh servers", testFresh},
		{"limits", testLimits},
		{"the kernel outside is out of reach", testKernelOutside},
		{"cut and heal", testCut},
		{"limit", testLimit},
		{"power", testPower},
		{"kill is silent", testKillIsSilent},
		{"interrupted kill", testInterruptedKill},
		{"up again", testUpAgain},
		{"reset", testReset},
		{"down of one machine", testDownOne},
	} {
		if !t.Run(part.name, func(t *testing.T) { part.test(t, f) }) {
			return // later subtests depend on this one
		}
	}
	start = time.Now()
	f.machines(t, "down", "--all")
	testlog.Printf(t, "down after %s", time.Since(start).Round(10*time.Millisecond))
	noTraces(t, before)
	if after := hostSysctls(t); after != outside {
		t.Errorf("the container host's sysctls changed.\nbefore:\n%s\nafter:\n%s", outside, after)
	}
	if out := f.machines(t, "list"); !strings.Contains(out, "No machines") {
		t.Errorf("machines list after down --all = %q; want \"No machines\"", out)
	}
	f.machines(t, "down", "--all") // a second down must succeed too
}

// fleetSize returns the number of machines in TestMachines: five, or three with -short.
func fleetSize() int {
	if testing.Short() {
		return 3
	}
	return 5
}

// fleetNames returns the names of the machines in TestMachines.
func fleetNames() (all []string) {
	for i := range fleetSize() {
		all = append(all, fmt.Sprintf("m%d", i+1))
	}
	return all
}

// hostSysctls returns sysctls of the shared kernel that machines must not change.
func hostSysctls(t *testing.T) string {
	t.Helper()
	var b strings.Builder
	for _, name := range []string{
		"vm/swappiness", "vm/overcommit_memory", "vm/panic_on_oom", "kernel/panic", "kernel/panic_on_oops",
		"kernel/core_pattern",
		"kernel/hostname", "kernel/shmmax", "net/ipv4/ip_forward", "fs/file-max",
	} {
		value, err := os.ReadFile("/proc/sys/" + name)
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(&b, "%s = %s", name, value)
	}
	return b.String()
}

func testList(t *testing.T, f fixture) {
	var list struct {
		Set      string
		Machines []machines.Status
	}
	if err := json.Unmarshal([]byte(f.machines(t, "list", "--output", "json")), &list); err != nil {
		t.Fatal(err)
	}
	if len(list.Machines) != fleetSize() || list.Set != f.Name() {
		t.Fatalf("machines list = %+v; want %d machines in the set %s", list, fleetSize(), f.Name())
	}

	for i, m := range list.Machines {
		if m.Name != fmt.Sprintf("m%d", i+1) || m.State != machines.Running || m.Memory != 1<<30 || m.CPUs != 2 ||
			m.DiskUsed == 0 {
			t.Errorf("machines list has %+v; want m%d, running, with 1 GiB, 2 CPUs and some disk in use", m, i+1)
		}
	}

	if table := f.machines(t, "list"); strings.Count(table, "running") != fleetSize() ||
		!strings.HasPrefix(table, "NAME") {
		t.Errorf("machines list prints\n%s\nwant a header and %d running machines", table, fleetSize())
	}
}

func testFresh(t *testing.T, f fixture) {
	seen := map[string]string{}
	for _, m := range fleetNames() {
		f.on(t, m, "systemctl is-system-running --wait")
		for what, value := range map[string]string{
			"machine ID":       f.on(t, m, "cat /etc/machine-id"),
			"host key":         f.on(t, m, "ssh-keygen -lf /etc/ssh/ssh_host_ed25519_key | cut -d' ' -f2"),
			"hardware address": f.on(t, m, "cat /sys/class/net/eth0/address"),
			"boot ID":          f.on(t, m, "cat /proc/sys/kernel/random/boot_id"),
		} {
			if other, ok := seen[what+value]; ok || value == "" {
				t.Errorf("%s has the same %s as %q: %q", m, what, other, value)
			}
			seen[what+value] = m
		}

		if name := f.on(t, m, "hostname; cat /etc/hostname"); name != m+"\n"+m {
			t.Errorf("%s has hostname %q", m, name)
		}
	}

	for _, c := range []struct{ what, command, want string }{
		{"init process", "cat /proc/1/comm", "systemd"},
		{"failed units", "systemctl --failed --no-legend", ""},
		{"time zone", "timedatectl show --property=Timezone --value", "Etc/UTC"},
		{"swap in fstab", "grep -c '[[:space:]]swap[[:space:]]' /etc/fstab", "1"},
		{"swap in use", "tail -n +2 /proc/swaps", ""},
		{"forwarding", "sysctl -n net.ipv4.ip_forward", "0"},
		{"default settings", "sysctl -n vm.overcommit_memory kernel.panic vm.max_map_count", "0\n0\n65530"},
		{"links", "ls /sys/class/net", "eth0\nlo"},
		{"firewall", "nft list ruleset", ""},
		{"cluster files",
			"ls -d /etc/kubernetes /etc/containerd /etc/cni /opt/cni /var/lib/kube* /var/lib/etcd " +
				"/var/lib/containerd 2>/dev/null || true", ""},
		{"cluster binaries", "command -v kubelet containerd runc etcd crictl docker iptables conntrack || true",
			""},
		{"boot program", "ls -A /run | grep -F .machine || true", ""},
		{"packages", "apt-get update -o Acquire::Retries=0 2>&1 | grep -c 'failure resolving' >/dev/null && echo none",
			"none"},
		{"/var/lib is on the disk", "findmnt --noheadings --output FSTYPE /var/lib", "ext4"},
	} {
		if got := f.on(t, "m1", c.command); got != c.want {
			t.Errorf("%s: %q, want %q", c.what, got, c.want)
		}
	}

	// Check the users through ssh(1).
	ssh := func(login, command string) output {
		return run(t, kubewright, "machines", "--set", f.Name(), "ssh", "--login", login, "m1", "--", command)
	}
	if o := ssh("admin", "sudo -n id -u"); strings.TrimSpace(o.stdout) != "0" {
		t.Errorf("admin cannot use sudo without a password: %+v", o)
	}
	if o := ssh("ops", "sudo -n id -u"); o.code == 0 {
		t.Errorf("ops can use sudo without a password: %+v", o)
	}

	if o := ssh("ops", "echo ops | sudo -S -p '' id -u"); strings.TrimSpace(o.stdout) != "0" {
		t.Errorf("ops cannot use sudo with a password: %+v", o)
	}
	if o := ssh("root", "exit 7"); o.code != 7 {
		t.Errorf("the exit code of the command is lost: %+v", o)
	}
	if got := strings.TrimSpace(must(t, "ssh", "-F", f.SSHConfig(), "m2", "hostname")); got != "m2" {
		t.Errorf("ssh with the set's configuration reaches %q", got)
	}
}

func testLimits(t *testing.T, f fixture) {
	// A process that exceeds the machine's memory limit is OOM-killed.
	r := f.try(t, "m1", "head -c 2G /dev/zero | tail -n 1 >/dev/null")
	if r.ExitCode == 0 {
		t.Error("m1 allocated 2 GiB despite a limit of 1 GiB")
	}
	f.on(t, "m1", "systemctl is-active ssh")

	f.machines(t, "up", "--count", "1", "--cpus", "0.2", "--memory", "1G")
	busy := f.on(t, "m1", `bash -c "time -p timeout 2 sh -c 'while :; do :; done'" 2>&1 || true`)
	var real, user, system float64
	if _, err := fmt.Sscanf(busy, "real %f\nuser %f\nsys %f", &real, &user, &system); err != nil {
		t.Errorf("parsing the output of time, %q: %v", busy, err)
	}
	if share := (user + system) / real; share > 0.5 || share == 0 {
		t.Errorf("a busy loop in a machine with 0.2 CPUs used %.2f CPUs", share)
	}
	f.machines(t, "up", "--count", "1", "--cpus", "2")
	if table := f.machines(t, "list"); strings.Count(table, "1G ") != fleetSize() {
		t.Errorf("the memory limit changed although --memory was not given:\n%s", table)
	}
}

func testKernelOutside(t *testing.T, f fixture) {
	clockWas := time.Now().Round(0) // strip the monotonic reading, which would hide a clock change
	for _, c := range []struct{ what, command string }{
		{"set the clock", "date -s 2001-01-01"},
		{"set the clock through systemd", "timedatectl set-ntp false; timedatectl set-time 2001-01-01"},
		{"turn swap on", "fallocate -l 8M /var/lib/s && chmod 600 /var/lib/s && mkswap -q /var/lib/s && swapon /var/lib/s"},
		{"turn swap off", "swapoff -a"},
		{"set a sysctl through its own proc mount",
			"mkdir -p /p && mount -t proc proc /p && trap 'umount /p' EXIT && echo 1 >/p/sys/vm/swappiness"},
		{"set kernel.panic through its own proc mount",
			"mkdir -p /p && mount -t proc proc /p && trap 'umount /p' EXIT && echo 99 >/p/sys/kernel/panic"},
		{"write to /sys", "echo 1 >/sys/kernel/mm/ksm/run || touch /sys/kernel/x"},
		{"clear the kernel's log", "dmesg --clear"},
		{"read a disk of the container host",
			"for m in $(awk '$1 ~ /^[0-9]+$/ {print $1\":\"$2}' /proc/partitions); do mknod /d b ${m%:*} ${m#*:}; head " +
				"-c 1 /d >/dev/null 2>&1 && exit 0; rm /d; done; echo Operation not permitted >&2; exit 1"},
		{"create loop devices on the container host", "mknod /d c 10 237 && cat /d"},
	} {
		r := f.try(t, "m1", c.command)
		if r.ExitCode == 0 {
			t.Errorf("a machine can %s: %s%s", c.what, r.Stdout, r.Stderr)
		}
		// The command must be denied, not fail for another reason.
		said := strings.ToLower(r.Stderr)
		if !slices.ContainsFunc([]string{"not permitted", "permission denied", "not superuser", "access denied",
			"read-only"}, func(s string) bool { return strings.Contains(said, s) }) {
			t.Errorf("the attempt to %s failed for an unexpected reason: %s%s", c.what, r.Stdout, r.Stderr)
		}
	}

	// Without these capabilities, a machine cannot load modules, set the clock or access hardware. The numbers are from
	// linux/capability.h.
	bounding, err := strconv.ParseUint(f.on(t, "m1", "awk '/CapBnd/ {print $2}' /proc/1/status"), 16, 64)
	if err != nil {
		t.Fatal(err)
	}

	for name, bit := range map[string]int{"CAP_SYS_MODULE": 16, "CAP_SYS_RAWIO": 17, "CAP_SYS_TIME": 25,
		"CAP_WAKE_ALARM": 35, "CAP_BLOCK_SUSPEND": 36} {
		if bounding&(1<<bit) != 0 {
			t.Errorf("a machine has %s", name)
		}
	}

	testForeignCalls(t, f)
	if moved := time.Now().Round(0).Sub(clockWas); moved < 0 || moved > time.Hour {
		t.Fatalf("the container host's clock moved by %s", moved)
	}

	// A machine's sysctl changes, made directly or from its files, take effect on that machine and nowhere else.
	f.on(t, "m1",
		"sysctl -q -w vm.swappiness=1 kernel.panic=99 vm.overcommit_memory=1 net.ipv4.ip_forward=1 "+
			"kernel.shmmax=4194304")
	f.on(t, "m1", "echo 'vm.max_map_count = 70000' >/etc/sysctl.d/test.conf; systemctl restart systemd-sysctl")
	if got := f.on(t, "m1",
		"sysctl -n vm.swappiness kernel.panic vm.overcommit_memory net.ipv4.ip_forward kernel.shmmax vm.max_map_count"); got != "1\n99\n1\n1\n4194304\n70000" {
		t.Errorf("sysctls of the changed machine: %q", got)
	}
	if got := f.on(t, "m2",
		"sysctl -n vm.swappiness kernel.panic vm.overcommit_memory net.ipv4.ip_forward vm.max_map_count"); got != "60\n0\n0\n0\n65530" {
		t.Errorf("sysctls of another machine: %q", got)
	}

	// Each machine has its own firewall.
	f.on(t, "m1",
		"nft add table inet test && nft add chain inet test input '{ type filter hook input priority 0; }' && nft "+
			"add rule inet test input tcp dport 9 drop")
	if rules := must(t, "nft", "list", "ruleset"); strings.Contains(rules, "dport 9") {
		t.Error("a machine's firewall rule applies on the container host")
	}
	if got := f.on(t, "m2", "nft list ruleset"); got != "" {
		t.Errorf("a machine's firewall rule applies on another machine: %s", got)
	}
}

// testForeignCalls calls swapoff(2) through the 32-bit ABI, in which it has a different number.
func testForeignCalls(t *testing.T, f fixture) {
	if runtime.GOARCH != "amd64" {
		return // the test program is for i386
	}

	// A minimal ELF file with one segment. It calls swapoff(path) and exits with the negated result.
	code := []byte{
		0xb8, 115, 0, 0, 0, // mov eax, 115
		0xbb, 0x90, 0x80, 0x04, 0x08, // mov ebx, path
		0xcd, 0x80, // int 0x80
		0xf7, 0xd8, // neg eax
		0x89, 0xc3, // mov ebx, eax
		0xb8, 1, 0, 0, 0, // mov eax, 1 (exit)
		0xcd, 0x80, // int 0x80
	}

	const base, entry, path = 0x08048000, 0x54, 0x90
	image := make([]byte, 0xa0)
	le := binary.LittleEndian
	copy(image, "\x7fELF\x01\x01\x01")
	le.PutUint16(image[16:], 2) // executable
	le.PutUint16(image[18:], 3) // i386
	le.PutUint32(image[20:], 1)
	le.PutUint32(image[24:], base+entry)
	le.PutUint32(image[28:], 52) // offset of the program headers
	le.PutUint16(image[40:], 52)
	le.PutUint16(image[42:], 32)
	le.PutUint16(image[44:], 1)

	le.PutUint32(image[52:], 1) // load
	le.PutUint32(image[60:], base)
	le.PutUint32(image[64:], base)
	le.PutUint32(image[68:], uint32(len(image)))
	le.PutUint32(image[72:], uint32(len(image)))
	le.PutUint32(image[76:], 5) // read and execute
	le.PutUint32(image[80:], 0x1000)
	copy(image[entry:], code)
	copy(image[path:], "/none\x00")
	f.on(t, "m1", fmt.Sprintf("echo %s | base64 -d >/root/foreign && chmod +x /root/foreign",
		base64.StdEncoding.EncodeToString(image)))

	r := f.try(t, "m1", "/root/foreign")
	// With every call denied, the program cannot even exit and is killed by a signal. A kernel without 32-bit support
	// does not start it.
	if r.ExitCode == 2 {
		t.Error("the kernel executed a 32-bit swapoff(2) call")
	}
	if r.ExitCode != 139 && r.ExitCode != 126 && r.ExitCode != 1 {
		t.Errorf("the 32-bit program exited with code %d: %s", r.ExitCode, r.Stderr)
	}
}

// reaches reports whether a machine can ping an address.
func (f fixture) reaches(t *testing.T, machine, address string) bool {
	t.Helper()
	return f.try(t, machine, "ping -c 1 -W 1 "+address).ExitCode == 0
}

func (f fixture) address(t testing.TB, machine string) string {
	t.Helper()
	list, err := f.List()
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range list {
		if m.Name == machine {
			return m.Address.String()
		}
	}
	t.Fatalf("no machine %s", machine)
	return ""
}

func (f fixture) answers(machine string) error {
	// Use a new connection, because an existing one may take long to notice a cut. The timeout is generous because an
	// emulated computer needs a second for what normally takes 30 ms.
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	set, err := machines.Open(machines.Config{Name: f.Name()})
	if err != nil {
		return err
	}
	defer set.Close()
	_, err = set.Run(ctx, machine, "true")
	return err
}

func testCut(t *testing.T, f fixture) {
	m2 := f.address(t, "m2")
	m3 := f.address(t, "m3")
	expect := func(when, from, to string, want bool) {
		t.Helper()
		if got := f.reaches(t, from, to); got != want {
			t.Errorf("%s: %s reaches %s: %v, want %v", when, from, to, got, want)
		}
	}
	expect("whole", "m1", m2, true)

	f.machines(t, "cut", "m1", "m2")
	expect("m1 and m2 cut", "m1", m2, false)
	expect("m1 and m2 cut", "m2", f.address(t, "m1"), false)
	expect("m1 and m2 cut", "m1", m3, true)
	expect("m1 and m2 cut", "m3", m2, true)
	if table := f.machines(t, "list"); !strings.Contains(table, "cut from m2") {
		t.Errorf("machines list after cut m1 m2 prints\n%s\nwant \"cut from m2\"", table)
	}

	f.machines(t, "cut", "m3")
	expect("m3 cut off", "m1", m3, false)
	if f.answers("m3") == nil {
		t.Error("m3 is cut off but still reachable from the container host")
	}
	if carrier := f.on(t, "m1", "cat /sys/class/net/eth0/carrier"); carrier != "1" {
		t.Error("a cut machine lost its carrier")
	}

	// A cut is implemented on the bridge, so it survives a restart of the machine.
	f.machines(t, "restart", "m2")
	expect("m2 restarted", "m1", m2, false)

	f.machines(t, "heal", "m1", "m2")
	expect("m1 and m2 healed", "m1", m2, true)
	expect("m1 and m2 healed", "m1", m3, false)
	f.machines(t, "heal", "m3")
	expect("m3 healed", "m1", m3, true)
	// Under emulation, m2 may still be booting and using all CPU time for longer than one attempt.
	healed := time.Now()
	err := f.answers("m3")
	for err != nil && time.Since(healed) < 30*time.Second {
		err = f.answers("m3")
	}
	if err != nil {
		t.Errorf("%s after m3 healed: %v", time.Since(healed).Round(time.Second), err)
	}
}

func testLimit(t *testing.T, f fixture) {
	const bytes = 1_500_000
	serve := func(m string) {
		t.Helper()
		f.on(t, m,
			fmt.Sprintf(
				"systemd-run --quiet --unit=source systemd-socket-activate --accept --inetd --listen=9000 head -c %d "+
					"/dev/zero", bytes))
	}

	serve("m1")
	serve("m2")
	measure := func(from, to string) float64 {
		t.Helper()
		start := time.Now()
		f.on(t, to,
			fmt.Sprintf(
				"for i in $(seq 100); do bash -c 'cat </dev/tcp/%s/9000 | wc -c' 2>/dev/null | grep -qx %d && exit; "+
					"sleep 0.1; done; exit 1", f.address(t, from), bytes))
		return bytes * 8 / time.Since(start).Seconds() / 1e6
	}

	free := measure("m1", "m2")
	f.machines(t, "limit", "m2", "8mbit")
	in := measure("m1", "m2")
	out := measure("m2", "m1")
	f.machines(t, "restart", "m2")
	again := measure("m1", "m2") // m2 only receives, because its server did not survive the restart
	f.machines(t, "limit", "m2", "none")
	freed := measure("m1", "m2")
	testlog.Printf(t, "without a limit %.0f Mbit/s; at 8 Mbit/s %.1f in, %.1f out, %.1f after a restart; then %.0f",
		free, in, out,
		again, freed)

	// The kernel enforces the exact rate. The order of magnitude is enough to show that both directions are limited.
	for name, rate := range map[string]float64{"in": in, "out": out, "after a restart": again} {
		if rate > 12 {
			t.Errorf("%s: got %.1f Mbit/s on a link limited to 8", name, rate)
		}
	}

	if freed < 2*in {
		t.Errorf("the limit is still there: %.1f Mbit/s", freed)
	}
}

func testPower(t *testing.T, f fixture) {
	write := "echo %s >/root/%[1]s && echo %[1]s >/var/lib/%[1]s"
	read := func(m string) string {
		return f.on(t, m, "cat /root/in-time /var/lib/in-time")
	}
	f.on(t, "m2", fmt.Sprintf(write, "in-time"))
	boot := f.on(t, "m2", "cat /proc/sys/kernel/random/boot_id")
	// A shutdown runs ExecStop commands, but a power failure does not.
	f.on(t, "m2", `cat >/etc/systemd/system/words.service <<'EOF'
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/bin/true
ExecStop=/bin/sh -c 'echo bye >>/root/words'
[Install]
WantedBy=multi-user.target
EOF
systemctl --quiet enable --now words`)

	f.machines(t, "kill", "m2")
	if o := run(t, kubewright, "machines", "--set", f.Name(), "ssh", "m2", "--", "true"); o.code == 0 ||
		!strings.Contains(o.stderr, "machines start m2") {
		t.Errorf("ssh to the killed m2 = %+v; want a failure that suggests \"machines start m2\"", o)
	}
	f.machines(t, "start", "m2")
	if got := read("m2"); got != "in-time\nin-time" {
		t.Errorf("after a power failure, the disk contains %q", got)
	}
	if again := f.on(t, "m2", "cat /proc/sys/kernel/random/boot_id"); again == boot {
		t.Error("the machine did not reboot")
	}

	f.machines(t, "stop", "m2")
	if table := f.machines(t, "list"); !strings.Contains(table, "stopped") {
		t.Errorf("machines list after stop m2 prints\n%s\nwant a stopped machine", table)
	}
	f.machines(t, "start", "m2")
	if got := f.on(t, "m2", "cat /root/words"); got != "bye" {
		t.Errorf("after shutting down: %q", got)
	}
	f.machines(t, "restart", "m2")
	if got := f.on(t, "m2", "cat /root/words"); got != "bye\nbye" {
		t.Errorf("after a restart: %q", got)
	}

	// Reboot and power off from inside, as a server's administrator would.
	boot = f.on(t, "m2", "cat /proc/sys/kernel/random/boot_id")
	f.on(t, "m2",
		"mkdir -p $(ls -d /sys/fs/cgroup/memory /sys/fs/cgroup/unified /sys/fs/cgroup | head -1)/left-over; "+
			"systemd-run --quiet --timer-property=AccuracySec=10ms --on-active=100ms systemctl reboot")
	wait(t, "m2 to boot again", func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
		defer cancel()
		r, err := f.Run(ctx, "m2", "cat /proc/sys/kernel/random/boot_id")
		if err == nil && strings.TrimSpace(r.Stdout) == boot {
			err = errors.New("the boot ID is unchanged")
		}
		return err
	})
	if got := f.on(t, "m2", "find /sys/fs/cgroup -name left-over"); got != "" {
		t.Errorf("a cgroup of the previous boot remains: %s", got)
	}
	f.on(t, "m2", "systemd-run --quiet --timer-property=AccuracySec=10ms --on-active=100ms systemctl poweroff")
	wait(t, "m2 to be off", func(context.Context) error {
		list, err := f.List()
		if err != nil {
			return machines.Fatal(err)
		}
		if list[1].State != machines.Stopped {
			return fmt.Errorf("its state is %s", list[1].State)
		}
		return nil
	})
	f.machines(t, "start", "m2")
	if got := f.on(t, "m2", "cat /root/words"); got != "bye\nbye\nbye\nbye" {
		t.Errorf("after a reboot and a poweroff from inside: %q", got)
	}

	// Cut the power of all machines at once.
	f.machines(t, "kill", "--all")
	f.machines(t, "start", "--all")
	for _, m := range fleetNames() {
		f.on(t, m, "systemctl is-system-running --wait")
	}
}

func testUpAgain(t *testing.T, f fixture) {
	boots := func() (all []string) {
		for _, m := range fleetNames() {
			all = append(all, f.on(t, m, "cat /proc/sys/kernel/random/boot_id"))
		}
		return all
	}
	before := boots()
	f.machines(t, "up", "--count", strconv.Itoa(fleetSize()), "--memory", "1G")
	if after := boots(); !slices.Equal(before, after) {
		t.Error("up restarted running machines")
	}
}

func testReset(t *testing.T, f fixture) {
	for _, m := range fleetNames() {
		f.on(t, m, "touch /root/mine /var/lib/mine; useradd mine; hostname mine; sysctl -q -w vm.swappiness=7")
	}

	id := f.on(t, "m1", "cat /etc/machine-id")
	f.machines(t, "cut", "m1", "m2")
	f.machines(t, "limit", "m1", "1mbit")
	start := time.Now()
	f.machines(t, "reset", "m1")
	one := time.Since(start)
	start = time.Now()
	f.machines(t, "reset", "--all")
	testlog.Printf(t, "reset took %s for one machine, and for %d machines %s", one.Round(10*time.Millisecond),
		fleetSize(),
		time.Since(start).Round(10*time.Millisecond))

	for _, m := range fleetNames() {
		if got := f.on(t, m,
			"ls /root /var/lib | grep mine; id mine 2>/dev/null; hostname; sysctl -n vm.swappiness"); got != m+"\n60" {
			t.Errorf("%s is not fresh: %q", m, got)
		}
	}

	if again := f.on(t, "m1", "cat /etc/machine-id"); again == id {
		t.Error("a reset machine kept its machine ID")
	}
	if table := f.machines(t, "list"); strings.Contains(table, "cut") || strings.Contains(table, "mbit") {
		t.Errorf("machines list after a reset prints\n%s\nwant no cut or bandwidth limit", table)
	}
	testFresh(t, f)
}

func testDownOne(t *testing.T, f fixture) {
	address := f.address(t, "m2")
	f.machines(t, "cut", "m2", "m3")
	f.machines(t, "down", "m2")
	if table := f.machines(t, "list"); strings.Contains(table, "m2") ||
		strings.Count(table, "running") != fleetSize()-1 {
		t.Errorf("machines list after down m2 prints\n%s\nwant %d running machines and no m2", table, fleetSize()-1)
	}

	f.machines(t, "up", "--count", "2", "--memory", "1G")
	if got := f.address(t, "m2"); got != address {
		t.Errorf("the free address %s was not used again: %s", address, got)
	}
	if !f.reaches(t, "m3", address) {
		t.Error("a new machine inherited the cut of a removed one")
	}
}

// TestDiskIsFull fills a machine's disk, which must not affect anything else.
func TestDiskIsFull(t *testing.T) {
	f := newFixture(t, "full")
	f.machines(t, "up", "--count", "1", "--disk", "1G", "--memory", "1G")
	for _, file := range []string{"/big", "/var/lib/big"} {
		if r := f.try(t, "m1", "dd if=/dev/zero bs=1M of="+file); r.ExitCode == 0 ||
			!strings.Contains(r.Stderr, "No space left") {
			t.Fatalf("filling %s = %+v; want \"No space left\"", file, r)
		}
	}

	if used := f.machines(t, "list"); !strings.Contains(used, "of 1G") {
		t.Errorf("machines list prints\n%s\nwant the disk usage \"of 1G\"", used)
	}
	f.machines(t, "restart", "m1")
	f.on(t, "m1", "rm /big /var/lib/big && systemctl is-system-running --wait")
}

// TestTwoSets checks that two sets on one computer are independent.
func TestTwoSets(t *testing.T) {
	for _, family := range []string{"ipv4", "ipv6"} {
		t.Run(family, func(t *testing.T) { testTwoSets(t, family) })
	}
}

func testTwoSets(t *testing.T, family string) {
	before := traces(t)
	a := newFixture(t, "a")
	b := newFixture(t, "b")
	done := make(chan output, 2)
	for _, f := range []fixture{a, b} {
		go func() {
			done <- run(t, kubewright, "machines", "--set", f.Name(), "up", "--count", "2", "--memory", "1G",
				"--ip-family", family)
		}()
	}

	for range 2 {
		if o := <-done; o.code != 0 {
			t.Fatalf("one of two concurrent runs of machines up = %+v; want exit code 0", o)
		}
	}

	if a.address(t, "m1") == b.address(t, "m1") {
		t.Error("two sets have the same addresses")
	}
	a.on(t, "m1", "touch /root/of-a")
	b.on(t, "m1", "test ! -e /root/of-a")
	if a.reaches(t, "m1", b.address(t, "m1")) {
		t.Error("machines of different sets reach each other")
	}

	a.machines(t, "down", "--all")
	b.on(t, "m2", "true")
	if !b.reaches(t, "m1", b.address(t, "m2")) {
		t.Error("taking one set down disrupted the other")
	}
	b.machines(t, "down", "--all")
	noTraces(t, before)
}

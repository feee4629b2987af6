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
)

// TestMachines goes through everything that can be done with local machines; each part uses the machines as the one
// before left them.
func TestMachines(t *testing.T) {
	before := traces(t)
	outside := kernelOutside(t)
	f := newFixture(t, "life")

	start := time.Now()
	f.machines(t, "up", "--count", strconv.Itoa(fleet()), "--memory", "1G")
	t.Logf("%d machines answer after %s", fleet(), time.Since(start).Round(10*time.Millisecond))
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
		{"up again", testUpAgain},
		{"reset", testReset},
		{"down of one", testDownOne},
	} {
		if !t.Run(part.name, func(t *testing.T) { part.test(t, f) }) {
			return // the others build on it
		}
	}
	start = time.Now()
	f.machines(t, "down", "--all")
	t.Logf("down after %s", time.Since(start).Round(10*time.Millisecond))
	noTraces(t, before)
	if after := kernelOutside(t); after != outside {
		t.Errorf("the kernel outside was changed.\nbefore:\n%s\nafter:\n%s", outside, after)
	}
	if out := f.machines(t, "list"); !strings.Contains(out, "No machines") {
		t.Error(out)
	}
	f.machines(t, "down", "--all") // again
}

// fleet is how many machines TestMachines goes on with: five, or as few as do in a short run.
func fleet() int {
	if testing.Short() {
		return 3
	}
	return 5
}

// names are those of all machines of TestMachines.
func names() (all []string) {
	for i := range fleet() {
		all = append(all, fmt.Sprintf("m%d", i+1))
	}
	return all
}

// kernelOutside is what machines must not change of the kernel that they share.
func kernelOutside(t *testing.T) string {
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
	if len(list.Machines) != fleet() || list.Set != f.Name() {
		t.Fatalf("%+v", list)
	}
	for i, m := range list.Machines {
		if m.Name != fmt.Sprintf("m%d", i+1) || m.State != machines.Running || m.Memory != 1<<30 || m.CPUs != 2 ||
			m.DiskUsed == 0 {
			t.Errorf("%+v", m)
		}
	}
	if table := f.machines(t, "list"); strings.Count(table, "running") != fleet() || !strings.HasPrefix(table, "NAME") {
		t.Error(table)
	}
}

func testFresh(t *testing.T, f fixture) {
	seen := map[string]string{}
	for _, m := range names() {
		f.on(t, m, "systemctl is-system-running --wait")
		for what, value := range map[string]string{
			"machine ID":       f.on(t, m, "cat /etc/machine-id"),
			"host key":         f.on(t, m, "ssh-keygen -lf /etc/ssh/ssh_host_ed25519_key | cut -d' ' -f2"),
			"hardware address": f.on(t, m, "cat /sys/class/net/eth0/address"),
			"boot ID":          f.on(t, m, "cat /proc/sys/kernel/random/boot_id"),
		} {
			if other, ok := seen[what+value]; ok || value == "" {
				t.Errorf("%s has the %s of %q: %q", m, what, other, value)
			}
			seen[what+value] = m
		}
		if name := f.on(t, m, "hostname; cat /etc/hostname"); name != m+"\n"+m {
			t.Errorf("%s calls itself %q", m, name)
		}
	}
	for _, c := range []struct{ what, command, want string }{
		{"first process", "cat /proc/1/comm", "systemd"},
		{"failed units", "systemctl --failed --no-legend", ""},
		{"time zone", "timedatectl show --property=Timezone --value", "Etc/UTC"},
		{"swap in fstab", "grep -c '[[:space:]]swap[[:space:]]' /etc/fstab", "1"},
		{"swap in use", "tail -n +2 /proc/swaps", ""},
		{"forwarding", "sysctl -n net.ipv4.ip_forward", "0"},
		{"default settings", "sysctl -n vm.overcommit_memory kernel.panic vm.max_map_count", "0\n0\n65530"},
		{"links", "ls /sys/class/net", "eth0\nlo"},
		{"firewall", "nft list ruleset", ""},
		{"anything of a cluster",
			"ls -d /etc/kubernetes /etc/containerd /etc/cni /opt/cni /var/lib/kube* /var/lib/etcd " +
				"/var/lib/containerd 2>/dev/null || true", ""},
		{"programs of a cluster", "command -v kubelet containerd runc etcd crictl docker iptables conntrack || true",
			""},
		{"the program that booted it", "ls -A /run | grep -F .machine || true", ""},
		{"packages", "apt-get update -o Acquire::Retries=0 2>&1 | grep -c 'failure resolving' >/dev/null && echo none",
			"none"},
		{"a disk of its own for /var/lib", "findmnt --noheadings --output FSTYPE /var/lib", "ext4"},
	} {
		if got := f.on(t, "m1", c.command); got != c.want {
			t.Errorf("%s: %q, want %q", c.what, got, c.want)
		}
	}
	// Users, as ssh(1) sees them.
	ssh := func(login, command string) output {
		return run(t, kubewright, "machines", "--set", f.Name(), "ssh", "--login", login, "m1", "--", command)
	}
	if o := ssh("admin", "sudo -n id -u"); strings.TrimSpace(o.stdout) != "0" {
		t.Errorf("admin has no sudo without a password: %+v", o)
	}
	if o := ssh("ops", "sudo -n id -u"); o.code == 0 {
		t.Errorf("ops has sudo without a password: %+v", o)
	}
	if o := ssh("ops", "echo ops | sudo -S -p '' id -u"); strings.TrimSpace(o.stdout) != "0" {
		t.Errorf("ops has no sudo with a password: %+v", o)
	}
	if o := ssh("root", "exit 7"); o.code != 7 {
		t.Errorf("the exit code of the command is lost: %+v", o)
	}
	if got := strings.TrimSpace(must(t, "ssh", "-F", f.SSHConfig(), "m2", "hostname")); got != "m2" {
		t.Errorf("ssh with the set's configuration reaches %q", got)
	}
}

func testLimits(t *testing.T, f fixture) {
	// More memory than the machine has: the kernel ends the one that asks for it.
	r := f.try(t, "m1", "head -c 2G /dev/zero | tail -n 1 >/dev/null")
	if r.ExitCode == 0 {
		t.Error("m1 uses 2 GiB of 1 GiB of memory")
	}
	f.on(t, "m1", "systemctl is-active ssh")

	f.machines(t, "up", "--count", "1", "--cpus", "0.2", "--memory", "1G")
	busy := f.on(t, "m1", `bash -c "time -p timeout 2 sh -c 'while :; do :; done'" 2>&1 || true`)
	var real, user, system float64
	if _, err := fmt.Sscanf(busy, "real %f\nuser %f\nsys %f", &real, &user, &system); err != nil {
		t.Errorf("%v: %q", err, busy)
	}
	if share := (user + system) / real; share > 0.5 || share == 0 {
		t.Errorf("a loop in a machine with 0.2 CPUs uses %.2f", share)
	}
	f.machines(t, "up", "--count", "1", "--cpus", "2")
	if table := f.machines(t, "list"); strings.Count(table, "1G ") != fleet() {
		t.Errorf("memory that was not spoken of changed:\n%s", table)
	}
}

func testKernelOutside(t *testing.T, f fixture) {
	clockWas := time.Now().Round(0) // of the clock on the wall, which the monotonic one would hide
	for _, c := range []struct{ what, command string }{
		{"set the clock", "date -s 2001-01-01"},
		{"set the clock through systemd", "timedatectl set-ntp false; timedatectl set-time 2001-01-01"},
		{"use swap", "fallocate -l 8M /var/lib/s && chmod 600 /var/lib/s && mkswap -q /var/lib/s && swapon /var/lib/s"},
		{"drop swap", "swapoff -a"},
		{"set a setting through a file system of its own",
			"mkdir -p /p && mount -t proc proc /p && trap 'umount /p' EXIT && echo 1 >/p/sys/vm/swappiness"},
		{"set panic likewise",
			"mkdir -p /p && mount -t proc proc /p && trap 'umount /p' EXIT && echo 99 >/p/sys/kernel/panic"},
		{"write to /sys", "echo 1 >/sys/kernel/mm/ksm/run || touch /sys/kernel/x"},
		{"clear the kernel's log", "dmesg --clear"},
		{"read a disk outside",
			"for m in $(awk '$1 ~ /^[0-9]+$/ {print $1\":\"$2}' /proc/partitions); do mknod /d b ${m%:*} ${m#*:}; head " +
				"-c 1 /d >/dev/null 2>&1 && exit 0; rm /d; done; echo Operation not permitted >&2; exit 1"},
		{"make loop devices, which would be seen outside", "mknod /d c 10 237 && cat /d"},
	} {
		r := f.try(t, "m1", c.command)
		if r.ExitCode == 0 {
			t.Errorf("a machine may %s: %s%s", c.what, r.Stdout, r.Stderr)
		}
		// Refused, and not failed for some other reason.
		said := strings.ToLower(r.Stderr)
		if !slices.ContainsFunc([]string{"not permitted", "permission denied", "not superuser", "access denied",
			"read-only"}, func(s string) bool { return strings.Contains(said, s) }) {
			t.Errorf("when a machine tries to %s: %s%s", c.what, r.Stdout, r.Stderr)
		}
	}
	// Without these no module is loaded, no clock set and no hardware touched; numbers of linux/capability.h.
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
		t.Fatalf("the clock outside was set by %s", moved)
	}
	// What a machine sets of its own takes effect there, until the next boot or from its files, and nowhere else.
	f.on(t, "m1",
		"sysctl -q -w vm.swappiness=1 kernel.panic=99 vm.overcommit_memory=1 net.ipv4.ip_forward=1 "+
			"kernel.shmmax=4194304")
	f.on(t, "m1", "echo 'vm.max_map_count = 70000' >/etc/sysctl.d/test.conf; systemctl restart systemd-sysctl")
	if got := f.on(t, "m1",
		"sysctl -n vm.swappiness kernel.panic vm.overcommit_memory net.ipv4.ip_forward kernel.shmmax vm.max_map_count"); got != "1\n99\n1\n1\n4194304\n70000" {
		t.Errorf("settings of its own: %q", got)
	}
	if got := f.on(t, "m2",
		"sysctl -n vm.swappiness kernel.panic vm.overcommit_memory net.ipv4.ip_forward vm.max_map_count"); got != "60\n0\n0\n0\n65530" {
		t.Errorf("settings of another machine: %q", got)
	}
	// Its firewall is its own.
	f.on(t, "m1",
		"nft add table inet test && nft add chain inet test input '{ type filter hook input priority 0; }' && nft "+
			"add rule inet test input tcp dport 9 drop")
	if rules := must(t, "nft", "list", "ruleset"); strings.Contains(rules, "dport 9") {
		t.Error("a machine's firewall rule is in force outside")
	}
	if got := f.on(t, "m2", "nft list ruleset"); got != "" {
		t.Errorf("a machine's firewall rule is in force on another: %s", got)
	}
}

// testForeignCalls makes a system call the way 32-bit programs do: swapoff(2), which has another number there.
func testForeignCalls(t *testing.T, f fixture) {
	if runtime.GOARCH != "amd64" {
		return // no other architecture has such a second way
	}
	// ELF header, one segment, and: mov eax, 115 (swapoff); mov ebx, path; int 0x80; exit with what it answered,
	// negated.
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
	le.PutUint32(image[28:], 52) // where the segments are described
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
	// With every call refused it cannot even exit, and ends by a signal. A kernel without such binaries does not start
	// it.
	if r.ExitCode == 2 {
		t.Error("the kernel looked for a file in swapoff(2), called as 32-bit programs do")
	}
	if r.ExitCode != 139 && r.ExitCode != 126 && r.ExitCode != 1 {
		t.Errorf("a 32-bit program ends with %d: %s", r.ExitCode, r.Stderr)
	}
}

// reaches says whether a machine gets an answer from an address.
func (f fixture) reaches(t *testing.T, machine, address string) bool {
	t.Helper()
	return f.try(t, machine, "ping -c 1 -W 1 "+address).ExitCode == 0
}

func (f fixture) address(t *testing.T, machine string) string {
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
	// A fresh connection: one that exists may take long to notice a cut. An emulated computer takes a second for what
	// takes 30 ms elsewhere.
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
	m2, m3 := f.address(t, "m2"), f.address(t, "m3")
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
		t.Error(table)
	}

	f.machines(t, "cut", "m3")
	expect("m3 cut off", "m1", m3, false)
	if f.answers("m3") == nil {
		t.Error("m3 is cut off and answers to the computer outside")
	}
	if carrier := f.on(t, "m1", "cat /sys/class/net/eth0/carrier"); carrier != "1" {
		t.Error("a cut machine's cable is out")
	}

	// A cut is a matter of the switch, not of the machine.
	f.machines(t, "restart", "m2")
	expect("m2 restarted", "m1", m2, false)

	f.machines(t, "heal", "m1", "m2")
	expect("m1 and m2 healed", "m1", m2, true)
	expect("m1 and m2 healed", "m1", m3, false)
	f.machines(t, "heal", "m3")
	expect("m3 healed", "m1", m3, true)
	// Where each instruction is emulated, m2 may still be starting and take all there is, longer than one attempt
	// lasts.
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
	in, out := measure("m1", "m2"), measure("m2", "m1")
	f.machines(t, "restart", "m2")
	again := measure("m1", "m2") // read by m2, which has nothing to serve any more
	f.machines(t, "limit", "m2", "none")
	freed := measure("m1", "m2")
	t.Logf("without a limit %.0f Mbit/s; at 8 Mbit/s %.1f in, %.1f out, %.1f after a restart; then %.0f", free, in, out,
		again, freed)
	// The limit is the kernel's to keep; that it holds in both directions shows in the order of magnitude.
	for name, rate := range map[string]float64{"in": in, "out": out, "after a restart": again} {
		if rate > 12 {
			t.Errorf("%s: %.1f Mbit/s through a link of 8", name, rate)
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
	// Shutting down leaves time for last words, a power failure does not.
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
		t.Errorf("%+v", o)
	}
	f.machines(t, "start", "m2")
	if got := read("m2"); got != "in-time\nin-time" {
		t.Errorf("after a power failure the disk holds %q", got)
	}
	if again := f.on(t, "m2", "cat /proc/sys/kernel/random/boot_id"); again == boot {
		t.Error("the machine has not booted again")
	}

	f.machines(t, "stop", "m2")
	if table := f.machines(t, "list"); !strings.Contains(table, "stopped") {
		t.Error(table)
	}
	f.machines(t, "start", "m2")
	if got := f.on(t, "m2", "cat /root/words"); got != "bye" {
		t.Errorf("after shutting down: %q", got)
	}
	f.machines(t, "restart", "m2")
	if got := f.on(t, "m2", "cat /root/words"); got != "bye\nbye" {
		t.Errorf("after a restart: %q", got)
	}

	// From inside, as a server's administrator does it.
	boot = f.on(t, "m2", "cat /proc/sys/kernel/random/boot_id")
	f.on(t, "m2",
		"mkdir -p $(ls -d /sys/fs/cgroup/memory /sys/fs/cgroup/unified /sys/fs/cgroup | head -1)/left-over; "+
			"systemd-run --quiet --timer-property=AccuracySec=10ms --on-active=100ms systemctl reboot")
	wait(t, "m2 to boot again", func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
		defer cancel()
		r, err := f.Run(ctx, "m2", "cat /proc/sys/kernel/random/boot_id")
		if err == nil && strings.TrimSpace(r.Stdout) == boot {
			err = errors.New("it is still the same boot")
		}
		return err
	})
	if got := f.on(t, "m2", "find /sys/fs/cgroup -name left-over"); got != "" {
		t.Errorf("a control group of the boot before: %s", got)
	}
	f.on(t, "m2", "systemd-run --quiet --timer-property=AccuracySec=10ms --on-active=100ms systemctl poweroff")
	wait(t, "m2 to be off", func(context.Context) error {
		list, err := f.List()
		if err != nil {
			return machines.Fatal(err)
		}
		if list[1].State != machines.Stopped {
			return fmt.Errorf("it is %s", list[1].State)
		}
		return nil
	})
	f.machines(t, "start", "m2")
	if got := f.on(t, "m2", "cat /root/words"); got != "bye\nbye\nbye\nbye" {
		t.Errorf("after a reboot and a poweroff from inside: %q", got)
	}

	// All at once, as when the fuse blows.
	f.machines(t, "kill", "--all")
	f.machines(t, "start", "--all")
	for _, m := range names() {
		f.on(t, m, "systemctl is-system-running --wait")
	}
}

func testUpAgain(t *testing.T, f fixture) {
	boots := func() (all []string) {
		for _, m := range names() {
			all = append(all, f.on(t, m, "cat /proc/sys/kernel/random/boot_id"))
		}
		return all
	}
	before := boots()
	f.machines(t, "up", "--count", strconv.Itoa(fleet()), "--memory", "1G")
	if after := boots(); !slices.Equal(before, after) {
		t.Error("up started machines that ran")
	}
}

func testReset(t *testing.T, f fixture) {
	for _, m := range names() {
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
	t.Logf("one machine is fresh after %s, %d after %s", one.Round(10*time.Millisecond), fleet(),
		time.Since(start).Round(10*time.Millisecond))
	for _, m := range names() {
		if got := f.on(t, m,
			"ls /root /var/lib | grep mine; id mine 2>/dev/null; hostname; sysctl -n vm.swappiness"); got != m+"\n60" {
			t.Errorf("%s is not fresh: %q", m, got)
		}
	}
	if again := f.on(t, "m1", "cat /etc/machine-id"); again == id {
		t.Error("a fresh machine has the machine ID of the one before")
	}
	if table := f.machines(t, "list"); strings.Contains(table, "cut") || strings.Contains(table, "mbit") {
		t.Error(table)
	}
	testFresh(t, f)
}

func testDownOne(t *testing.T, f fixture) {
	address := f.address(t, "m2")
	f.machines(t, "cut", "m2", "m3")
	f.machines(t, "down", "m2")
	if table := f.machines(t, "list"); strings.Contains(table, "m2") || strings.Count(table, "running") != fleet()-1 {
		t.Error(table)
	}
	f.machines(t, "up", "--count", "2", "--memory", "1G")
	if got := f.address(t, "m2"); got != address {
		t.Errorf("the free address %s was not used again: %s", address, got)
	}
	if !f.reaches(t, "m3", address) {
		t.Error("a machine that was removed left its cut to its successor")
	}
}

// TestDiskIsFull fills a machine's disk, which must not be felt elsewhere.
func TestDiskIsFull(t *testing.T) {
	f := newFixture(t, "full")
	f.machines(t, "up", "--count", "1", "--disk", "1G", "--memory", "1G")
	for _, file := range []string{"/big", "/var/lib/big"} {
		if r := f.try(t, "m1", "dd if=/dev/zero bs=1M of="+file); r.ExitCode == 0 ||
			!strings.Contains(r.Stderr, "No space left") {
			t.Fatalf("%s: %+v", file, r)
		}
	}
	if used := f.machines(t, "list"); !strings.Contains(used, "of 1G") {
		t.Error(used)
	}
	f.machines(t, "restart", "m1")
	f.on(t, "m1", "rm /big /var/lib/big && systemctl is-system-running --wait")
}

// TestTwoSets has two users use one computer.
func TestTwoSets(t *testing.T) {
	before := traces(t)
	a, b := newFixture(t, "a"), newFixture(t, "b")
	done := make(chan output, 2)
	for _, f := range []fixture{a, b} {
		go func() {
			done <- run(t, kubewright, "machines", "--set", f.Name(), "up", "--count", "2", "--memory", "1G")
		}()
	}
	for range 2 {
		if o := <-done; o.code != 0 {
			t.Fatalf("%+v", o)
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
		t.Error("taking one set down disturbed the other")
	}
	b.machines(t, "down", "--all")
	noTraces(t, before)
}

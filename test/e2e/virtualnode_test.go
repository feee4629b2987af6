package e2e

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// TestVirtualNode uses a worker with its own kernel to cover what local machines lack: swap, AppArmor, IPVS, a settable
// clock, and cgroup v2 regardless of this computer. The control plane is a local machine, because emulation is slow. It
// has no Node object, because it lacks IPVS.
func TestVirtualNode(t *testing.T) {
	f, o := newHosts(t, "node", 1)
	vm := o.virtualMachine(t)
	serveTime(t, f.network(), vm.gateway, time.Now)
	// Override the kubelet settings on the control plane: with 2 CPUs the reservations would leave it none, and with
	// cgroup v1 its kubelet would reject LimitedSwap.
	o.on(t, "m1", `mkdir /etc/kubelet.d
echo KUBELET_EXTRA_ARGS=--config-dir=/etc/kubelet.d >/etc/default/kubelet
cat >/etc/kubelet.d/local.conf <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
kubeReserved: {cpu: 100m}
memorySwap: {swapBehavior: NoSwap}
END`)
	o.write(t, filepath.Join(o.dir, "cluster.yaml"), o.file(t, `- {name: vm, ssh: {user: root}, address: `+vm.address+`, roles: [worker]}
controlPlane: {standalone: true}
addons: {metricsServer: {disabled: true}}
hostPreparation: {swap: true}
timeSync: {servers: [`+vm.gateway+`]}
kubeProxy: {mode: ipvs}
kubelet:
  kubeReserved: {cpu: "1", memory: 2Gi, ephemeral-storage: 1Gi}
  systemReserved: {cpu: "1", memory: 1Gi, ephemeral-storage: 1Gi}
  evictionHard: {memory.available: 500Mi, nodefs.available: 10%}
  enforceNodeAllocatable: [pods, kube-reserved, system-reserved]
  config: {memorySwap: {swapBehavior: LimitedSwap}}
`))
	vm.must(t, "date --set '90 seconds ago'")
	if off := vm.clockError(t); off < time.Minute {
		t.Errorf("the clock was set back but is off by only %s", off)
	}
	o.applyWithVM(t)
	vm.must(t, "ctr --namespace k8s.io images import /work-in/testserver.tar")
	o.on(t, "m1", kubectl+"apply -f - <<'END'\n"+confinedWorkload+"END")
	t.Run("after apply", vm.checkNode)

	boot := vm.must(t, "cat /proc/sys/kernel/random/boot_id; systemd-run --quiet --on-active=1 systemctl reboot")
	vm.await(t, "another boot", "! grep "+boot+" /proc/sys/kernel/random/boot_id")
	// Graceful node shutdown has terminated the Pod, and no controller replaces it.
	o.kube(t, "delete pod web --timeout=8m")
	o.on(t, "m1", kubectl+"apply -f - <<'END'\n"+confinedWorkload+"END")
	t.Run("after a reboot", vm.checkNode)
	o.planEmpty(t)
}

// applyWithVM applies a cluster that includes a virtual machine, and retries once if a rollout times out.
func (o operator) applyWithVM(t *testing.T) {
	t.Helper()
	rolloutTimedOut := regexp.MustCompile(`still unhealthy after \S+: (Deployment|DaemonSet|node) `)
	if r := o.run(t, "apply", "--yes"); rolloutTimedOut.MatchString(r.lastError()) {
		testlog.Print(t, r.lastError()) // on a busy computer, emulated Pods take longer to start than apply waits
		o.must(t, "apply", "--yes")
	} else if r.code != 0 {
		// continue, because the later checks give more detail
		t.Errorf("apply exited with code %d:\n%s", r.code, r.stderr)
	}
}

// confinedWorkload is a Burstable Pod, so that it may swap. The kubelet would reject it without AppArmor.
const confinedWorkload = `apiVersion: v1
kind: Pod
metadata: {name: web, labels: {app: web}}
spec:
  securityContext: {appArmorProfile: {type: RuntimeDefault}}
  containers:
  - {name: web, image: "` + testImage + `", args: [serve, "8080"], resources: {requests: {memory: 512Mi}}}
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {type: NodePort, clusterIP: 10.96.0.80, selector: {app: web}, ports: [{port: 8080, nodePort: 30080}]}
`

// webProcess is a shell expression for the /proc directory of that Pod's process.
const webProcess = "/proc/$(pgrep -xo testserver)"

// waitForWeb waits until confinedWorkload responds.
func (vm virtualMachine) waitForWeb(t *testing.T) {
	t.Helper()
	vm.o.eventually(t, "a Pod to reach a Service by its name",
		kubectl+"exec web -- /testserver connect web:8080 && echo reached", "reached")
	vm.o.eventually(t, "the NodePort",
		"exec 3<>/dev/tcp/"+vm.address+`/30080 && printf 'GET /hostname HTTP/1.0\r\n\r\n' >&3 && cat <&3`, "web")
}

// fact is the expected output, with whitespace collapsed, of a command that runs in /sys/fs/cgroup.
type fact struct{ what, command, want string }

func (vm virtualMachine) checkFacts(t *testing.T, facts []fact) {
	t.Helper()
	for _, c := range facts {
		r := vm.run(t, "cd /sys/fs/cgroup; "+c.command)
		got := strings.Join(strings.Fields(r.stdout), " ")
		testlog.Printf(t, "%s: %s", c.what, got)
		if got != c.want {
			t.Errorf("%s: expected %s\n%s", c.what, c.want, r.stderr)
		}
	}
}

// checkNode compares the node's kernel state with the cluster file.
func (vm virtualMachine) checkNode(t *testing.T) {
	vm.waitForWeb(t)
	memory, err := strconv.Atoi(vm.must(t, "awk '/^MemTotal/ {print $2}' /proc/meminfo")) // KiB
	if err != nil {
		t.Fatal(err)
	}

	vm.checkFacts(t, []fact{
		{"swap", "swapon --show=NAME --noheadings", "/swap"},
		{"MiB of swap for the Pod", "echo $(($(cat .$(cut -d: -f3 " + webProcess + "/cgroup)/memory.swap.max) >> 20))",
			fmt.Sprint(256 * (512 << 10) / memory)},
		{"AppArmor", "cat " + webProcess + "/attr/current", "cri-containerd.apparmor.d (enforce)"},
		{"connections by IPVS to 10.96.0.80:8080", // a closed connection may no longer be listed
			"exec 3<>/dev/tcp/10.96.0.80/8080 && grep -om1 '0A600050 1F90' /proc/net/ip_vs_conn", "0A600050 1F90"},
		{"cgroups", "cat /proc/{$(pgrep -xo kubelet),$(pgrep -xo containerd)}/cgroup",
			"0::/runtime.slice/kubelet.service 0::/runtime.slice/containerd.service"},
		{"memory limits", "cat {runtime,system,kubepods}.slice/memory.max",
			fmt.Sprint(2<<30, 1<<30, memory<<10-3<<30)},
		// The kubelet derives these weights from 1, 1 and 2 CPUs. systemd's default is 100.
		{"CPU weights", "cat {runtime,system,kubepods}.slice/cpu.weight", "39 39 79"},
		{"chrony's source", chronyc + " -n waitsync 60 1 0 1 >&2; " + chronyc +
			" -nc tracking | cut -d, -f2", vm.gateway},
	})

	got := vm.o.kube(t, "get node vm -o jsonpath='{.status.allocatable.cpu} {.status.allocatable.memory}'")
	if want := fmt.Sprintf("2 %dKi", memory-3<<20-500<<10); got != want {
		t.Errorf("allocatable resources are %s, want %s", got, want)
	}
	if off := vm.clockError(t); off > time.Second {
		t.Errorf("the clock is off by %s", off)
	}
}

// virtualMachine is a virtual machine that is connected to the bridge of an operator's local machines.
type virtualMachine struct {
	o                operator
	address, gateway string
	// addressIPv6 is set if the local machines have IPv6.
	addressIPv6 string
	// tap is the virtual machine's port on the bridge.
	tap string
	// ended is closed when the virtual machine has stopped.
	ended chan struct{}
}

// firstBoot sets up swap, the network and SSH keys. The virtual machine runs as long as this script does.
const firstBoot = `set -e
if [ ! -e /swap ]; then
	fallocate -l 256M /swap; chmod 600 /swap; mkswap -q /swap
	echo '/swap none swap sw 0 0' >>/etc/fstab; swapon --all
	install -D -m 600 id_ed25519.pub /root/.ssh/authorized_keys
	cp ssh_host_ed25519_key* /etc/ssh/
	: >/etc/resolv.conf
	install -m 644 eth0.network /etc/systemd/network/
	systemctl restart ssh
	systemctl enable -q --now systemd-networkd
fi
exec sleep infinity`

// virtualMachine starts an amd64 virtual machine with 4 CPUs, 6 GiB of memory and the test/testserver image in
// /work-in. It is stopped when the test ends.
func (o operator) virtualMachine(t *testing.T) virtualMachine {
	t.Helper()
	image := must(t, "env", "CGO_ENABLED=0", "go", "run", "-trimpath", noDWARF, "../testserver", "image")
	return o.startVM(t, 1, image, "VM_CPUS=4", "VM_MEM=6144", "VM_TIMEOUT=3000")
}

// startVM starts a virtual machine with the given settings of vm-run.sh, and waits for SSH. It writes image to
// /work-in/testserver.tar. Each virtual machine of a test needs its own number, from 1 to 8.
func (o operator) startVM(t *testing.T, number byte, image string, settings ...string) virtualMachine {
	t.Helper()
	at := func(host byte) string {
		a := netip.MustParseAddr(o.address(t, "m1")).As4()
		return netip.AddrFrom4([4]byte{a[0], a[1], a[2], host}).String()
	}
	vm := virtualMachine{o: o, address: at(1 + number), gateway: at(1), tap: fmt.Sprint("vm", number),
		ended: make(chan struct{})}
	dir := t.TempDir()
	keys := filepath.Dir(o.SSHConfig())
	network := "[Match]\nName=eth0\n[Network]\nAddress=" + vm.address + "/25\nGateway=" + vm.gateway + "\n"
	locals, err := o.List()
	noError(t, err)
	if m1 := locals[0].AddressIPv6; m1.IsValid() {
		vm.addressIPv6 = inSameSubnet(m1.String(), 1+int(number))
		network += "Address=" + vm.addressIPv6 + "/64\nGateway=" + inSameSubnet(m1.String(), 1) + "\n"
	}
	o.write(t, dir+"/eth0.network", network)
	o.write(t, dir+"/id_ed25519.pub", must(t, "ssh-keygen", "-y", "-f", keys+"/id_ed25519"))
	must(t, "ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", dir+"/ssh_host_ed25519_key")
	knownHosts := o.home + "/.ssh/known_hosts"
	earlierVMs, _ := os.ReadFile(knownHosts) // may be missing
	o.write(t, knownHosts,
		string(earlierVMs)+must(t, "cat", keys+"/known_hosts")+vm.address+" "+must(t, "cat",
			dir+"/ssh_host_ed25519_key.pub"))
	o.write(t, dir+"/testserver.tar", image)
	must(t, "nsenter", "--net="+o.network(), "sh", "-c",
		"ip tuntap add "+vm.tap+" mode tap && ip link set "+vm.tap+" master switch up")

	cmd := exec.Command("./vm-run.sh", dir, firstBoot)
	console := filepath.Join(t.TempDir(), "console")
	cmd.Env = append(os.Environ(), "VM_NETNS="+o.network(), "VM_TAP="+vm.tap, "VM_REBOOT=yes", "VM_CGROUP=v2",
		"VM_LOG="+console, fmt.Sprint("VM_MAC=52:54:00:00:00:0", number))
	cmd.Env = append(cmd.Env, settings...)
	cmd.Stdout = t.Output()
	cmd.Stderr = t.Output()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go func() {
		defer close(vm.ended)
		_ = cmd.Wait() // it exits by SIGTERM
	}()
	t.Cleanup(func() {
		if t.Failed() {
			testlog.Print(t, "the end of the console:\n"+run(t, "tail", "-n", "150", console).stdout)
			testlog.Print(t, vm.run(t, "systemctl --failed; crictl ps -a; journalctl -n 20 -u kubewright-*; "+
				"journalctl -n 20 -u containerd; "+
				"journalctl -n 40 -u kubelet; tail -n 8 /var/log/containers/*").stdout)
		}
		_ = cmd.Process.Signal(syscall.SIGTERM) // it may have exited already
		<-vm.ended
	})
	vm.await(t, "the virtual machine", "true")
	return vm
}

func (vm virtualMachine) run(t *testing.T, command string) output {
	t.Helper()
	return run(t, "ssh", "-F", "none", "-o", "BatchMode=yes", "-o", "ConnectTimeout=30", "-o", "ServerAliveInterval=10",
		"-o", `UserKnownHostsFile="`+vm.o.home+`/.ssh/known_hosts"`,
		"-i", filepath.Join(filepath.Dir(vm.o.SSHConfig()), "id_ed25519"), "root@"+vm.address, command)
}

func (vm virtualMachine) must(t *testing.T, command string) string {
	t.Helper()
	r := vm.run(t, command)
	if r.code != 0 {
		t.Fatalf("on the virtual machine: %s: exit code %d\n%s%s", command, r.code, r.stdout, r.stderr)
	}
	return strings.TrimSpace(r.stdout)
}

// await waits until a command succeeds.
func (vm virtualMachine) await(t *testing.T, what, command string) {
	t.Helper()
	start := time.Now()
	wait(t, what, func(context.Context) error {
		select {
		case <-vm.ended:
			t.Fatal("the virtual machine has stopped")
		default:
		}
		if r := vm.run(t, command); r.code != 0 {
			return errors.New(r.stdout + r.stderr)
		}
		return nil
	})
	testlog.Printf(t, "%5.1fs  until %s", time.Since(start).Seconds(), what)
}

// clockError returns a lower bound of the virtual machine's clock offset, regardless of how long the query takes.
func (vm virtualMachine) clockError(t *testing.T) time.Duration {
	t.Helper()
	before := time.Now()
	nanoseconds, err := strconv.ParseInt(vm.must(t, "date +%s%N"), 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	its := time.Unix(0, nanoseconds)
	return max(0, before.Sub(its), time.Until(its))
}

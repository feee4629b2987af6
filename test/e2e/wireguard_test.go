package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/test/e2e/testlog"
)

const (
	// secretMarker is the text that the Pods send to each other.
	secretMarker = "ONLY-FOR-THE-OTHER-POD;"
	wireGuardKey = "/var/lib/kubewright-wireguard/private.key"
	useWireGuard = "flannel: {backend: wireguard}"
	// cheapKernel turns off what is slow to emulate. Two idle nodes would otherwise use up two CPUs.
	// On a busy computer, the kernel would also distrust the TSC, and read the far slower HPET instead.
	cheapKernel = "norandmaps init_on_alloc=0 preempt=none nowatchdog randomize_kstack_offset=off tsc=reliable quiet"
	// fewerTaskSwitches merges the timers of all processes and their children, and lengthens time slices, until the
	// next boot. The emulator discards its caches at each task switch, so this more than doubles a node's speed.
	fewerTaskSwitches = `for task in /proc/[0-9]*/task/*; do
	echo 20000000 2>/dev/null >/proc/${task##*/}/timerslack_ns
done
mountpoint -q /sys/kernel/debug || mount -t debugfs none /sys/kernel/debug
cd /sys/kernel/debug/sched && echo 100000000 >latency_ns && echo 20000000 >min_granularity_ns &&
	echo 20000000 >wakeup_granularity_ns`
	// stopFlannel stops flanneld in an orderly way, which deletes its interface. The kubelet starts it again.
	stopFlannel = "pkill -x flanneld && while ip link show flannel-wg >/dev/null 2>&1; do sleep 0.1; done"
)

// wireGuardCluster is a dual-stack cluster whose nodes, vm1 and vm2, are virtual machines, because they need a kernel
// with WireGuard. On each node, a beacon sends secretMarker to the other one's, in both IP families.
type wireGuardCluster struct {
	operator
	vms  []virtualMachine
	wire *wiretap
}

// TestWireGuard watches the link between two nodes while they switch to WireGuard, restart flannel and reboot.
func TestWireGuard(t *testing.T) {
	c := newWireGuardCluster(t)
	if !c.runParts(t, part{"VXLAN is readable", c.createWithVXLAN}) {
		return
	}
	c.runParts(t,
		part{"a closed port stops the switch", c.switchWithClosedPort},
		part{"the switch resumes", c.resumeSwitch},
		part{"flannel restarts", c.restartFlannel},
		part{"a node reboots", c.rebootNode},
		part{"NetworkPolicies", c.enforcePolicy})
}

// TestWireGuardNodes damages, removes and adds a node of a cluster that was created with WireGuard.
func TestWireGuardNodes(t *testing.T) {
	c := newWireGuardCluster(t)
	if !c.runParts(t, part{"a new cluster is encrypted", c.createWithWireGuard}) {
		return
	}
	c.runParts(t,
		part{"status finds unencrypted paths", c.findUnencryptedPaths},
		part{"a node is removed", c.removeNode},
		part{"a node with ufw joins", c.addNode})
}

// TestWireGuardSwitchBack switches to VXLAN while Pods with WireGuard's smaller MTU keep running.
func TestWireGuardSwitchBack(t *testing.T) {
	c := newWireGuardCluster(t)
	if c.runParts(t, part{"a new cluster is encrypted", c.createWithWireGuard}) {
		c.runParts(t, part{"back to VXLAN", c.switchBack})
	}
}

func newWireGuardCluster(t *testing.T) wireGuardCluster {
	f := newFixture(t, "wireguard")
	f.machines(t, "up", "--count", "1", "--ip-family", "dual")
	c := wireGuardCluster{operator: newOperator(t, f, "")}
	image := must(t, "env", "CGO_ENABLED=0", "go", "run", "-trimpath", noDWARF, "../testserver", "image")
	for _, number := range []byte{1, 2} {
		// With one CPU, the emulator needs no atomic operations or barriers, and no CPU spins while another is paused.
		vm := c.startVM(t, number, image, "VM_CPUS=1", "VM_MEM=3072", "VM_TIMEOUT=7200", "VM_BOOT="+cheapKernel)
		vm.must(t, fewerTaskSwitches)
		c.vms = append(c.vms, vm)
	}

	serveTime(t, f.network(), c.vms[0].gateway, time.Now)
	c.wire = startWiretap(t, f.network(), c.vms[1].tap, secretMarker)
	return c
}

// configure writes the cluster file, with further fields of the network section and the first nodes. The nodes run
// as little as possible.
func (c wireGuardCluster) configure(t *testing.T, network string, nodes int) {
	file := fileHeader + fmt.Sprintf("- {name: m1, address: %[1]s, internalAddresses: [%[1]s, %[2]q], "+
		"roles: [control-plane]}\n", c.address(t, "m1"), c.addressIPv6(t, "m1"))
	for _, vm := range c.vms[:nodes] {
		file += fmt.Sprintf("- {name: %s, address: %[2]s, internalAddresses: [%[2]s, %[3]q], roles: [worker], "+
			"ssh: {user: root}}\n", vm.tap, vm.address, vm.addressIPv6)
	}
	c.writeFile(t, "cluster.yaml", file+fmt.Sprintf(`controlPlane: {standalone: true}
addons: {metricsServer: {disabled: true}, coreDNS: {disabled: true}}
backup: {disabled: true}
hostPreparation: {shareBundle: false}
kubelet: {extraArgs: {housekeeping-interval: 50s}}
timeSync: {servers: [%s]}
network: {podRanges: %s, serviceRanges: %s, %s}
`, c.vms[0].gateway, yamlList(ipv4.podRange, ipv6.podRange),
		yamlList(ipv4.serviceRange, ipv6.serviceRange), network))
}

// beaconManifest is the beacon on the node with the first number, which sends to that with the second.
const beaconManifest = `apiVersion: apps/v1
kind: Deployment
metadata: {name: beacon%[1]d}
spec:
  selector: {matchLabels: {beacon: vm%[1]d}}
  template:
    metadata: {labels: {beacon: vm%[1]d}}
    spec:
      nodeSelector: {kubernetes.io/hostname: vm%[1]d}
      containers:
      - name: beacon
        image: "` + testImage + `"
        # Without a request, a busy node starves the beacon, which looks like a pause in the traffic.
        resources: {requests: {cpu: 300m}}
        args: [beacon, "8080", "` + secretMarker + `", "10.96.0.8%[2]d:8080", "[fd00:10:96::8%[2]d]:8080"]
---
apiVersion: v1
kind: Service
metadata: {name: beacon%[1]d}
spec:
  selector: {beacon: vm%[1]d}
  ipFamilyPolicy: RequireDualStack
  clusterIP: 10.96.0.8%[1]d
  clusterIPs: [10.96.0.8%[1]d, "fd00:10:96::8%[1]d"]
  ports: [{name: udp, port: 8080, protocol: UDP}, {name: tcp, port: 8080}]
`

// longestPause returns the longest time since its last call in which a beacon received nothing in an IP family. It
// returns an error if one has received next to nothing.
func (c wireGuardCluster) longestPause(t *testing.T) (longest time.Duration, err error) {
	for i, vm := range c.vms {
		r := vm.run(t, fmt.Sprintf(`exec 3<>/dev/tcp/10.96.0.8%d/8080 && printf 'GET / HTTP/1.0\r\n\r\n' >&3 && `+
			`tail -n 1 <&3`, i+1))
		var families []struct {
			Count        int
			LongestPause time.Duration
		}
		if json.Unmarshal([]byte(r.stdout), &families) != nil {
			return 0, fmt.Errorf("the beacon on %s does not respond: %s%s", vm.tap, r.stdout, r.stderr)
		}
		for _, f := range families {
			longest = max(longest, f.LongestPause)
			if f.Count < 3 {
				err = errors.Join(err, fmt.Errorf("the beacon on %s received %s", vm.tap, r.stdout))
			}
		}
	}
	return longest, err
}

// awaitTraffic waits until both beacons receive in both IP families. It logs the longest pause since its last call.
func (c wireGuardCluster) awaitTraffic(t *testing.T, during string) {
	t.Helper()
	pause, earlier := c.longestPause(t)
	start := time.Now()
	wait(t, "traffic between the Pods", func(context.Context) error {
		_, err := c.longestPause(t)
		return err
	})
	testlog.Printf(t, "%5.1fs  the longest pause %s (%v); traffic was confirmed %.1fs later", pause.Seconds(), during,
		earlier, time.Since(start).Seconds())
	if pause > 3*time.Second {
		for _, vm := range c.vms {
			testlog.Print(t, vm.tap+":\n"+vm.run(t, "tail -qn 6 /var/log/containers/beacon*").stdout)
		}
	}
}

// isEncrypted checks that the Pods reach each other, and that the link has not shown the marker since the last check.
func (c wireGuardCluster) isEncrypted(t *testing.T, during string) {
	t.Helper()
	c.awaitTraffic(t, during)
	if n := c.wire.take(t); n > 0 {
		t.Errorf("%d frames showed the marker %s", n, during)
	}
}

// isReadable checks that the Pods reach each other, and that the link shows the marker now.
func (c wireGuardCluster) isReadable(t *testing.T, during string) {
	t.Helper()
	c.wire.take(t)
	c.awaitTraffic(t, during)
	if c.wire.take(t) == 0 {
		t.Errorf("no frame showed the marker %s, so the capture proves nothing", during)
	}
}

// fails runs a command that must fail with the given texts.
func (c wireGuardCluster) fails(t *testing.T, args []string, texts ...string) {
	t.Helper()
	r := c.run(t, args...)
	testlog.Print(t, r.stdout+r.stderr)
	if r.code == 0 || !mentionsAll(r, texts...) {
		t.Errorf("kubewright %s exited with code %d; want a failure with %q", args[0], r.code, texts)
	}
}

// reports runs a command that only reads, until it exits with the given code and texts. Under emulation, a host can
// miss the time limit of a single check.
func (c wireGuardCluster) reports(t *testing.T, command string, code int, texts ...string) {
	t.Helper()
	var r output
	for range 4 {
		r = c.run(t, command)
		if r.code == code && mentionsAll(r, texts...) {
			testlog.Print(t, r.stdout)
			return
		}
		testlog.Print(t, r.stdout+r.stderr)
	}
	t.Errorf("%s exited with code %d; want %d with %q", command, r.code, code, texts)
}

func (c wireGuardCluster) createWithVXLAN(t *testing.T) {
	c.create(t, "")
	c.isReadable(t, "after the creation")
}

func (c wireGuardCluster) createWithWireGuard(t *testing.T) {
	c.create(t, useWireGuard)
	c.isEncrypted(t, "after the creation")
}

func (c wireGuardCluster) create(t *testing.T, network string) {
	c.configure(t, network, 2)
	c.applyWithVM(t)
	for i := range c.vms {
		c.startBeacon(t, i)
	}
}

// startBeacon starts the beacon on c.vms[i].
func (c wireGuardCluster) startBeacon(t *testing.T, i int) {
	c.vms[i].must(t, "ctr --namespace k8s.io images import /work-in/testserver.tar")
	c.on(t, "m1", kubectl+"apply -f - <<'END'\n"+fmt.Sprintf(beaconManifest, i+1, 2-i)+"END")
}

func (c wireGuardCluster) switchWithClosedPort(t *testing.T) {
	c.vms[1].must(t, `nft 'table inet closed { chain input { type filter hook input priority 0; `+
		`udp dport 51820 drop; }; }'`)
	c.configure(t, useWireGuard, 2)
	c.reports(t, "check", 1, "51820/udp")
	c.fails(t, []string{"apply", "--yes"}, "may pause", "WireGuard got no response", "Open UDP port 51820")
	c.reports(t, "status", 1, "Pod traffic is not encrypted", "flannel.1")
	c.isReadable(t, "in the failed switch")

	// A Pod with WireGuard's MTU would lower that of the bridge, which then drops the large packets from VXLAN.
	c.kube(t, "run newcomer --image="+testImage+` --overrides='{"spec": {"nodeName": "vm1"}}' -- serve 8080`)
	c.kube(t, "wait pod/newcomer --for=condition=Ready --timeout=3m")
	c.isReadable(t, "while a Pod started in the failed switch")
	c.isReadable(t, "beside the new Pod")
	c.kube(t, "delete pod newcomer --grace-period=1")
}

func (c wireGuardCluster) resumeSwitch(t *testing.T) {
	c.vms[1].must(t, "nft delete table inet closed")
	printed := c.must(t, "apply", "--yes")
	c.wire.take(t)
	c.isEncrypted(t, "in the resumed switch")

	objects := c.kube(t, "get nodes,configmaps,daemonsets -A -o yaml")
	for _, vm := range c.vms {
		if key := vm.must(t, "cat "+wireGuardKey); strings.Contains(printed+objects, key) {
			t.Errorf("the private key of %s is in the output of apply, or in the API", vm.tap)
		}
	}
	c.reports(t, "status", 0)
	c.planEmpty(t)
}

func (c wireGuardCluster) restartFlannel(t *testing.T) {
	c.kube(t, "-n kube-flannel rollout restart daemonset/kube-flannel-ds")
	c.kube(t, "-n kube-flannel rollout status daemonset/kube-flannel-ds --timeout=8m")
	for _, vm := range c.vms {
		vm.await(t, "the previous flannel to exit", `[ "$(pgrep -cx flanneld)" = 1 ]`)
	}
	c.isEncrypted(t, "in a rollout of flannel")

	// systemd-networkd removes the routes that it does not know, but must spare the blackhole routes.
	c.vms[1].must(t, "systemctl restart systemd-networkd && "+stopFlannel)
	c.vms[1].await(t, "flannel", "wg show flannel-wg peers | grep .")
	c.isEncrypted(t, "while flannel was stopped")
}

func (c wireGuardCluster) rebootNode(t *testing.T) {
	vm := c.vms[1]
	key := vm.must(t, "wg show flannel-wg public-key")
	// The node is not drained, so its beacon sends until the end.
	boot := vm.must(t, "cat /proc/sys/kernel/random/boot_id; systemd-run --quiet --on-active=1 systemctl reboot")
	vm.await(t, "another boot", "! grep "+boot+" /proc/sys/kernel/random/boot_id")
	vm.must(t, fewerTaskSwitches)
	c.isEncrypted(t, "in a reboot")

	if peers := c.vms[0].must(t, "wg show flannel-wg peers"); peers != key {
		t.Errorf("after the reboot, the other node's peers are %q; want only the key from before, %s", peers, key)
	}
	c.planEmpty(t)
}

func (c wireGuardCluster) enforcePolicy(t *testing.T) {
	const connects = kubectl + "exec deployment/beacon1 -- /testserver connect 10.96.0.82:8080 2>&1 && echo open; true"
	c.eventually(t, "a connection", connects, "open")
	c.on(t, "m1", kubectl+`apply -f - <<'END'
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: only-udp}
spec:
  podSelector: {matchLabels: {beacon: vm2}}
  ingress: [{from: [{podSelector: {matchLabels: {beacon: vm1}}}], ports: [{protocol: UDP}]}]
END`)
	c.eventually(t, "the policy", connects, "dial tcp 10.96.0.82:8080")
	c.isEncrypted(t, "with a policy")
	c.kube(t, "delete networkpolicy only-udp")
}

func (c wireGuardCluster) findUnencryptedPaths(t *testing.T) {
	vm := c.vms[1]
	vm.must(t, "nft delete table inet kubewright_service_filter")
	c.reports(t, "status", 1, "missing: table inet kubewright_service_filter")

	vm.must(t, "ip route delete blackhole "+ipv4.podRange)
	c.reports(t, "status", 1, "the blackhole route to", "is missing")
	vm.must(t, stopFlannel)
	vm.await(t, "flannel", "wg show flannel-wg peers | grep .")
	if c.wire.take(t) == 0 {
		t.Error("a restart of flannel leaks nothing even without the blackhole route, so the test proves nothing")
	}

	foreign := "10.244.200.0/24 via " + vm.gateway + " proto dhcp"
	vm.must(t, "ip route add "+foreign)
	c.reports(t, "status", 1, "the route to 10.244.200.0/24 uses eth0", "Stop the program that adds the route")
	vm.must(t, "ip route delete "+foreign)

	c.must(t, "apply", "--yes")
	c.wire.take(t)
	c.reports(t, "status", 0)
	c.isEncrypted(t, "in the repair")
}

const wireGuardLeftovers = "ls " + wireGuardKey + " 2>/dev/null; wg show interfaces; ip route show type blackhole; " +
	"ip -6 route show type blackhole; nft list tables | grep service_filter; true"

func (c wireGuardCluster) removeNode(t *testing.T) {
	c.kube(t, "delete deployment beacon2")
	c.configure(t, useWireGuard, 1)
	c.must(t, "apply", "--yes")
	if peers := c.vms[0].must(t, "wg show flannel-wg peers"); peers != "" {
		t.Errorf("the removed node is still a peer: %s", peers)
	}
	if left := c.vms[1].must(t, wireGuardLeftovers); left != "" {
		t.Errorf("the removed node still has:\n%s", left)
	}
	if n := c.wire.take(t); n > 0 {
		t.Errorf("%d frames showed the marker while the node was removed", n)
	}
}

func (c wireGuardCluster) addNode(t *testing.T) {
	c.vms[1].must(t, "ufw allow ssh && ufw --force enable && systemctl start ufw")
	c.configure(t, useWireGuard, 2)
	c.applyWithVM(t)
	c.startBeacon(t, 1)
	c.isEncrypted(t, "while a node joined")
	c.reports(t, "status", 0)
}

func (c wireGuardCluster) switchBack(t *testing.T) {
	c.configure(t, "", 2)
	c.fails(t, []string{"apply", "--yes", "--force", "--cluster", "e2e"},
		"the cluster encrypts Pod traffic", "--allow Unencrypted")
	c.isEncrypted(t, "in the refused switch")

	testlog.Print(t, c.must(t, "apply", "--yes", "--allow", "Unencrypted", "--cluster", "e2e"))
	c.isReadable(t, "in the switch back")
	c.planEmpty(t)
	for _, vm := range c.vms {
		if left := vm.must(t, wireGuardLeftovers); left != "" {
			t.Errorf("%s still has:\n%s", vm.tap, left)
		}
	}
}

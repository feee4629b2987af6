package e2e

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// TestCPUAndMemory checks the capacity hints of status, and changes the CPU manager and memory manager policies in a
// running cluster.
func TestCPUAndMemory(t *testing.T) {
	_, o := newHosts(t, "managers", 3)
	kubelet := func(settings string) {
		o.write(t, filepath.Join(o.dir, "cluster.yaml"), strings.Replace(o.fileOf(t, "m1", "m2 m3"),
			"[control-plane]", "[control-plane, worker]", 1)+
			"addons: {metricsServer: {disabled: true}}\nkubelet: {"+settings+"}\n")
	}
	kubelet("")
	o.must(t, "apply", "--yes")
	image := o.testserver(t, "m1", "m2", "m3")
	t.Run("hints", func(t *testing.T) { o.capacityHints(t, image) })

	const files = " /var/lib/kubelet/config.yaml /etc/systemd/system/kubelet.service{,.d/10-kubeadm.conf}"
	before := o.running(t, "m2")
	o.on(t, "m2", "chmod 644"+files) // as earlier releases wrote them
	o.must(t, "apply", "--yes")
	if modes := strings.Fields(o.on(t, "m2", "stat -c %a"+files)); fmt.Sprint(modes) != "[600 600 600]" ||
		o.running(t, "m2") != before {
		t.Errorf("the file modes are %q, or fixing them restarted a unit", modes)
	}

	const reserved = "kubeReserved: {cpu: 100m}"
	kubelet(reserved)
	if shown := o.must(t, "plan"); strings.Contains(shown, "drain") {
		t.Errorf("changing only a reservation drains nodes:\n%s", shown)
	}

	kubelet(reserved + ", config: {cpuManagerPolicy: static, memoryManagerPolicy: Static, " +
		"reservedMemory: [{numaNode: 0, limits: {memory: 100Mi}}]}")
	shown := o.must(t, "plan")
	if testlog.Print(t, shown); !strings.Contains(shown, "cpuManagerPolicy changes from none to static") {
		t.Error("the plan does not give the reason for the drain")
	}
	if ended := o.killedAt(t, func(v event.Event) bool {
		return v.Kind == event.ResourceStarted && v.Resource == "checkpoints kubelet"
	}); ended != nil {
		t.Fatalf("apply exited with %d before it removed a checkpoint:\n%s", ended.code, ended.stderr)
	}
	o.checkRollingDrain(t, "static Static", 2)
	o.pods(t, "pinned", image, 1, "nodeSelector: {kubernetes.io/hostname: m2}, ", "limits: {cpu: 1, memory: 64Mi}")
	o.eventuallyOn(t, "m2", "a Pod to get an exclusive CPU",
		"grep -q entries /var/lib/kubelet/cpu_manager_state && echo yes", "yes")

	// Invalidate the checkpoint without changing any setting, as happens when a machine's CPUs change.
	o.on(t, "m3", `sed -i 's/"dataChecksum":[0-9]*/"dataChecksum":1/; s/"checksum":[0-9]*/"checksum":1/' \
/var/lib/kubelet/cpu_manager_state; systemctl restart kubelet`)
	o.eventuallyOn(t, "m3", "the kubelet to exit", "systemctl show --value -p SubState kubelet", "auto-restart")
	shown = o.must(t, "apply", "--yes")
	if testlog.Print(t, shown); !strings.Contains(shown, "the kubelet does not start") || strings.Contains(shown,
		"drain m") {
		t.Error("apply did not explain why the kubelet is down, or it drained a node")
	}

	kubelet("")
	o.checkRollingDrain(t, "none None", 3)
}

// checkRollingDrain runs apply. It checks that at least minDrains nodes are drained, that each worker is back before
// the next one is drained, and that all kubelet checkpoints then have the given policies.
func (o operator) checkRollingDrain(t *testing.T, policies string, minDrains int) {
	t.Helper()
	start := time.Now()
	drains := 0
	o.inTurn(t, func(v event.Event) (host string, begins, ends bool) {
		does, host, _ := strings.Cut(v.Step, " ")
		begins = does == "drain" && v.Kind == event.StepStarted
		if begins {
			drains++
		}
		// m1 is in another rollout group
		return host, begins && host != "m1", does == "node" && v.Kind == event.StepDone
	})
	if testlog.Printf(t, "%d drains to %s took %s", drains, policies,
		time.Since(start).Round(time.Second)); drains < minDrains {
		t.Errorf("want %d drains", minDrains)
	}

	for _, m := range o.names(t) {
		got := o.on(t, m, `grep -ho '"policyName":"[a-zA-Z]*' /var/lib/kubelet/{cpu,memory}_manager_state |
cut -d'"' -f4`)
		if strings.Join(strings.Fields(got), " ") != policies {
			t.Errorf("the checkpoints of %s have the policies %q", m, got)
		}
	}

	if nodes := o.kube(t, "get nodes"); strings.Contains(nodes, "SchedulingDisabled") {
		t.Errorf("nodes are still cordoned:\n%s", nodes)
	}
	o.nothing(t, "with "+policies)
}

// pods creates a Deployment with additional Pod spec fields and the given container resources.
func (o operator) pods(t *testing.T, name, image string, replicas int, spec, resources string) {
	t.Helper()
	o.kube(t, fmt.Sprintf(`apply -f - <<'END'
apiVersion: apps/v1
kind: Deployment
metadata: {name: %s}
spec: {replicas: %d, selector: {matchLabels: {app: %[1]s}}, template: {metadata: {labels: {app: %[1]s}}, spec: {%[3]s
  terminationGracePeriodSeconds: 1,
  containers: [{name: c, image: %q, command: [/testserver, serve, "8080"], resources: {%s}}]}}}
END`, name, replicas, spec, image, resources))
}

// capacityHints checks the hints of status with Pods that are pending for several reasons, and then with none.
func (o operator) capacityHints(t *testing.T, image string) {
	var cpus int
	if _, err := fmt.Sscan(o.kube(t, "get node m2 -o jsonpath={.status.allocatable.cpu}"), &cpus); err != nil {
		t.Fatal(err)
	}

	says := func(want ...string) {
		t.Helper()
		var r output
		wait(t, fmt.Sprintf("status to print %q", want), func(context.Context) error {
			r = o.run(t, "status")
			for _, part := range want {
				if r.code != 0 || !strings.Contains(r.stdout, part) {
					return fmt.Errorf("status exited with %d:\n%s", r.code, r.stdout)
				}
			}
			return nil
		})
		testlog.Print(t, r.stdout[strings.Index(r.stdout, "Capacity:"):])
	}

	// One Pod fits on each worker, and none on the control plane node.
	o.pods(t, "web", image, 5, "", fmt.Sprintf("requests: {cpu: %dm}", cpus*1000-500))
	o.pods(t, "huge", image, 1, "", "requests: {memory: 100Ti}")
	o.pods(t, "picky", image, 1, "nodeSelector: {disk: tape}, ", "requests: {cpu: 1m}")
	says("Capacity: 4 Pods pending", "would fit 1 pending Pod: default/web-", "additional workers would fit 2 pending",
		"even when empty, for 1 pending Pod: default/huge-", "kubewright node add")
	o.kube(t, "delete deployment web huge picky")
	says("no Pods pending because of insufficient CPU or memory; 1 idle worker", "kubewright node remove m")
}

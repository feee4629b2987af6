package e2e

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/event"
)

// TestCPUAndMemory has status say what a worker more or less would do, and changes the policies of the CPU manager and
// the memory manager in a running cluster.
func TestCPUAndMemory(t *testing.T) {
	f := newFixture(t, "managers")
	f.machines(t, "up", "--count", "3")
	o := newOperator(t, f, "")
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
		t.Errorf("the modes are %q, or a unit was restarted for them", modes)
	}

	const reserved = "kubeReserved: {cpu: 100m}"
	kubelet(reserved)
	if shown := o.must(t, "plan"); strings.Contains(shown, "drain") {
		t.Errorf("a reservation alone drains:\n%s", shown)
	}

	kubelet(reserved + ", config: {cpuManagerPolicy: static, memoryManagerPolicy: Static, " +
		"reservedMemory: [{numaNode: 0, limits: {memory: 100Mi}}]}")
	shown := o.must(t, "plan")
	if t.Log(shown); !strings.Contains(shown, "cpuManagerPolicy changes from none to static") {
		t.Error("the plan does not say why")
	}
	if ended := o.killedAt(t, func(v event.Event) bool {
		return v.Kind == event.ResourceStarted && v.Resource == "checkpoints kubelet"
	}); ended != nil {
		t.Fatalf("apply ended with %d before it removed a checkpoint:\n%s", ended.code, ended.stderr)
	}
	o.drainsInTurn(t, "static Static", 2)
	o.pods(t, "pinned", image, 1, "nodeSelector: {kubernetes.io/hostname: m2}, ", "limits: {cpu: 1, memory: 64Mi}")
	o.eventuallyOn(t, "m2", "a Pod to get a CPU for itself",
		"grep -q entries /var/lib/kubelet/cpu_manager_state && echo yes", "yes")

	// As after a machine got other CPUs, no setting explains it.
	o.on(t, "m3", `sed -i 's/"dataChecksum":[0-9]*/"dataChecksum":1/; s/"checksum":[0-9]*/"checksum":1/' \
/var/lib/kubelet/cpu_manager_state; systemctl restart kubelet`)
	o.eventuallyOn(t, "m3", "the kubelet to exit", "systemctl show --value -p SubState kubelet", "auto-restart")
	shown = o.must(t, "apply", "--yes")
	if t.Log(shown); !strings.Contains(shown, "the kubelet does not start") || strings.Contains(shown, "drain m") {
		t.Error("apply does not say why the kubelet is down, or drains")
	}

	kubelet("")
	o.drainsInTurn(t, "none None", 3)
}

// drainsInTurn applies: at least so many nodes are drained, and a worker is back before the next one's drain. Then the
// checkpoints of all have some policies.
func (o operator) drainsInTurn(t *testing.T, policies string, least int) {
	t.Helper()
	start, drains := time.Now(), 0
	o.inTurn(t, func(v event.Event) (host string, begins, ends bool) {
		does, host, _ := strings.Cut(v.Step, " ")
		if begins = does == "drain" && v.Kind == event.StepStarted; begins {
			drains++
		}
		return host, begins && host != "m1", does == "node" && v.Kind == event.StepDone // m1 is of another group
	})
	if t.Logf("%d drains to %s took %s", drains, policies, time.Since(start).Round(time.Second)); drains < least {
		t.Errorf("want %d drains", least)
	}
	for _, m := range o.names(t) {
		got := o.on(t, m, `grep -ho '"policyName":"[a-zA-Z]*' /var/lib/kubelet/{cpu,memory}_manager_state |
cut -d'"' -f4`)
		if strings.Join(strings.Fields(got), " ") != policies {
			t.Errorf("the checkpoints of %s are of %q", m, got)
		}
	}
	if nodes := o.kube(t, "get nodes"); strings.Contains(nodes, "SchedulingDisabled") {
		t.Errorf("nodes stay cordoned:\n%s", nodes)
	}
	o.nothing(t, "with "+policies)
}

// pods makes a Deployment with more fields in the spec of its Pods, and with resources.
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

// capacityHints has Pods pend for several reasons, and then none.
func (o operator) capacityHints(t *testing.T, image string) {
	var cpus int
	if _, err := fmt.Sscan(o.kube(t, "get node m2 -o jsonpath={.status.allocatable.cpu}"), &cpus); err != nil {
		t.Fatal(err)
	}
	says := func(want ...string) {
		t.Helper()
		var r output
		wait(t, fmt.Sprintf("status to say %q", want), func(context.Context) error {
			r = o.run(t, "status")
			for _, part := range want {
				if r.code != 0 || !strings.Contains(r.stdout, part) {
					return fmt.Errorf("it exits with %d, and says:\n%s", r.code, r.stdout)
				}
			}
			return nil
		})
		t.Log(r.stdout[strings.Index(r.stdout, "Capacity:"):])
	}
	// One fits on each worker, and none beside the control plane.
	o.pods(t, "web", image, 5, "", fmt.Sprintf("requests: {cpu: %dm}", cpus*1000-500))
	o.pods(t, "huge", image, 1, "", "requests: {memory: 100Ti}")
	o.pods(t, "picky", image, 1, "nodeSelector: {disk: tape}, ", "requests: {cpu: 1m}")
	says("Capacity: 4 Pods pending", "would take 1 pending Pod: default/web-", "further workers would take 2 pending",
		"even when empty, for 1 pending Pod: default/huge-", "kubewright node add")
	o.kube(t, "delete deployment web huge picky")
	says("no Pods pending for want of CPU or memory; 1 idle worker", "kubewright node remove m")
}

package status

import (
	"slices"
	"testing"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/probe/kubehealth"
)

const (
	kubeProxyWorkload = "DaemonSet kube-system/kube-proxy"
	flannelWorkload   = "DaemonSet kube-flannel/kube-flannel-ds"
	coreDNSWorkload   = "Deployment kube-system/coredns"

	// wrongCgroupDriver is the event of a kubelet that uses cgroupfs while containerd uses systemd.
	wrongCgroupDriver = `Failed to create pod sandbox: rpc error: code = Unknown desc = failed to start sandbox ` +
		`"acc34f": failed to create containerd task: failed to create shim task: OCI runtime create failed: ` +
		`runc create failed: expected cgroupsPath to be of format "slice:prefix:name" for systemd cgroups, got ` +
		`"/kubepods/besteffort/pod5e0c/acc34f" instead`
)

// failAddon makes an add-on unhealthy because of its Pod on a node.
func (w *world) failAddon(workload, node string, reason condition.Reason, why string) {
	w.addons["rollout "+workload] = condition.Newf(reason, workload, "%s: 4 of 5 Pods are available; Pod x on %s: %s",
		workload, node, why).WithPeers(node)
}

// refuseSandboxes keeps w1 from starting the Pods of three add-ons.
func (w *world) refuseSandboxes() {
	heldUp := []string{kubeProxyWorkload, flannelWorkload, coreDNSWorkload}
	w.checked.pods.HeldUp = map[string][]string{"w1": heldUp}
	w.checked.pods.StartFailures = []kubehealth.StartFailure{{Node: "w1", Stage: kubehealth.Sandbox, NodeAtFault: true,
		StuckPods: kubehealth.StuckPods{Count: 3, Namespace: "kube-system", Name: "x", Message: wrongCgroupDriver}}}
	for _, workload := range heldUp {
		w.failAddon(workload, "w1", condition.Starting, "ContainerCreating; "+wrongCgroupDriver)
	}
}

func TestNodeExplainsOnlyTheAddonsThatWaitForIt(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*world)
		want   []string
	}{
		"all wait": {func(*world) {}, []string{coreDNSWorkload, flannelWorkload, kubeProxyWorkload}},
		"one fails elsewhere": {func(w *world) { w.failAddon(coreDNSWorkload, "w2", condition.Crashed, "exited") },
			[]string{flannelWorkload, kubeProxyWorkload}},
		"two have started there": {func(w *world) { w.checked.pods.HeldUp["w1"] = []string{coreDNSWorkload} },
			[]string{coreDNSWorkload}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.refuseSandboxes()
			c.change(w)
			s := w.look()

			symptoms := lists.Filter(s.Findings, func(f plan.Finding) bool { return Explains(s.Findings[0], f) })
			got := lists.Map(symptoms, func(f plan.Finding) string { return f.Subject })
			if !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(c.want))) {
				t.Errorf("%q explains %q; want %q", s.Findings[0].Brief, got, c.want)
			}
			// The final gate compares these errors, so a symptom must remain one.
			if s.Healthy || len(s.Problems["pods"]) != 1 || len(s.Problems[CheckAddons]) != 3 {
				t.Errorf("the problems are %v; want one for the node and one for each add-on", s.Problems)
			}
		})
	}
}

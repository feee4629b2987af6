package status

import (
	"testing"

	"github.com/kubewright/kubewright/internal/client/etcd"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/inspect/inspecttest"
)

// The tests of doctor read these golden files, so that its rules are checked against the findings that status really
// reports. After a change, update them first, and then those of doctor.
func TestFindingsForDoctor(t *testing.T) {
	crash := condition.New(condition.Crashed, "kube-scheduler",
		"container kube-scheduler of kube-scheduler exited with code 1: unknown flag: --broken")
	missed := func(from map[string][]TargetKind) func(*world) {
		return func(w *world) { w.probeFrom("kube-system", from) }
	}
	for name, breaks := range map[string]func(w *world){
		"well":              func(*world) {},
		"scheduler-crashes": func(w *world) { w.pods["cp2"][2].Unhealthy = crash },
		"many": func(w *world) {
			w.makeUnreachable("cp3")
			w.pods["cp2"][2].Unhealthy = crash
			w.members["cp2"] = etcd.Status{Unhealthy: "no space left on device"}
			w.unhealthy["w1"]["unit-active kubelet.service"] = condition.New(condition.Crashed, "kubelet.service",
				"kubelet.service is activating: running with swap on "+
					"is not supported")
			w.certs["w2"][1].Until = statusNow.AddDate(0, 0, -2)
			w.addons["rollout Deployment kube-system/coredns"] = condition.New(condition.ImagePullFailed,
				"Deployment kube-system/coredns",
				"Deployment kube-system/coredns: 0 of 2 Pods are "+
					"available; Pod coredns-1: ImagePullBackOff")
		},
		"no-cluster": func(w *world) {
			for name, f := range w.hosts {
				f.Identity.Cluster = ""
				f.Kubernetes = facts.Kubernetes{}
				w.hosts[name] = f
			}
			w.stopAPI()
		},
		"no-containers": func(w *world) {
			w.pods["cp2"][2].Unhealthy = condition.New(condition.NoContainers, "kube-scheduler",
				"no container of kube-scheduler was started yet; its image may be missing; see \"journalctl -u kubelet\"")
		},
		"no-sandboxes": (*world).refuseSandboxes,
		"stale-data":   func(w *world) { w.withStaleData("old") },
		"pod-firewall": missed(map[string][]TargetKind{"w1": {PodTarget, APITarget, DNSTarget}, "w2": {PodTarget}}),
		"no-services":  missed(map[string][]TargetKind{"w1": {APITarget, DNSTarget}, "w2": nil}),
		"no-dns":       missed(map[string][]TargetKind{"w1": {DNSTarget}, "w2": {DNSTarget}}),
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			breaks(w)
			s := w.look()
			inspecttest.Golden(t, "findings-"+name+".json",
				map[string]any{"cluster": s.Cluster, "time": s.Time, "well": s.Healthy, "findings": s.Findings})
		})
	}
}

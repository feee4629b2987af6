package leave

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

func load(t *testing.T, hosts string) *cluster.Cluster {
	t.Helper()
	spec, err := v1alpha1.Parse("cluster.yaml",
		[]byte("apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nname: test\nhosts:"+hosts))
	if err != nil {
		t.Fatal(err)
	}
	c, err := cluster.Load(t.Context(), spec, ".")
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func worker(name string) facts.Leaver {
	return facts.Leaver{InventoryHost: facts.InventoryHost{Name: name, Roles: []string{"worker"}}, Host: &facts.Host{}}
}

func plane(name string) facts.Leaver {
	l := worker(name)
	l.Roles = []string{"control-plane"}
	l.Host.Kubernetes.Manifests = map[string]string{"kube-apiserver.yaml": "x", "etcd.yaml": "x"}
	return l
}

func member(name string) facts.Leaver {
	l := worker(name)
	l.Roles = []string{"etcd"}
	l.Host.Kubernetes.Manifests = map[string]string{"etcd.yaml": "x"}
	return l
}

func dead(l facts.Leaver) facts.Leaver {
	l.Host = nil
	l.Unreachable = "no route to host"
	return l
}

// summarize formats steps with their prerequisites, followed by the findings.
func summarize(steps []plan.Step, problems []plan.Finding) string {
	var b strings.Builder
	for _, s := range steps {
		var does, waits []string
		for _, r := range s.Resources {
			does = append(does, r.ID().String())
		}

		if s.Resets() {
			does = append(does, "reset")
		}
		for _, c := range s.Requires {
			waits = append(waits, c.Name)
		}

		for _, g := range s.Needs {
			waits = append(waits, g.String())
		}
		fmt.Fprintf(&b, "%s [%s] after %s\n", s.StepID, strings.Join(does, ", "), strings.Join(waits, "; "))
	}

	for _, p := range problems {
		fmt.Fprintf(&b, "careful %v: %s\n", p.Severity == plan.Risky, p)
	}
	return b.String()
}

func TestSteps(t *testing.T) {
	const three = `
- {name: cp1, address: 10.0.0.11, roles: [control-plane]}
- {name: cp2, address: 10.0.0.12, roles: [control-plane]}
- {name: cp3, address: 10.0.0.13, roles: [control-plane]}
- {name: w1, address: 10.0.0.21, roles: [worker]}
`
	stays := facts.Host{Kubernetes: facts.Kubernetes{Manifests: map[string]string{"kube-apiserver.yaml": "x"}}}
	for _, c := range []struct {
		name     string
		leaving  []facts.Leaver
		hosts    map[string]facts.Host
		settings string
		want     string
	}{
		{name: "no removals", hosts: map[string]facts.Host{"cp1": stays, "w1": {}}},
		{name: "a worker", leaving: []facts.Leaver{worker("w9")}, want: `
cp1 drain w9 [drain w9] after roles of the cluster
w9 reset [reset] after cp1 drain w9; w9 etcd member removed; w9 etcd-events member removed
cp1 node w9 leaves [node-absent w9] after w9 reset
careful true: w9: was removed from the cluster file: it will be drained and reset
`},
		{name: "an unreachable worker", leaving: []facts.Leaver{dead(worker("w9"))}, want: `
cp1 drain w9 [drain w9] after roles of the cluster
cp1 node w9 leaves [node-absent w9] after cp1 drain w9; w9 etcd member removed; w9 etcd-events member removed
careful true: w9: was removed from the cluster file and is unreachable (no route to host): it will be removed from the cluster without a reset, and anything still running on it will be unmanaged
`},
		{name: "control plane nodes are removed one at a time, workers two at a time",
			leaving: []facts.Leaver{plane("cp8"),
				dead(plane("cp9")), worker("w7"), worker("w8"), worker("w9")},
			settings: "rollout: {maxUnavailable: 2}", want: `
cp1 drain cp8 [drain cp8] after roles of the cluster
cp8 control plane leaves [static-pods-gone kube-apiserver,kube-controller-manager,kube-scheduler] after cp1 drain cp8; load balancers know the control planes
cp8 etcd leaves [etcd-data-retired /var/lib/etcd] after cp1 drain cp8; cp8 control plane leaves; cp8 etcd member removed; cp8 etcd-events member removed
cp8 reset [reset] after cp1 drain cp8; cp8 control plane leaves; cp8 etcd leaves; cp8 etcd member removed; cp8 etcd-events member removed
cp1 node cp8 leaves [node-absent cp8] after cp8 reset
cp1 drain cp9 [drain cp9] after cp1 node cp8 leaves; roles of the cluster
cp1 node cp9 leaves [node-absent cp9] after cp1 drain cp9; cp9 etcd member removed; cp9 etcd-events member removed
cp1 drain w7 [drain w7] after roles of the cluster
w7 reset [reset] after cp1 drain w7; w7 etcd member removed; w7 etcd-events member removed
cp1 node w7 leaves [node-absent w7] after w7 reset
cp1 drain w8 [drain w8] after roles of the cluster
w8 reset [reset] after cp1 drain w8; w8 etcd member removed; w8 etcd-events member removed
cp1 node w8 leaves [node-absent w8] after w8 reset
cp1 drain w9 [drain w9] after cp1 node w7 leaves; roles of the cluster
w9 reset [reset] after cp1 drain w9; w9 etcd member removed; w9 etcd-events member removed
cp1 node w9 leaves [node-absent w9] after w9 reset
careful true: cp8: was removed from the cluster file: it will be drained and reset
careful true: cp9: was removed from the cluster file and is unreachable (no route to host): it will be removed from the cluster without a reset, and anything still running on it will be unmanaged
careful true: w7: was removed from the cluster file: it will be drained and reset
careful true: w8: was removed from the cluster file: it will be drained and reset
careful true: w9: was removed from the cluster file: it will be drained and reset
`},
		{name: "a dedicated etcd host",
			leaving: []facts.Leaver{member("e9")}, want: `
cp1 drain e9 [drain e9] after roles of the cluster
e9 etcd leaves [etcd-data-retired /var/lib/etcd] after cp1 drain e9; e9 etcd member removed; e9 etcd-events member removed
e9 reset [reset] after cp1 drain e9; e9 etcd leaves; e9 etcd member removed; e9 etcd-events member removed
cp1 node e9 leaves [node-absent e9] after e9 reset
careful true: e9: was removed from the cluster file: its etcd member will be removed, and the host will be reset
`},
		{name: "a remaining host loses its etcd member",
			hosts: map[string]facts.Host{
				"w1": {Kubernetes: facts.Kubernetes{Manifests: map[string]string{"etcd.yaml": "x"}}}}, want: `
w1 etcd leaves [etcd-data-retired /var/lib/etcd] after w1 etcd member removed; w1 etcd-events member removed
careful true: w1: no longer runs an etcd member: the member will be removed and its data deleted
`},
		{name: "a control plane node becomes a worker after its API server has stopped",
			hosts: map[string]facts.Host{"w1": {Kubernetes: facts.Kubernetes{
				Manifests: map[string]string{"etcd.yaml": "x"}, CAs: map[string]facts.CA{"ca": {Key: true}}}}}, want: `
w1 control plane leaves [static-pods-gone kube-apiserver,kube-controller-manager,kube-scheduler] after load balancers know the control planes
w1 etcd leaves [etcd-data-retired /var/lib/etcd] after w1 etcd member removed; w1 etcd-events member removed
careful true: w1: is no longer a control plane node: its API server will be stopped and its etcd member removed
`},
		{name: "a control plane that becomes a worker", hosts: map[string]facts.Host{"w1": stays}, want: `
w1 control plane leaves [static-pods-gone kube-apiserver,kube-controller-manager,kube-scheduler] after load balancers know the control planes
w1 etcd leaves [] after w1 etcd member removed; w1 etcd-events member removed
careful true: w1: is no longer a control plane node: its API server will be stopped and its etcd member removed
`},
	} {
		t.Run(c.name, func(t *testing.T) {
			steps, problems := Steps(component.Context{Cluster: load(t, three+c.settings), Hosts: c.hosts,
				Leaving: c.leaving, Executor: "cp1"})
			if got := summarize(steps, problems); got != strings.TrimPrefix(c.want, "\n") {
				t.Errorf("got\n%s\nwant%s", got, c.want)
			}
			if err := plan.Check(steps, []plan.Group{{Name: cluster.Workers, AtOnce: 1}}); err != nil {
				t.Error(err)
			}
		})
	}
}

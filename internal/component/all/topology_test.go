package all_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/component/approver"
	"github.com/kubewright/kubewright/internal/component/clusterobjects"
	"github.com/kubewright/kubewright/internal/component/controlplane"
	"github.com/kubewright/kubewright/internal/component/etcd"
	"github.com/kubewright/kubewright/internal/component/kubelet"
	"github.com/kubewright/kubewright/internal/component/leave"
	"github.com/kubewright/kubewright/internal/component/network"
	"github.com/kubewright/kubewright/internal/component/node"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
)

// topology returns the steps and findings for a cluster file. Hosts in the given map get those Kubernetes facts; the
// rest are fresh machines.
func topology(t *testing.T, file string, is map[string]facts.Kubernetes, leaving ...facts.Leaver) ([]plan.Step,
	[]plan.Finding) {
	t.Helper()
	return topologyFunc(t, file, func(name string, f *facts.Host) { f.Kubernetes = is[name] }, leaving...)
}

// topologyFunc returns the steps and findings for a cluster file, using a callback to set up the facts of each host.
func topologyFunc(t *testing.T, file string, is func(name string, f *facts.Host), leaving ...facts.Leaver) ([]plan.Step,
	[]plan.Finding) {
	t.Helper()
	w := alltest.InputFor(t, file, is, leaving...)
	steps, problems := all.Standard(clustertest.Everything())(w)
	if err := plan.Check(steps, all.Groups(w.Cluster)); err != nil {
		t.Error(err)
	}
	return steps, problems
}

// waitsFor reports whether the first given step depends on the second, directly or indirectly.
func waitsFor(steps []plan.Step, step, other plan.StepID) bool {
	seen := map[plan.StepID]bool{}
	for next := []plan.StepID{step}; len(next) > 0; next = next[1:] {
		i := slices.IndexFunc(steps, func(s plan.Step) bool { return s.StepID == next[0] })
		if i < 0 || seen[next[0]] {
			continue
		}
		seen[next[0]] = true
		for _, c := range steps[i].Requires {
			if slices.Contains(c.Of, other) {
				return true
			}
			next = append(next, c.Of...)
		}
	}
	return false
}

func hasNode(steps []plan.Step, host string) bool {
	return slices.ContainsFunc(steps, func(s plan.Step) bool { return s.Name == node.StepOf(host) })
}

func TestNewClusterWithEtcdApart(t *testing.T) {
	steps, problems := topology(t, clustertest.DedicatedEtcdFile, nil)
	if got := clustertest.Blocking(problems); len(got) > 0 {
		t.Errorf("unexpected blockers: %q", got)
	}

	planes := []string{"cp1", "cp2", "cp3"}
	members := []string{"e1", "e2", "e3"}
	for name, want := range map[string][]string{
		etcd.Step: members, etcd.Formed: slices.Concat(planes, members), controlplane.Step: planes,
		kubelet.Step:     slices.Concat(planes, members, []string{"w1"}),
		network.HostStep: {"cp1", "cp2", "cp3", "w1"}, clusterobjects.Join: {"cp1"},
	} {
		if got := clustertest.HostsOf(steps, name); !slices.Equal(got, want) {
			t.Errorf("step %s runs on %q; want %q", name, got, want)
		}
	}

	for host, want := range map[string]bool{"cp1": true, "e1": false, "w1": true} {
		if hasNode(steps, host) != want {
			t.Errorf("hasNode(%s) is not %t", host, want)
		}
	}

	for _, s := range steps {
		for _, r := range s.Resources {
			if u, ok := r.(resource.SecretUser); ok && s.Host[0] == 'e' && len(u.Secrets()) > 0 {
				t.Errorf("%s is given secrets: %q", s.StepID, u.Secrets())
			}
		}
	}
}

// An etcd member on a worker starts before the API exists, so its kubelet cannot wait for an API server to join.
func TestNewClusterWithEtcdOnWorkers(t *testing.T) {
	steps, problems := topology(t,
		clustertest.PlanesFile+"- {name: e1, address: 10.0.0.31, roles: [etcd, worker]}\n"+clustertest.WorkerFile, nil)
	if got := clustertest.Blocking(problems); len(got) > 0 {
		t.Errorf("unexpected blockers: %q", got)
	}
	if !hasNode(steps, "e1") || waitsFor(steps, plan.StepID{Host: "e1", Name: kubelet.Step},
		plan.StepID{Host: "cp1", Name: controlplane.Step}) {
		t.Error("e1 has no Node object, or waits for an API server")
	}
}

func TestNewClusterOfStandaloneControlPlanes(t *testing.T) {
	steps, problems := topology(t, clustertest.StandaloneFile, nil)
	if got := clustertest.Blocking(problems); len(got) > 0 {
		t.Errorf("unexpected blockers: %q", got)
	}
	if !slices.ContainsFunc(problems,
		func(p plan.Finding) bool {
			return p.Severity == plan.Risky && strings.Contains(p.Message, "hostNetwork: true")
		}) {
		t.Errorf("no warning about webhooks: %q", problems)
	}

	planes := []string{"cp1", "cp2", "cp3"}
	workers := []string{"w1", "w2"}
	for name, want := range map[string][]string{etcd.Step: planes, controlplane.Step: planes,
		kubelet.Step: slices.Concat(planes, workers), network.HostStep: workers} {
		if got := clustertest.HostsOf(steps, name); !slices.Equal(got, want) {
			t.Errorf("step %s runs on %q; want %q", name, got, want)
		}
	}

	if hasNode(steps, "cp1") || !hasNode(steps, "w1") {
		t.Error("a control plane has a node, or a worker has none")
	}
}

// In a running cluster, standalone control planes can become nodes; the reverse is refused.
func TestStandaloneIsTakenBack(t *testing.T) {
	plane, worker := alltest.RunningHosts(t)
	plane.Manifests = map[string]string{"etcd.yaml": "x",
		"kube-apiserver.yaml": "registry.k8s.io/kube-apiserver:v1.37.1"}
	was := plane
	was.Joined = false
	file, _, _ := strings.Cut(clustertest.StandaloneFile, "controlPlane")
	steps, problems := topology(t, file, map[string]facts.Kubernetes{"cp1": was, "cp2": was, "cp3": was, "w1": worker,
		"w2": worker})
	if got := clustertest.Blocking(problems); len(got) > 0 || !hasNode(steps, "cp1") {
		t.Errorf("cp1 does not become a node, or there are blockers: %q", got)
	}
	if !waitsFor(steps, plan.StepID{Host: "cp1", Name: approver.Step},
		plan.StepID{Host: "cp1", Name: node.StepOf("cp3")}) {
		t.Error("the approver does not wait for the control planes to become nodes")
	}

	_, problems = topology(t, clustertest.StandaloneFile,
		map[string]facts.Kubernetes{"cp1": plane, "cp2": plane, "cp3": plane,
			"w1": worker, "w2": worker})
	if got := clustertest.Blocking(problems); len(got) != 3 || !strings.Contains(got[0], "controlPlane.standalone") {
		t.Errorf("got blockers %q; want three about controlPlane.standalone", got)
	}
}

// When etcd moves to dedicated hosts, new members are promoted before any API server uses them, and old members are
// removed once no API server uses them. The control planes keep running.
func TestMembersMoveToHostsOfTheirOwn(t *testing.T) {
	plane, worker := alltest.RunningHosts(t)
	is := map[string]facts.Kubernetes{"cp1": plane, "cp2": plane, "cp3": plane, "w1": worker}
	alltest.WithEtcdMembers(is, map[string]string{"cp1": "10.0.0.11", "cp2": "10.0.0.12", "cp3": "10.0.0.13"})
	steps, problems := topology(t, clustertest.DedicatedEtcdFile, is)
	if got := clustertest.Blocking(problems); len(got) > 0 {
		t.Errorf("unexpected blockers: %q", got)
	}
	if got := clustertest.HostsOf(steps, leave.Stop); len(got) > 0 {
		t.Errorf("control planes are stopped on %q", got)
	}

	for i := range 3 {
		plane := fmt.Sprintf("cp%d", i+1)
		serves := plan.StepID{Host: plane, Name: controlplane.Step}
		for _, e := range []string{"e1", "e2", "e3"} {
			if votes := (plan.StepID{Host: "cp1", Name: "etcd member " + e + " votes"}); !waitsFor(steps, serves,
				votes) {
				t.Errorf("%s does not wait for %s", serves, votes)
			}
		}

		for _, other := range []string{"cp1", "cp2", "cp3"} {
			leaves := plan.StepID{Host: "cp1", Name: "etcd member " + other + " leaves"}
			if !waitsFor(steps, leaves, serves) {
				t.Errorf("%s does not wait for %s", leaves, serves)
			}
		}

		if gone := (plan.StepID{Host: plane, Name: leave.Ended}); !waitsFor(steps, gone,
			plan.StepID{Host: "cp1", Name: "etcd member " + plane + " leaves"}) {
			t.Errorf("%s does not wait for its member to be removed", gone)
		}
	}
}

// etcd moves back to the control planes, and the dedicated hosts are removed.
func TestMembersMoveToControlPlanes(t *testing.T) {
	plane, worker := alltest.RunningHosts(t)
	plane.Etcd = facts.Etcd{}
	plane.Manifests = map[string]string{"kube-apiserver.yaml": "registry.k8s.io/kube-apiserver:v1.37.1"}
	is := map[string]facts.Kubernetes{"cp1": plane, "cp2": plane, "cp3": plane, "w1": worker}
	alltest.WithEtcdMembers(is, map[string]string{"e1": "10.0.0.31", "e2": "10.0.0.32", "e3": "10.0.0.33"})
	var leaving []facts.Leaver
	for _, name := range []string{"e2", "e3"} {
		leaving = append(leaving, facts.Leaver{InventoryHost: facts.InventoryHost{Name: name, Roles: []string{"etcd"}},
			Host: &facts.Host{Kubernetes: is[name]}})
	}

	// e1 stays a member, because an existing member has to run the membership changes.
	file := strings.ReplaceAll(clustertest.PlanesFile, "[control-plane]", "[control-plane, etcd]")
	file = strings.Replace(file, "[control-plane, etcd]", "[control-plane]", 1) // three members, including e1
	steps, problems := topology(t, file+"- {name: e1, address: 10.0.0.31, roles: [etcd]}\n"+clustertest.WorkerFile, is,
		leaving...)
	if got := clustertest.Blocking(problems); len(got) > 0 {
		t.Errorf("unexpected blockers: %q", got)
	}
	if got := clustertest.HostsOf(steps, leave.Stop); len(got) > 0 {
		t.Errorf("control planes are stopped on %q", got)
	}

	for _, host := range []string{"e2", "e3"} {
		leaves := plan.StepID{Host: "e1", Name: "etcd member " + host + " leaves"}
		reset := plan.StepID{Host: host, Name: leave.Reset}
		for _, plane := range []string{"cp1", "cp2", "cp3"} {
			if !waitsFor(steps, leaves, plan.StepID{Host: plane, Name: controlplane.Step}) {
				t.Errorf("%s does not wait for the API server of %s", leaves, plane)
			}
		}
		if !waitsFor(steps, reset, leaves) {
			t.Errorf("%s does not wait for %s", reset, leaves)
		}
	}
}

// When an etcd host also becomes a node, its kubelet is configured for the API and its etcd member stays exactly the
// same.
func TestHostOfEtcdBecomesANode(t *testing.T) {
	plane, worker := alltest.RunningHosts(t)
	plane.Etcd = facts.Etcd{}
	plane.Manifests = map[string]string{"kube-apiserver.yaml": "registry.k8s.io/kube-apiserver:v1.37.1"}
	is := map[string]facts.Kubernetes{"cp1": plane, "cp2": plane, "cp3": plane, "w1": worker}
	alltest.WithEtcdMembers(is, map[string]string{"e1": "10.0.0.31", "e2": "10.0.0.32", "e3": "10.0.0.33"})
	member := func(steps []plan.Step) string {
		i := slices.IndexFunc(steps,
			func(s plan.Step) bool { return s.StepID == plan.StepID{Host: "e1", Name: etcd.Step} })
		return fmt.Sprint(steps[i].Resources)
	}

	before, problems := topology(t, clustertest.DedicatedEtcdFile, is)
	joined := strings.Replace(clustertest.DedicatedEtcdFile, "[etcd]}",
		"[etcd, worker], taints: [{key: etcd, effect: NoSchedule}]}", 1)
	after, more := topology(t, joined, is)
	if got := clustertest.Blocking(append(problems, more...)); len(got) > 0 {
		t.Errorf("unexpected blockers: %q", got)
	}
	if member(before) != member(after) {
		t.Errorf("the member changed to\n%s\nfrom\n%s", member(after), member(before))
	}
	if hasNode(before, "e1") || !hasNode(after, "e1") {
		t.Error("e1 was already a node, or does not become one")
	}
}

// If all etcd hosts get new disks, no second cluster is bootstrapped, because the control planes record the first one.
func TestNewDisksOfAllMembers(t *testing.T) {
	plane, worker := alltest.RunningHosts(t)
	plane.Etcd = facts.Etcd{}
	_, problems := topology(t, clustertest.DedicatedEtcdFile,
		map[string]facts.Kubernetes{"cp1": plane, "cp2": plane, "cp3": plane,
			"w1": worker})
	if got := clustertest.Blocking(problems); len(got) == 0 {
		t.Error("nothing blocks a second cluster")
	}
}

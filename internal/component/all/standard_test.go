package all_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/component/clusterobjects"
	"github.com/kubewright/kubewright/internal/component/controlplane"
	"github.com/kubewright/kubewright/internal/component/etcd"
	"github.com/kubewright/kubewright/internal/component/keyring"
	"github.com/kubewright/kubewright/internal/component/kubelet"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// standard returns the steps and findings of the test cluster. Hosts in the given map get those Kubernetes facts, hosts
// listed as unreachable get no facts, and the rest are fresh machines.
func standard(t *testing.T, is map[string]facts.Kubernetes, unreachable ...string) ([]plan.Step, []plan.Finding) {
	t.Helper()
	c := clustertest.RingCluster(t, "")
	w := all.Input{Cluster: c, Hosts: map[string]facts.Host{}}
	for i, h := range c.Hosts {
		// fill in the internal addresses as a session would detect them
		c.Hosts[i].InternalAddresses = []string{h.Address}
		if slices.Contains(unreachable, h.Name) {
			continue
		}
		f := clustertest.Debian(h)
		f.Kubernetes = is[h.Name]
		w.Hosts[h.Name] = f
	}

	w.Keys = keyring.New(clustertest.Machines{}.Fetch).Current(c, w.Hosts)
	steps, problems := all.Standard(clustertest.Everything())(w)
	if err := plan.Check(steps, all.Groups(c)); err != nil {
		t.Error(err)
	}
	return steps, problems
}

func TestStandardOfANewCluster(t *testing.T) {
	steps, problems := standard(t, nil)
	if got := clustertest.Blocking(problems); len(got) > 0 {
		t.Errorf("unexpected blockers: %q", got)
	}

	planes := []string{"cp1", "cp2", "cp3"}
	all := []string{"cp1", "cp2", "cp3", "w1", "w2"}
	for name, want := range map[string][]string{etcd.Step: planes, etcd.Formed: planes, controlplane.Step: planes,
		kubelet.Step:        all,
		clusterobjects.Join: {"cp1"}, clusterobjects.Roles: {"cp1"}} {
		if got := clustertest.HostsOf(steps, name); !slices.Equal(got, want) {
			t.Errorf("step %s runs on %q; want %q", name, got, want)
		}
	}

	for _, o := range objects(steps) {
		if !o.API.New {
			t.Errorf("%s expects an existing API", o.ID())
		}
	}
}

// A healthy kubelet is updated after the static Pods, which it has to stop and start. An unhealthy kubelet is repaired
// first.
func TestStandardOrdersKubelets(t *testing.T) {
	healthy, worker := alltest.RunningHosts(t)
	noKubelet := healthy
	noAPI := healthy
	noKubelet.Kubelet = false
	noAPI.API = false
	steps, problems := standard(t, map[string]facts.Kubernetes{"cp1": healthy, "cp2": noKubelet, "cp3": noAPI,
		"w1": worker, "w2": worker})
	if got := clustertest.Blocking(problems); len(got) > 0 {
		t.Errorf("unexpected blockers: %q", got)
	}

	waits := func(host, step, other string) bool {
		i := slices.IndexFunc(steps, func(s plan.Step) bool { return s.StepID == plan.StepID{Host: host, Name: step} })
		return slices.ContainsFunc(steps[i].Requires, func(c plan.Prerequisite) bool {
			return slices.Contains(c.Of, plan.StepID{Host: host, Name: other})
		})
	}

	for host, last := range map[string]bool{"cp1": true, "cp2": false, "cp3": false} {
		if waits(host, kubelet.Step, controlplane.Step) != last || waits(host, etcd.Step, kubelet.Step) == last ||
			waits(host, controlplane.Step, kubelet.Step) == last {
			t.Errorf("%s: want the kubelet to come last = %t", host, last)
		}
	}
}

// kubeadm-config holds the settings that an upgrade with kubeadm would otherwise remove.
func TestKubeadmIsTold(t *testing.T) {
	steps, _ := standard(t, nil)
	for _, o := range objects(steps) {
		if o.ID().Name != "ConfigMap kube-system/kubeadm-config" {
			continue
		}
		for _, want := range []string{"name: audit-policy-file", "name: authentication-config",
			"name: encryption-provider-config", "hostPath: /etc/kubernetes/encryption.yaml", "pathType: File",
			"hostPath: /var/log/kubernetes/audit", "name: node-cidr-mask-size", "name: quota-backend-bytes"} {
			if !strings.Contains(string(o.Object), want) {
				t.Errorf("%s is missing from %s", want, o.Object)
			}
		}
		return
	}

	t.Error("there is no kubeadm-config")
}

func objects(steps []plan.Step) (list []kubeapi.Object) {
	for _, s := range steps {
		for _, r := range s.Resources {
			if o, ok := r.(kubeapi.Object); ok {
				list = append(list, o)
			}
		}
	}
	return list
}

// An unreachable control plane does not block other hosts, and no step relies on it.
func TestStandardWithAnUnreachableControlPlane(t *testing.T) {
	plane, worker := alltest.RunningHosts(t)
	steps, problems := standard(t, map[string]facts.Kubernetes{"cp2": plane, "cp3": plane, "w1": worker, "w2": worker},
		"cp1")
	if got := clustertest.Blocking(problems); len(got) > 0 {
		t.Errorf("unexpected blockers: %q", got)
	}

	for name, want := range map[string][]string{etcd.Step: {"cp2", "cp3"}, controlplane.Step: {"cp2", "cp3"},
		kubelet.Step: {"cp2", "cp3", "w1", "w2"}, clusterobjects.Roles: {"cp2"}} {
		if got := clustertest.HostsOf(steps, name); !slices.Equal(got, want) {
			t.Errorf("step %s runs on %q; want %q", name, got, want)
		}
	}

	for _, o := range objects(steps) {
		if o.API.New || o.API.Servers[0] != "10.0.0.12:6443" {
			t.Errorf("%s uses the API at %v, new: %t", o.ID(), o.API.Servers, o.API.New)
		}
	}

	// A new cluster is not created until all control planes are reachable.
	if _, problems := standard(t, nil, "cp1"); len(clustertest.Blocking(problems)) == 0 {
		t.Error("a new cluster is created without one of its control planes")
	}
	if steps, problems := standard(t, map[string]facts.Kubernetes{"w1": worker}, "cp1", "cp2",
		"cp3"); len(clustertest.Blocking(problems)) == 0 || len(objects(steps)) > 0 {
		t.Errorf("without control planes, got %d objects and findings %q", len(objects(steps)), problems)
	}
}

func TestExecutor(t *testing.T) {
	ready := facts.Host{Kubernetes: facts.Kubernetes{API: true}}
	for _, tt := range []struct {
		name  string
		hosts map[string]facts.Host
		want  string
	}{
		{"nobody", nil, ""},
		{"only workers", map[string]facts.Host{"w1": ready}, ""},
		{"none is ready", map[string]facts.Host{"cp1": {}, "cp2": {}}, "cp1"},
		{"only the second is reachable", map[string]facts.Host{"cp2": {}}, "cp2"},
		{"the last is ready", map[string]facts.Host{"cp1": {}, "cp2": {}, "cp3": ready}, "cp3"},
		{"all are ready", map[string]facts.Host{"cp1": ready, "cp2": ready, "cp3": ready}, "cp1"},
	} {
		if got := component.Executor(clustertest.RingCluster(t, ""), tt.hosts); got != tt.want {
			t.Errorf("%s: %q; want %q", tt.name, got, tt.want)
		}
	}
}

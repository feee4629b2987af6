package all_test

import (
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/component/controlplane"
	"github.com/kubewright/kubewright/internal/component/keyring"
	"github.com/kubewright/kubewright/internal/component/kubelet"
	"github.com/kubewright/kubewright/internal/component/leave"
	"github.com/kubewright/kubewright/internal/component/loadbalancer"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/host/ospackage"
)

// withEndpoint returns a cluster of three control planes and two workers with the given endpoint.
func withEndpoint(t *testing.T, endpoint string) *cluster.Cluster {
	t.Helper()
	spec, err := v1alpha1.Parse("cluster.yaml", []byte(`apiVersion: kubewright.dev/v1alpha1
kind: Cluster
name: prod
hosts:
- {name: "cp[1-3]", address: "10.0.0.[11-13]", roles: [control-plane]}
- {name: "w[1-2]", address: "10.0.0.[21-22]", roles: [worker]}
endpoint: `+endpoint+"\n"))
	if err != nil {
		t.Fatal(err)
	}
	return &cluster.Cluster{Cluster: spec}
}

const external = "{kind: external, address: 10.0.0.10}"

const vipEndpoint = "{kind: keepalived, address: 10.0.0.10}"

// A new cluster with a virtual IP comes up whichever host holds the VIP: there are no cycles, and no step waits for a
// missing one.
func TestStandardWithAVirtualIP(t *testing.T) {
	for name, c := range map[string]struct {
		more    string
		holders []string
	}{
		"on control planes": {"", []string{"cp1", "cp2", "cp3"}},
		"on load balancers": {"- {name: \"lb[1-2]\", address: \"10.0.0.[31-32]\", roles: [loadbalancer]}\n",
			[]string{"lb1", "lb2"}},
		"on a worker":  {"- {name: lb1, address: 10.0.0.31, roles: [loadbalancer, worker]}\n", []string{"lb1"}},
		"beside local": {"", []string{"cp1", "cp2", "cp3"}},
		"lb1 does not answer": {"- {name: \"lb[1-2]\", address: \"10.0.0.[31-32]\", roles: [loadbalancer]}\n",
			[]string{"lb2"}},
	} {
		t.Run(name, func(t *testing.T) {
			spec, err := v1alpha1.Parse("cluster.yaml",
				[]byte("apiVersion: kubewright.dev/v1alpha1\nkind: Cluster\nname: prod\nendpoint: "+vipEndpoint+
					"\nhosts:\n"+
					"- {name: \"cp[1-3]\", address: \"10.0.0.[11-13]\", roles: [control-plane]}\n"+
					"- {name: \"w[1-2]\", address: \"10.0.0.[21-22]\", roles: [worker]}\n"+c.more))
			if err != nil {
				t.Fatal(err)
			}
			model := &cluster.Cluster{Cluster: spec}
			model.Endpoint.Local = name == "beside local"

			w := all.Input{Cluster: model, Hosts: map[string]facts.Host{}}
			for _, h := range model.Hosts {
				if name == "lb1 does not answer" && h.Name == "lb1" {
					continue
				}
				f := clustertest.Debian(h)
				f.Interfaces = []facts.Interface{{Name: "eth0",
					Addresses: []netip.Prefix{netip.PrefixFrom(f.Addresses[0], 24)}}}
				w.Hosts[h.Name] = f
			}

			w.Keys = keyring.New(clustertest.Machines{}.Fetch).Current(model, w.Hosts)
			steps, problems := all.Standard(clustertest.Everything())(w)
			if got := clustertest.Blocking(problems); len(got) > 0 {
				t.Errorf("unexpected blockers: %q", got)
			}
			if err := plan.Check(steps, all.Groups(model)); err != nil {
				t.Error(err)
			}

			got := slices.DeleteFunc(clustertest.HostsOf(steps, loadbalancer.Step),
				func(host string) bool { return !model.HoldsVIP(*model.Host(host)) })
			if !slices.Equal(got, c.holders) {
				t.Errorf("the VRRP hosts are %q, want %q", got, c.holders)
			}

			for _, s := range steps {
				if s.Name != kubelet.Step || s.Host != "w1" {
					continue
				}
				waits := 0
				for _, condition := range s.Requires {
					if slices.ContainsFunc(condition.Of,
						func(id plan.StepID) bool { return id.Name == loadbalancer.Step }) {
						waits += condition.Needed()
					}
				}

				if waits != 1 {
					t.Errorf("the kubelet of w1 waits for %d load balancers", waits)
				}
			}
		})
	}
}

// Packages change before anything else on a host, so a load balancer's packages must stay installed while the load
// balancer exists.
func TestStandardKeepsTheBalancerThatIsThere(t *testing.T) {
	model := withEndpoint(t, external)
	w := all.Input{Cluster: model, Hosts: map[string]facts.Host{}}
	for _, h := range model.Hosts {
		w.Hosts[h.Name] = clustertest.Debian(h)
	}

	f := w.Hosts["w1"]
	f.EndpointServices.Balancer = true
	w.Hosts["w1"] = f
	w.Keys = keyring.New(clustertest.Machines{}.Fetch).Current(model, w.Hosts)
	steps, _ := all.Standard(withoutHostImages(clustertest.Everything()))(w)
	var have []string
	for _, s := range steps {
		for _, r := range s.Resources {
			if p, ok := r.(ospackage.Packages); ok && slices.Contains(p.Names, "haproxy") {
				have = append(have, s.Host)
			}
		}
	}

	if !slices.Equal(have, []string{"w1"}) {
		t.Errorf("%q have the package haproxy, want w1", have)
	}
}

// runningPlane returns the facts of one of the running control planes cp1, cp2 and cp3, which have one etcd member
// each.
func runningPlane(k facts.Kubernetes, n string) facts.Kubernetes {
	k.Manifests = map[string]string{"kube-apiserver.yaml": "registry.k8s.io/kube-apiserver:v1.37.1",
		"etcd.yaml": "registry.k8s.io/etcd:3.7.3"}
	k.Etcd.Leader = "1"
	k.Etcd.Quorum = true
	k.Etcd.ID = n
	k.Etcd.Members = nil
	for _, n := range []string{"1", "2", "3"} {
		k.Etcd.Members = append(k.Etcd.Members, facts.EtcdMember{ID: n, Name: "cp" + n,
			PeerURLs: []string{"https://10.0.0.1" + n + ":2380"}})
	}
	return k
}

// topologyWith returns the steps and findings for a cluster file, where the listed hosts already run a load balancer.
func topologyWith(t *testing.T, file string, is map[string]facts.Kubernetes, balancers []string,
	leaving ...facts.Leaver) ([]plan.Step, []plan.Finding) {
	t.Helper()
	return topologyFunc(t, file, func(name string, f *facts.Host) {
		f.Kubernetes = is[name]
		f.EndpointServices.Balancer = slices.Contains(balancers, name)
	}, leaving...)
}

// Load balancers that are in use get a new control plane as a backend only once it is running, and the control plane
// being removed waits for that. New load balancers have no clients yet and do not wait.
func TestBalancersHearOfThoseThatCame(t *testing.T) {
	plane, worker := alltest.RunningHosts(t)
	file := strings.Replace(clustertest.PlanesFile, "cp3, address: 10.0.0.13", "cp4, address: 10.0.0.14", 1) +
		clustertest.WorkerFile +
		"- {name: w2, address: 10.0.0.22, roles: [worker]}\n"
	gone := facts.Leaver{InventoryHost: facts.InventoryHost{Name: "cp3", Roles: []string{"control-plane"}},
		Host: &facts.Host{Kubernetes: runningPlane(plane, "3")}}
	steps, problems := topologyWith(t, file, map[string]facts.Kubernetes{"cp1": runningPlane(plane, "1"),
		"cp2": runningPlane(plane, "2"), "w1": worker}, []string{"w1"}, gone)
	if got := clustertest.Blocking(problems); len(got) > 0 {
		t.Fatalf("unexpected blockers: %q", got)
	}

	comes := plan.StepID{Host: "cp4", Name: controlplane.Step}
	told := plan.StepID{Host: "w1", Name: loadbalancer.Step}
	for _, c := range []struct {
		step plan.StepID
		want bool
	}{
		{told, true},
		{plan.StepID{Host: "w2", Name: loadbalancer.Step}, false},
		{plan.StepID{Host: "cp3", Name: leave.Stop}, true},
	} {
		if got := waitsFor(steps, c.step, comes); got != c.want {
			t.Errorf("%s waits for the new control plane: %v; want %v", c.step, got, c.want)
		}
	}

	if waitsFor(steps, plan.StepID{Host: "w1", Name: kubelet.Step}, told) {
		t.Error("the worker's other steps wait too")
	}
}

// Adding a control plane never creates a dependency cycle among steps, whatever the other hosts run. The helper
// function topology checks for cycles.
func TestControlPlanesCome(t *testing.T) {
	plane, worker := alltest.RunningHosts(t)
	broken := runningPlane(plane, "3")
	broken.API = false
	broken.Etcd = facts.Etcd{Data: true, Log: true, InitialCluster: broken.Etcd.InitialCluster,
		Unhealthy: "it does not answer"}
	learner := runningPlane(plane, "3")
	learner.Etcd.Learner = true
	learner.Etcd.Quorum = false
	unserved := runningPlane(plane, "3")
	unserved.API = false

	unserved.Manifests = map[string]string{"etcd.yaml": "registry.k8s.io/etcd:3.7.3"}
	const another = "- {name: cp4, address: 10.0.0.14, roles: [control-plane]}\n"
	two := strings.SplitAfter(clustertest.PlanesFile, "\n")[0] + strings.SplitAfter(clustertest.PlanesFile, "\n")[1]
	three := map[string]facts.Kubernetes{"cp1": runningPlane(plane, "1"), "cp2": runningPlane(plane, "2"),
		"cp3": runningPlane(plane, "3"), "w1": worker}
	with := func(is map[string]facts.Kubernetes, name string, k facts.Kubernetes) map[string]facts.Kubernetes {
		is = maps.Clone(is)
		is[name] = k
		return is
	}

	member := func(n string) facts.Kubernetes {
		k := worker
		k.Formed = true
		k.Kubelet = true
		k.Manifests = map[string]string{"etcd.yaml": "registry.k8s.io/etcd:3.7.3"}
		k.Etcd = runningPlane(plane, n).Etcd
		for i := range k.Etcd.Members {
			k.Etcd.Members[i] = facts.EtcdMember{ID: k.Etcd.Members[i].ID, Name: "e" + k.Etcd.Members[i].ID,
				PeerURLs: []string{"https://10.0.0.3" + k.Etcd.Members[i].ID + ":2380"}}
		}
		return k
	}

	beside := runningPlane(plane, "")
	beside.Etcd = facts.Etcd{}
	beside.Manifests = map[string]string{"kube-apiserver.yaml": "registry.k8s.io/kube-apiserver:v1.37.1"}
	apart := map[string]facts.Kubernetes{"cp1": beside, "cp2": beside, "cp3": beside, "w1": worker, "e1": member("1"),
		"e2": member("2"), "e3": member("3")}
	nodes := strings.ReplaceAll(clustertest.EtcdFile, "[etcd]", "[etcd, worker]")
	for name, c := range map[string]struct {
		file string
		is   map[string]facts.Kubernetes
	}{
		"etcd hosts are workers": {clustertest.PlanesFile + nodes + clustertest.WorkerFile + another, apart},
		"etcd hosts are workers, keepalived": {clustertest.PlanesFile + nodes + clustertest.WorkerFile + another +
			"endpoint: {kind: keepalived, address: 10.0.0.100}\n", apart},
		"a manifest was removed by hand": {clustertest.PlanesFile + clustertest.WorkerFile,
			with(three, "cp3", unserved)},
		"one with a dead member becomes a worker": {two + another +
			"- {name: cp3, address: 10.0.0.13, roles: [worker]}\n" + clustertest.WorkerFile,
			with(three, "cp3", broken)},
		"one with a learner becomes a worker": {two + another +
			"- {name: cp3, address: 10.0.0.13, roles: [worker]}\n" + clustertest.WorkerFile,
			with(three, "cp3", learner)},
		"a worker gets a member for events": {clustertest.PlanesFile + another +
			"- {name: e1, address: 10.0.0.31, roles: [worker, etcd]}\n" +
			"- {name: e2, address: 10.0.0.32, roles: [etcd]}\n" +
			"- {name: e3, address: 10.0.0.33, roles: [etcd]}\n" + clustertest.WorkerFile, apart},
	} {
		t.Run(name, func(t *testing.T) {
			topologyWith(t, c.file, c.is, []string{"w1", "e1", "e2", "e3", "cp1", "cp2", "cp3"})
		})
	}
}

package all

import (
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/clustertest"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/keyring"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/component/controlplane"
	"github.com/kubewright/kubewright/internal/component/kubelet"
	"github.com/kubewright/kubewright/internal/component/leave"
	"github.com/kubewright/kubewright/internal/component/loadbalancer"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/inspect/doctor"
	"github.com/kubewright/kubewright/internal/inspect/preflight"
	"github.com/kubewright/kubewright/internal/inspect/status"
	"github.com/kubewright/kubewright/internal/operation"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/ospackage"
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

func TestAskersOfAnEndpoint(t *testing.T) {
	plane, joined := facts.Host{Kubernetes: facts.Kubernetes{API: true}},
		facts.Host{Kubernetes: facts.Kubernetes{Joined: true}}
	all := map[string]facts.Host{"cp1": plane, "cp2": plane, "cp3": plane, "w1": joined, "w2": joined}
	for _, c := range []struct {
		name, endpoint string
		hosts          map[string]facts.Host
		want           []string
	}{
		{"default endpoint", "{}", all, nil},
		{"workers use it", external, all, []string{"w1", "w2"}},
		{"only users use it", "{kind: external, address: 10.0.0.10, local: true}", all, []string{"cp1"}},
		{"one worker has not joined", external, map[string]facts.Host{"cp2": plane, "w1": {}, "w2": joined},
			[]string{"w2"}},
		{"no worker has joined", external, map[string]facts.Host{"cp2": plane, "cp3": plane}, []string{"cp2"}},
		{"no API server is ready", external, map[string]facts.Host{"cp1": {}, "w1": joined}, nil},
		{"there is no cluster yet", external, nil, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got := preflight.EndpointProbers(withEndpoint(t, c.endpoint), c.hosts); !slices.Equal(got, c.want) {
				t.Errorf("%q, want %q", got, c.want)
			}
		})
	}
}

func TestUnreachableEndpoint(t *testing.T) {
	c := withEndpoint(t, external)
	if list := preflight.UnreachableEndpoint(c, []string{"w1", "w2"}, nil); list != nil {
		t.Errorf("well: %v", list)
	}
	list := preflight.UnreachableEndpoint(c, []string{"w1", "w2"}, map[string]string{"w2": "10.0.0.10:6443: connection refused"})
	const want = "none of the cluster's API servers responds at the endpoint 10.0.0.10:6443 (probed from w2): " +
		"connection refused"
	if len(list) != 1 || list[0].Blocks || !list[0].Careful || list[0].Message != want ||
		!strings.Contains(list[0].Remedy, "kubewright endpoint config") {
		t.Errorf("unreachable from one host: got %+v", list)
	}
}

func TestStatusOfAnExternalEndpoint(t *testing.T) {
	const way = "http-answers 10.0.0.10:6443"
	for _, c := range []struct {
		name, endpoint string
		unhealthy      map[string]map[string]string
		ways           []status.BalancerStatus
		balancers      int
	}{
		{"well", external, nil, []status.BalancerStatus{{Host: "w1", State: status.Healthy}, {Host: "w2", State: status.Healthy}}, 0},
		{"unreachable from one host", external, map[string]map[string]string{"w2": {way: "no route to host"}},
			[]status.BalancerStatus{{Host: "w1", State: status.Healthy}, {Host: "w2", State: status.Unhealthy, Why: "no route to host"}}, 0},
		{"only for users", "{kind: external, address: 10.0.0.10, local: true}", nil,
			[]status.BalancerStatus{
				{Host: "cp1", State: status.Healthy}, {Host: "cp2", State: status.Healthy}, {Host: "cp3", State: status.Healthy}}, 2},
		{"none", "{}", nil, nil, 2},
	} {
		t.Run(c.name, func(t *testing.T) {
			model := withEndpoint(t, c.endpoint)
			v := status.statusData{cluster: model, unhealthy: c.unhealthy, hosts: map[string]facts.Host{},
				found: map[string]resource.Found{}}
			for _, h := range model.Hosts {
				v.hosts[h.Name] = facts.Host{}
				_, probes := Input{}.contents().Health(model, h)
				asks := slices.ContainsFunc(probes, func(p resource.Probe) bool { return p.ID().String() == way })
				if told := slices.ContainsFunc(c.ways, func(w status.BalancerStatus) bool {
					return w.Host == h.Name
				}); asks != told {
					t.Errorf("%s runs the probe: %t, and appears in the status: %t", h.Name, asks, told)
				}
			}
			s := v.endpoint()
			if !slices.Equal(s.Paths, c.ways) || len(s.Balancers) != c.balancers {
				t.Errorf("got %+v", s)
			}
		})
	}
}

const vipEndpoint = "{kind: keepalived, address: 10.0.0.10}"

// Status shows the holder of the virtual IP, and reports an error if there is none or more than one.
func TestVRRPHosts(t *testing.T) {
	has := facts.Host{Identity: facts.Identity{Cluster: "c"}, Addresses: []netip.Addr{netip.MustParseAddr("10.0.0.10")}}
	none := facts.Host{Identity: facts.Identity{Cluster: "c"}}
	for _, c := range []struct {
		name    string
		hosts   map[string]facts.Host
		holders []string
		wrong   string
	}{
		{"one", map[string]facts.Host{"cp1": none, "cp2": has, "cp3": none}, []string{"cp2"}, ""},
		{"two", map[string]facts.Host{"cp1": has, "cp2": none, "cp3": has}, []string{"cp1", "cp3"},
			"cp1, cp3 hold the virtual IP (VIP) of the API, 10.0.0.10:6443, at the same time"},
		{"nobody", map[string]facts.Host{"cp1": none, "cp2": none, "cp3": none}, nil,
			"no host holds the virtual IP (VIP) of the API, 10.0.0.10:6443"},
		{"the unreachable host may hold it", map[string]facts.Host{"cp1": none, "cp2": none}, nil, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			model := withEndpoint(t, vipEndpoint)
			v := status.statusData{cluster: model, hosts: c.hosts, missing: map[string]string{"cp3": "no route to host"},
				apiHost: "cp1"}
			e := v.endpoint()
			if !slices.Equal(e.Holders, c.holders) || len(e.Balancers) != 3 || len(e.Paths) != 2 ||
				e.Public != "10.0.0.10:6443" {
				t.Errorf("got %+v", e)
			}
			f := &status.findingList{}
			v.addVIPFindings(f, e)
			if c.wrong == "" && len(f.list) > 0 || c.wrong != "" && (len(f.list) != 1 || f.list[0].Message != c.wrong ||
				f.list[0].Remedy == "") {
				t.Errorf("got findings %+v", f.list)
			}
		})
	}
}

// The virtual IP is probed for conflicts only if no host of the cluster can be holding it.
func TestAskedForTheFloatingAddress(t *testing.T) {
	none := facts.Host{}
	all := map[string]facts.Host{"cp1": none, "cp2": none, "cp3": none, "w1": none, "w2": none}
	held := maps.Clone(all)
	held["cp3"] = facts.Host{Addresses: []netip.Addr{netip.MustParseAddr("10.0.0.10")}}
	for _, c := range []struct {
		name, endpoint, host string
		hosts                map[string]facts.Host
		missing              map[string]string
		asked                int
	}{
		{"no host holds it", vipEndpoint, "cp1", all, nil, 1},
		{"a host holds it", vipEndpoint, "cp1", held, nil, 0},
		{"a host is unreachable", vipEndpoint, "cp1", all, map[string]string{"cp2": "x"}, 0},
		{"not a VRRP host", vipEndpoint, "w1", all, nil, 0},
		{"another kind", external, "cp1", all, nil, 0},
	} {
		v := doctor.surveyResult{cluster: withEndpoint(t, c.endpoint), hosts: c.hosts, missing: c.missing}
		if got := v.unclaimedVIP(*v.cluster.Host(c.host)); len(got) != c.asked {
			t.Errorf("%s: %v", c.name, got)
		}
	}
}

func TestPortsOfHolders(t *testing.T) {
	for endpoint, want := range map[string]string{
		"{}":        "6443/tcp kube-apiserver",
		vipEndpoint: "6443/tcp kube-apiserver, 16443/tcp haproxy, 16444/tcp haproxy",
	} {
		c := withEndpoint(t, endpoint)
		var got []string
		for _, p := range preflight.ListenPorts(declared(c), *c.Host("cp1")) {
			if p.Process == "haproxy" || p.Process == "kube-apiserver" {
				got = append(got, p.String()+" "+p.Process)
			}
		}
		if strings.Join(got, ", ") != want {
			t.Errorf("%s: %q, want %s", endpoint, got, want)
		}
	}
}

func TestJoinByAnEndpoint(t *testing.T) {
	for endpoint, want := range map[string]string{
		"{}":        "10.0.0.12 api.prod.internal",
		external:    "10.0.0.10 api.prod.internal",
		vipEndpoint: "10.0.0.10 api.prod.internal",
		"{kind: external, address: 10.0.0.10, local: true}": "10.0.0.12 api.prod.internal",
		"{kind: external, address: api.example.com}":        "",
	} {
		if j := operation.joinInstructions(withEndpoint(t, endpoint), "cp2", nil,
			kubeapi.MadeToken{Token: "t"}); j.Hosts != want {
			t.Errorf("%s: %q, want %q", endpoint, j.Hosts, want)
		}
	}
}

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
			w := Input{Cluster: model, Hosts: map[string]facts.Host{}}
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
			steps, problems := Standard(clustertest.Everything())(w)
			if got := clustertest.Blocking(problems); len(got) > 0 {
				t.Errorf("unexpected blockers: %q", got)
			}
			if err := plan.Check(steps, Groups(model)); err != nil {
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
	w := Input{Cluster: model, Hosts: map[string]facts.Host{}}
	for _, h := range model.Hosts {
		w.Hosts[h.Name] = clustertest.Debian(h)
	}
	f := w.Hosts["w1"]
	f.Ways.Balancer = true
	w.Hosts["w1"] = f
	w.Keys = keyring.New(clustertest.Machines{}.Fetch).Current(model, w.Hosts)
	steps, _ := Standard(withoutHostImages(clustertest.Everything()))(w)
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
	k.Etcd.Leader, k.Etcd.Quorum, k.Etcd.ID, k.Etcd.Members = "1", true, n, nil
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
		f.Ways.Balancer = slices.Contains(balancers, name)
	}, leaving...)
}

// Load balancers that are in use get a new control plane as a backend only once it is running, and the control plane
// being removed waits for that. New load balancers have no clients yet and do not wait.
func TestBalancersHearOfThoseThatCame(t *testing.T) {
	plane, worker := alltest.RunningHosts(t)
	file := strings.Replace(clustertest.PlanesFile, "cp3, address: 10.0.0.13", "cp4, address: 10.0.0.14", 1) + clustertest.WorkerFile +
		"- {name: w2, address: 10.0.0.22, roles: [worker]}\n"
	gone := facts.Leaver{InventoryHost: facts.InventoryHost{Name: "cp3", Roles: []string{"control-plane"}},
		Host: &facts.Host{Kubernetes: runningPlane(plane, "3")}}
	steps, problems := topologyWith(t, file, map[string]facts.Kubernetes{"cp1": runningPlane(plane, "1"),
		"cp2": runningPlane(plane, "2"), "w1": worker}, []string{"w1"}, gone)
	if got := clustertest.Blocking(problems); len(got) > 0 {
		t.Fatalf("unexpected blockers: %q", got)
	}
	comes, told := plan.StepID{Host: "cp4", Name: controlplane.Step}, plan.StepID{Host: "w1", Name: loadbalancer.Step}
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
	broken.API, broken.Etcd = false, facts.Etcd{Data: true, Log: true, InitialCluster: broken.Etcd.InitialCluster,
		Unhealthy: "it does not answer"}
	learner := runningPlane(plane, "3")
	learner.Etcd.Learner, learner.Etcd.Quorum = true, false
	unserved := runningPlane(plane, "3")
	unserved.API, unserved.Manifests = false, map[string]string{"etcd.yaml": "registry.k8s.io/etcd:3.7.3"}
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
		k.Formed, k.Kubelet, k.Manifests, k.Etcd = true, true,
			map[string]string{"etcd.yaml": "registry.k8s.io/etcd:3.7.3"}, runningPlane(plane, n).Etcd
		for i := range k.Etcd.Members {
			k.Etcd.Members[i] = facts.EtcdMember{ID: k.Etcd.Members[i].ID, Name: "e" + k.Etcd.Members[i].ID,
				PeerURLs: []string{"https://10.0.0.3" + k.Etcd.Members[i].ID + ":2380"}}
		}
		return k
	}
	beside := runningPlane(plane, "")
	beside.Etcd, beside.Manifests = facts.Etcd{},
		map[string]string{"kube-apiserver.yaml": "registry.k8s.io/kube-apiserver:v1.37.1"}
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
		"a manifest was removed by hand": {clustertest.PlanesFile + clustertest.WorkerFile, with(three, "cp3", unserved)},
		"one with a dead member becomes a worker": {two + another +
			"- {name: cp3, address: 10.0.0.13, roles: [worker]}\n" + clustertest.WorkerFile, with(three, "cp3", broken)},
		"one with a learner becomes a worker": {two + another +
			"- {name: cp3, address: 10.0.0.13, roles: [worker]}\n" + clustertest.WorkerFile, with(three, "cp3", learner)},
		"a worker gets a member for events": {clustertest.PlanesFile + another +
			"- {name: e1, address: 10.0.0.31, roles: [worker, etcd]}\n- {name: e2, address: 10.0.0.32, roles: [etcd]}\n" +
			"- {name: e3, address: 10.0.0.33, roles: [etcd]}\n" + clustertest.WorkerFile, apart},
	} {
		t.Run(name, func(t *testing.T) {
			topologyWith(t, c.file, c.is, []string{"w1", "e1", "e2", "e3", "cp1", "cp2", "cp3"})
		})
	}
}

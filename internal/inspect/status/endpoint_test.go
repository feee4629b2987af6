package status

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/inspect/inspecttest"
	"github.com/kubewright/kubewright/internal/resource"
)

const external = "{kind: external, address: 10.0.0.10}"

const vipEndpoint = "{kind: keepalived, address: 10.0.0.10}"

func TestStatusOfAnExternalEndpoint(t *testing.T) {
	const way = "http-answers 10.0.0.10:6443"
	well := Result{State: Healthy}
	lost := condition.Condition{Message: "no route to host"}
	for _, c := range []struct {
		name, endpoint string
		unhealthy      map[string]condition.Set
		ways           []BalancerStatus
		balancers      int
	}{
		{"well", external, nil, []BalancerStatus{{"w1", well}, {"w2", well}}, 0},
		{"unreachable from one host", external, map[string]condition.Set{"w2": {way: lost}},
			[]BalancerStatus{{"w1", well}, {"w2", Result{State: Unhealthy, Why: "no route to host", fault: lost}}}, 0},
		{"only for users", "{kind: external, address: 10.0.0.10, local: true}", nil,
			[]BalancerStatus{
				{"cp1", well}, {"cp2", well}, {"cp3", well}}, 2},
		{"none", "{}", nil, nil, 2},
	} {
		t.Run(c.name, func(t *testing.T) {
			model := inspecttest.Cluster(t, "endpoint: "+c.endpoint)
			v := statusData{cluster: model, unhealthy: c.unhealthy, hosts: map[string]facts.Host{},
				found: map[string]resource.Found{}}
			for _, h := range model.Hosts {
				v.hosts[h.Name] = facts.Host{}
				_, probes := all.Declared().Health(model, h)
				asks := slices.ContainsFunc(probes, func(p resource.Probe) bool { return p.ID().String() == way })
				if told := slices.ContainsFunc(c.ways, func(w BalancerStatus) bool {
					return w.Host == h.Name
				}); asks != told {
					t.Errorf("%s runs the probe: %t, and appears in the status: %t", h.Name, asks, told)
				}
			}

			s := v.endpoint()
			if !slices.Equal(s.Paths, c.ways) || len(s.Balancers) != c.balancers {
				t.Errorf("endpoint() = %+v; want the paths %+v and %d load balancers", s, c.ways, c.balancers)
			}
		})
	}
}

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
		{"no holder", map[string]facts.Host{"cp1": none, "cp2": none, "cp3": none}, nil,
			"no host holds the virtual IP (VIP) of the API, 10.0.0.10:6443"},
		{"the unreachable host may hold it", map[string]facts.Host{"cp1": none, "cp2": none}, nil, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			model := inspecttest.Cluster(t, "endpoint: "+vipEndpoint)
			v := statusData{cluster: model, hosts: c.hosts, apiHost: "cp1",
				missing: facts.UnreachableHosts{"cp3": {Detail: "no route to host"}}}
			e := v.endpoint()
			if !slices.Equal(e.Holders, c.holders) || len(e.Balancers) != 3 || len(e.Paths) != 2 ||
				e.Public != "10.0.0.10:6443" {
				t.Errorf("endpoint() = %+v; want the holders %q, 3 load balancers, 2 paths and 10.0.0.10:6443", e,
					c.holders)
			}

			f := checker{statusData: &v}
			f.addVIPFindings(e)
			if (c.wrong == "" && len(f.list) > 0) ||
				(c.wrong != "" && (len(f.list) != 1 || f.list[0].Message != c.wrong || f.list[0].Remedy == "")) {
				t.Errorf("got findings %+v", f.list)
			}
		})
	}
}

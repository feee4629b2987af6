package assess_test

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/assess"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
	"github.com/kubewright/kubewright/internal/resource/probe/measure"
)

// hostsOf returns the facts of a cluster's hosts, of which the first ones have joined.
func hostsOf(c *cluster.Cluster, joined int) map[string]facts.Host {
	hosts := map[string]facts.Host{}
	for i, h := range c.Hosts {
		f := facts.Host{Addresses: lists.Map(h.InternalAddresses, netip.MustParseAddr)}
		if i < joined {
			f.Identity.Cluster = "id"
			f.Kubernetes.Formed = true
		}
		hosts[h.Name] = f
	}
	return hosts
}

// dropping simulates a network that drops the packets whose "SENDER>ADDRESS:PORT" contains rule. The lost host returns
// no results.
func dropping(c *cluster.Cluster, rule, lost string) assess.Collect {
	return func(reports map[string][]resource.Report) map[string]resource.Found {
		all := map[string]resource.Found{}
		for host, list := range reports {
			var result any = true
			switch r := list[0].(type) {
			case kernel.ReachReport:
				result = lists.Map(r.Targets, func(to measure.Target) measure.Reached {
					if strings.Contains(host+">"+to.At.String(), rule) {
						return measure.Reached{Target: to, Obstacle: measure.NoAnswer, Why: "no response"}
					}
					return measure.Reached{Target: to}
				})
			case kernel.AwaitUDPReport:
				result = lists.Filter(r.Texts, func(from string) bool {
					return strings.Contains(from+">"+c.Host(host).Address+":8472", rule)
				})
			}

			var found resource.Found
			if host != lost {
				found.Add(list[0].ID(), result, nil)
			}
			all[host] = found
		}
		return all
	}
}

func TestClosedPortsBlockNewHosts(t *testing.T) {
	for name, c := range map[string]struct {
		file, rule, down, lost, ufw string
		joined                      int
		warns                       bool
		blocked, want               string
	}{
		"open": {rule: "nothing"},
		"etcd": {rule: ":2380",
			want: "2380/tcp from cp2 to cp1 (10.0.0.11: no response), cp3 to cp1, cp1 to cp2 and 3 more"},
		"UDP between workers": {rule: "w1>10.0.0.22", want: "8472/udp from w1 to w2 (10.0.0.22: no packet arrived)"},
		"no VXLAN":            {rule: ":8472", file: "network: {flannel: {backend: host-gw}}"},
		"optional VXLAN":      {rule: ":8472", file: "network: {flannel: {directRouting: true}}"},
		"from a joining host": {rule: "w2>", joined: 4, blocked: "w2",
			want: "6443/tcp from w2 to cp1 (10.0.0.11: no response), w2 to cp2, w2 to cp3"},
		"to one etcd member": {rule: "cp3>10.0.0.11:2380", joined: 2, blocked: "cp3",
			want: "2380/tcp from cp3 to cp1 (10.0.0.11: no response)"},
		"to a sick member": {warns: true, rule: "10.0.0.11", joined: 4, blocked: "w2",
			want: "6443/tcp from w2 to cp1 (10.0.0.11: no response)"},
		"from a sick member": {warns: true, rule: "cp1>", joined: 4, blocked: "w2",
			want: "10250/tcp from cp1 to w2 (10.0.0.22: no response); " +
				"8472/udp from cp1 to w2 (10.0.0.22: no packet arrived)"},
		"a host is down":   {rule: "10.0.0.13", down: "cp3"},
		"a server is lost": {rule: "10.0.0.13", lost: "cp3"},
		"a sender is lost": {rule: "cp3>", lost: "cp3"},
		"apply opens ufw":  {rule: "10.0.0.13", ufw: "cp3"},
		"apply stops ufw":  {rule: "cp3>", ufw: "cp3", file: "hostPreparation: {firewall: disable}"},
		"apply leaves ufw": {rule: "w1>10.0.0.13", ufw: "cp3", file: "hostPreparation: {firewall: leave}",
			want: "6443/tcp from w1 to cp3 (10.0.0.13: no response)"},
	} {
		spec := clustertest.Addressed(t, c.file)
		hosts := hostsOf(spec, c.joined)
		delete(hosts, c.down)
		if f, ok := hosts[c.ufw]; ok {
			f.Firewall = "ufw"
			hosts[c.ufw] = f
		}

		got := assess.ClosedPorts(spec, hosts, assess.ProbeConnections(
			assess.Connections(spec, hosts, assess.IsNew), dropping(spec, c.rule, c.lost)))
		if c.want == "" && len(got) == 0 {
			continue
		}
		if len(got) != 1 || got[0].Blocks() == c.warns || got[0].Host != c.blocked ||
			got[0].Message != "required ports are unreachable: "+c.want {
			t.Errorf("%s: got %v; want %q for host %q", name, got, c.want, c.blocked)
		}
	}
}

func TestConnectionsGrowLinearly(t *testing.T) {
	for workers, tested := range map[int]int{10: 10, 400: 400, 4990: 499} {
		c := clustertest.Addressed(t, "")
		c.Hosts = c.Hosts[:3]
		for i := range workers {
			c.Hosts = append(c.Hosts, v1alpha1.Host{Name: fmt.Sprint("w", i), Roles: []v1alpha1.Role{v1alpha1.Worker},
				InternalAddresses: []string{fmt.Sprintf("10.1.%d.%d", i/256, i%256)}})
		}

		if got := len(assess.Connections(c, hostsOf(c, 3), assess.IsNew)); got != 10*tested {
			t.Errorf("%d workers join: %d connections; want %d", workers, got, 10*tested)
		}
		assess.ProbeConnections(assess.Connections(c, hostsOf(c, len(c.Hosts)), assess.IsNew),
			func(map[string][]resource.Report) map[string]resource.Found {
				t.Error("hosts were queried although none is new")
				return nil
			})
	}
}

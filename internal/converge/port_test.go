package converge

import (
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kernel"
)

// declared is a cluster with the standard components.
func declared(c *cluster.Cluster) component.Context {
	return component.Context{Cluster: c, All: Input{}.contents()}
}

// twoHosts is a cluster of cp1 and w1, with more of a cluster file.
func twoHosts(t *testing.T, more string) *cluster.Cluster {
	t.Helper()
	spec, err := v1alpha1.Parse("cluster.yaml", []byte(`apiVersion: kubewright.dev/v1alpha1
kind: Cluster
name: test
hosts:
- {name: cp1, address: 10.0.0.11, roles: [control-plane]}
- {name: w1, address: 10.0.0.21, roles: [worker]}
`+more))
	if err != nil {
		t.Fatal(err)
	}
	return &cluster.Cluster{Cluster: spec}
}

// planned is the resource of a type that steps have for a host; the zero value if there is none.
func planned[T resource.Resource](steps []plan.Step, host string) (none T) {
	for _, s := range steps {
		for _, r := range s.Resources {
			if r, ok := r.(T); ok && s.Host == host {
				return r
			}
		}
	}
	return none
}

// opened is what the firewall of a host is told to let in.
func opened(c *cluster.Cluster, host string, f facts.Host) []string {
	f.Firewall = "ufw"
	in := declared(c)
	in.Hosts, in.Bundle = map[string]facts.Host{host: f}, everything()
	steps, _ := componentSteps(in, true, omissions{})
	rules := planned[kernel.FirewallPorts](steps, host)
	return slices.Concat(rules.Ports, rules.Protocols)
}

// A host with static Pods and no Node object is asked for nothing but those; metrics-server is asked on its host then.
func TestOpenPortsOfHostsWithoutNodeObjects(t *testing.T) {
	c := twoHosts(t, "controlPlane: {standalone: true}\n")
	c.Hosts = append(c.Hosts, v1alpha1.Host{Name: "e1", Roles: []v1alpha1.Role{v1alpha1.Etcd}})
	for host, want := range map[string]string{
		"cp1": "6443/tcp 10270/tcp", "e1": "2379-2380/tcp",
		"w1": "4443/tcp 8472/udp 10250/tcp 10256/tcp 30000-32767/tcp 30000-32767/udp",
	} {
		if got := strings.Join(opened(c, host, facts.Host{}), " "); got != want {
			t.Errorf("%s has %q open; want %q", host, got, want)
		}
	}
}

func TestOpenPorts(t *testing.T) {
	for _, c := range []struct {
		name, more  string
		has, hasNot []string // of cp1
	}{
		{"defaults", "", []string{"6443/tcp", "8472/udp", "10250/tcp"}, nil},
		{"another port of the API", "apiServer: {port: 7443}\n", []string{"7443/tcp"}, []string{"6443/tcp"}},
		{"another port of VXLAN", "network: {flannel: {port: 4789}}\n", []string{"4789/udp"}, []string{"8472/udp"}},
		{"routes", "network: {flannel: {backend: host-gw}}\n", []string{"6443/tcp"}, []string{"8472/udp", ""}},
		{"other ports of Services", "apiServer: {extraArgs: {service-node-port-range: 20000-20100}}\n",
			[]string{"20000-20100/tcp", "20000-20100/udp", "10256/tcp"}, []string{"30000-32767/tcp"}},
		{"no kube-proxy", "kubeProxy: {disabled: true}\n", []string{"30000-32767/tcp"}, []string{"10256/tcp", ""}},
		{"a virtual IP", "endpoint: {kind: keepalived, address: 10.0.0.10}\n", []string{"6443/tcp", "16443/tcp",
			"vrrp"}, []string{"9000/tcp"}},
		{"with statistics",
			"endpoint: {kind: keepalived, address: 10.0.0.10, keepalived: {balancerPort: 8443, statistics: " +
				"{credentials: {username: a, passwordFile: motd}}}}\n",
			[]string{"8443/tcp", "9000/tcp", "vrrp"}, []string{"16443/tcp"}},
		{"a load balancer of the user's", "endpoint: {kind: external, address: 10.0.0.10}\n", []string{"6443/tcp"},
			[]string{"16443/tcp", "0/tcp", "vrrp"}},
		{"etcd", "", []string{"2379-2380/tcp"}, []string{"2379/tcp", "2380/tcp", ""}},
		{"etcd at ports of the user's", "etcd: {clientPort: 4001, peerPort: 7001}\n", []string{"4001/tcp", "7001/tcp"},
			[]string{"2379-2380/tcp", ""}},
		{"a time server", "timeSync: {mode: chrony}\n", []string{"123/udp"}, nil},
		{"a network of the user's", "network: {plugin: none}\n", []string{"6443/tcp"}, []string{"8472/udp", ""}},
	} {
		t.Run(c.name, func(t *testing.T) {
			open := opened(twoHosts(t, c.more), "cp1", facts.Host{SetClock: true})
			for _, p := range c.has {
				if !slices.Contains(open, p) {
					t.Errorf("%s is not among %q", p, open)
				}
			}
			for _, p := range c.hasNot {
				if slices.Contains(open, p) {
					t.Errorf("%q is among %q", p, open)
				}
			}
		})
	}
}

// What a host carries that is to go stays reachable until it has gone: members of etcd that lose each other lose the
// quorum, and others are led to an API server that ends.
func TestPortsStayOpenForWhatIsThere(t *testing.T) {
	static := func(k facts.Kubernetes) facts.Host { return facts.Host{Kubernetes: k} }
	for _, c := range []struct {
		name, more, want string // of w1, beside those of workers
		host             facts.Host
	}{
		{"nothing", "", "", facts.Host{}},
		{"a member", "", "2379-2380/tcp",
			static(facts.Kubernetes{Etcd: facts.Etcd{ClientURL: "https://10.0.0.21:2379",
				PeerURL: "https://10.0.0.21:2380"}})},
		{"a member in two families", "", "2379-2380/tcp", static(facts.Kubernetes{Etcd: facts.Etcd{
			ClientURL: "https://10.0.0.21:2379,https://[fd00::21]:2379", PeerURL: "https://[fd00::21]:2380"}})},
		{"a member at ports of the user's", "", "4001/tcp 7001/tcp",
			static(facts.Kubernetes{Etcd: facts.Etcd{ClientURL: "https://10.0.0.21:4001",
				PeerURL: "https://10.0.0.21:7001"}})},
		{"a member for events", "", "2382-2383/tcp",
			static(facts.Kubernetes{Events: facts.Etcd{ClientURL: "https://10.0.0.21:2382",
				PeerURL: "https://10.0.0.21:2383"}})},
		{"data of a member that ended", "", "", static(facts.Kubernetes{Etcd: facts.Etcd{Data: true, Log: true}})},
		{"an API server", "", "6443/tcp",
			static(facts.Kubernetes{Manifests: map[string]string{"kube-apiserver.yaml": "kube-apiserver:1"}})},
		{"an API server at another port", "apiServer: {port: 7443}\n", "7443/tcp",
			static(facts.Kubernetes{Manifests: map[string]string{"kube-apiserver.yaml": "kube-apiserver:1"}})},
		{"a load balancer for itself", "", "", facts.Host{Ways: facts.Ways{Balancer: true}}},
		{"a load balancer for others", "", "8443/tcp 9000/tcp vrrp",
			facts.Host{Ways: facts.Ways{Balancer: true, Address: true, Ports: []int{8443, 9000}}}},
	} {
		t.Run(c.name, func(t *testing.T) {
			model := twoHosts(t, c.more)
			worker := opened(model, "w1", facts.Host{})
			got := opened(model, "w1", c.host)
			want := slices.Concat(worker, strings.Fields(c.want))
			slices.Sort(got)
			slices.Sort(want)
			if !slices.Equal(got, want) {
				t.Errorf("%q are open, want %q", got, want)
			}
		})
	}
	model := twoHosts(t, "endpoint: {kind: keepalived, address: 10.0.0.10}\n")
	whole := static(facts.Kubernetes{Manifests: map[string]string{"kube-apiserver.yaml": "kube-apiserver:1"},
		Etcd: facts.Etcd{ClientURL: "https://10.0.0.11:2379", PeerURL: "https://10.0.0.11:2380"}})
	whole.Ways = facts.Ways{Balancer: true, Address: true, Ports: []int{16443}}
	if got, want := opened(model, "cp1", whole), opened(model, "cp1", facts.Host{}); !slices.Equal(got, want) {
		t.Errorf("on a host that stays what it is, %q are open, want %q", got, want)
	}
}

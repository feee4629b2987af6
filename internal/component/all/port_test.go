package all_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/firewall"
)

// declared returns the context of a cluster with the standard components.
func declared(c *cluster.Cluster) component.Context {
	return component.Context{Cluster: c, All: all.Declared()}
}

// twoHosts returns a cluster of the hosts cp1 and w1, with the given text appended to its cluster file.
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

// planned returns the first resource of type T in the steps of a host, or the zero value.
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

// opened returns the ports and protocols that are opened in a host's firewall.
func opened(c *cluster.Cluster, host string, f facts.Host) []string {
	f.Firewall = "ufw"
	in := declared(c)
	in.Hosts = map[string]facts.Host{host: f}
	in.Bundle = bundle.NewSet(clustertest.Everything())
	steps := all.HostSteps(in)
	rules := planned[firewall.Ports](steps, host)
	return slices.Concat(rules.Ports, rules.Protocols)
}

// A host without a Node object opens only the ports of its static Pods. metrics-server then listens on its node's host
// network.
func TestOpenPortsOfHostsWithoutNodeObjects(t *testing.T) {
	c := twoHosts(t, "controlPlane: {standalone: true}\n")
	c.Hosts = append(c.Hosts, v1alpha1.Host{Name: "e1", Roles: []v1alpha1.Role{v1alpha1.Etcd}})
	for host, want := range map[string]string{
		"cp1": "6443/tcp 10270/tcp 10275/tcp", "e1": "2379-2380/tcp 10275/tcp",
		"w1": "4443/tcp 8472/udp 10250/tcp 10256/tcp 10275/tcp 30000-32767/tcp 30000-32767/udp",
	} {
		if got := strings.Join(opened(c, host, facts.Host{}), " "); got != want {
			t.Errorf("%s has %q open; want %q", host, got, want)
		}
	}
}

func TestOpenPorts(t *testing.T) {
	for _, c := range []struct {
		name, more  string
		has, hasNot []string // ports that must and must not be open on cp1
	}{
		{"defaults", "", []string{"6443/tcp", "8472/udp", "10250/tcp", "10275/tcp"}, nil},
		{"no sharing", "hostPreparation: {shareBundle: false}\n", []string{"6443/tcp"}, []string{"10275/tcp"}},
		{"custom API port", "apiServer: {port: 7443}\n", []string{"7443/tcp"}, []string{"6443/tcp"}},
		{"custom VXLAN port", "network: {flannel: {port: 4789}}\n", []string{"4789/udp"}, []string{"8472/udp"}},
		{"routes", "network: {flannel: {backend: host-gw}}\n", []string{"6443/tcp"}, []string{"8472/udp", ""}},
		{"custom NodePort range", "apiServer: {extraArgs: {service-node-port-range: 20000-20100}}\n",
			[]string{"20000-20100/tcp", "20000-20100/udp", "10256/tcp"}, []string{"30000-32767/tcp"}},
		{"no kube-proxy", "kubeProxy: {disabled: true}\n", []string{"30000-32767/tcp"}, []string{"10256/tcp", ""}},
		{"a virtual IP", "endpoint: {kind: keepalived, address: 10.0.0.10}\n", []string{"6443/tcp", "16443/tcp",
			"vrrp"}, []string{"9000/tcp"}},
		{"with statistics",
			"endpoint: {kind: keepalived, address: 10.0.0.10, keepalived: {balancerPort: 8443, statistics: " +
				"{credentials: {username: a, passwordFile: motd}}}}\n",
			[]string{"8443/tcp", "9000/tcp", "vrrp"}, []string{"16443/tcp"}},
		{"external load balancer", "endpoint: {kind: external, address: 10.0.0.10}\n", []string{"6443/tcp"},
			[]string{"16443/tcp", "0/tcp", "vrrp"}},
		{"etcd", "", []string{"2379-2380/tcp"}, []string{"2379/tcp", "2380/tcp", ""}},
		{"custom etcd ports", "etcd: {clientPort: 4001, peerPort: 7001}\n", []string{"4001/tcp", "7001/tcp"},
			[]string{"2379-2380/tcp", ""}},
		{"a time server", "timeSync: {mode: chrony}\n", []string{"123/udp"}, nil},
		{"user's network plugin", "network: {plugin: none}\n", []string{"6443/tcp"}, []string{"8472/udp", ""}},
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

// The firewall ports of a component that is about to be removed stay open until it is gone. Otherwise etcd members
// would lose their quorum, and clients would be cut off from an API server that is still in use.
func TestPortsStayOpenForWhatIsThere(t *testing.T) {
	static := func(k facts.Kubernetes) facts.Host { return facts.Host{Kubernetes: k} }
	for _, c := range []struct {
		name, more, want string // ports on w1, in addition to the usual worker ports
		host             facts.Host
	}{
		{"nothing", "", "", facts.Host{}},
		{"a member", "", "2379-2380/tcp",
			static(facts.Kubernetes{Etcd: facts.Etcd{ClientURL: "https://10.0.0.21:2379",
				PeerURL: "https://10.0.0.21:2380"}})},
		{"a member in two families", "", "2379-2380/tcp", static(facts.Kubernetes{Etcd: facts.Etcd{
			ClientURL: "https://10.0.0.21:2379,https://[fd00::21]:2379", PeerURL: "https://[fd00::21]:2380"}})},
		{"a member with custom ports", "", "4001/tcp 7001/tcp",
			static(facts.Kubernetes{Etcd: facts.Etcd{ClientURL: "https://10.0.0.21:4001",
				PeerURL: "https://10.0.0.21:7001"}})},
		{"a member for events", "", "2382-2383/tcp",
			static(facts.Kubernetes{Events: facts.Etcd{ClientURL: "https://10.0.0.21:2382",
				PeerURL: "https://10.0.0.21:2383"}})},
		{"data of a stopped member", "", "", static(facts.Kubernetes{Etcd: facts.Etcd{Data: true, Log: true}})},
		{"an API server", "", "6443/tcp",
			static(facts.Kubernetes{Manifests: map[string]string{"kube-apiserver.yaml": "kube-apiserver:1"}})},
		{"an API server at another port", "apiServer: {port: 7443}\n", "7443/tcp",
			static(facts.Kubernetes{Manifests: map[string]string{"kube-apiserver.yaml": "kube-apiserver:1"}})},
		{"a local load balancer", "", "", facts.Host{EndpointServices: facts.EndpointServices{Balancer: true}}},
		{"a load balancer for other hosts", "", "8443/tcp 9000/tcp vrrp",
			facts.Host{EndpointServices: facts.EndpointServices{Balancer: true, Address: true,
				Ports: []int{8443, 9000}}}},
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
	whole.EndpointServices = facts.EndpointServices{Balancer: true, Address: true, Ports: []int{16443}}
	if got, want := opened(model, "cp1", whole), opened(model, "cp1", facts.Host{}); !slices.Equal(got, want) {
		t.Errorf("on an unchanged host, %q are open, want %q", got, want)
	}
}

package dns

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/plan/plantest"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

const file = `apiVersion: kubewright.dev/v1alpha1
kind: Cluster
name: test
hosts:
- {name: cp1, address: 10.0.0.11, internalAddresses: [10.0.0.11, "fd00::11"], roles: [control-plane]}
- {name: cp2, address: 10.0.0.12, internalAddresses: [10.0.0.12, "fd00::12"], roles: [control-plane]}
- {name: cp3, address: 10.0.0.13, internalAddresses: [10.0.0.13, "fd00::13"], roles: [control-plane]}
- {name: w1, address: 10.0.0.21, internalAddresses: [10.0.0.21, "fd00::21"], roles: [worker]}
- {name: w2, address: 10.0.0.22, internalAddresses: [10.0.0.22, "fd00::22"], roles: [worker]}
`

// input returns the context for the test cluster, with more appended to its cluster file. servers holds each host's
// name servers.
func input(t *testing.T, more string, servers map[string][]string) component.Context {
	t.Helper()
	spec, err := v1alpha1.Parse("cluster.yaml", []byte(file+more))
	if err != nil {
		t.Fatal(err)
	}

	in := component.Context{
		Cluster: &cluster.Cluster{Cluster: spec}, Hosts: map[string]facts.Host{}, Executor: "cp1",
		Bundle: bundle.NewSet(&bundle.Bundle{Kubernetes: "v1.37.1",
			Parts: []bundle.Part{{Kind: bundle.Image, Name: "registry.k8s.io/coredns/coredns:v1.14.6"}}}),
		API: kubeapi.API{Servers: []string{"10.0.0.11:6443"}},
	}

	for name, list := range servers {
		in.Hosts[name] = facts.Host{NameServers: list, DNS: facts.DNS{Servers: list}}
	}
	return in
}

func TestSteps(t *testing.T) {
	one := []string{"10.0.0.2"}
	for _, c := range []struct {
		name, more string
		servers    map[string][]string
	}{
		{"standard", "", map[string][]string{"cp1": one, "cp2": one, "cp3": one, "w1": one}},
		{"upstream", "addons: {coreDNS: {upstream: [10.0.0.2, \"2001:db8::2\"], replicas: 3}}\n" +
			"network: {dnsDomain: k8s.example, podRanges: [10.244.0.0/16, \"fd00:1::/56\"], serviceRanges: " +
			"[10.96.0.0/16, \"fd00:2::/112\"]}\n", nil},
		{"nobody-outside", "", map[string][]string{"cp1": nil, "w1": nil}},
		{"some-without", "", map[string][]string{"cp1": one, "w1": nil}},
		{"disabled", "addons: {coreDNS: {disabled: true}}\n", nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			steps, problems := Steps(input(t, c.more, c.servers))
			if err := plan.Check(steps, nil); err != nil {
				t.Error(err)
			}
			plantest.Golden(t, c.name, steps, problems)
		})
	}
}

func TestTheUsersCorefileIsTakenAsItIs(t *testing.T) {
	in := input(t, "", map[string][]string{"cp1": nil})
	in.Cluster.Corefile = []byte(".:53 {\n    forward . 10.0.0.2\n}\n")
	if text, problems := corefile(in); text != string(in.Cluster.Corefile) || len(problems) > 0 {
		t.Errorf("corefile = %q, findings %v; want the user's Corefile and no findings", text, problems)
	}
}

func TestWithoutImage(t *testing.T) {
	in := input(t, "", nil)
	in.BundleOf(v1alpha1.Host{}).Parts = nil
	steps, problems := Steps(in)
	if len(steps) != 0 || len(problems) != 1 || !problems[0].Blocks() {
		t.Errorf("got steps %v, findings %v; want only a blocking finding", steps, problems)
	}
}

func TestCoreDNSNeverAsksItself(t *testing.T) {
	stub := []string{"127.0.0.53"}
	for _, c := range []struct {
		name, more, want string
		dns              facts.DNS
	}{
		{"systemd-resolved without upstream", "", "", facts.DNS{}},
		{"systemd-resolved", "", "/etc/resolv.conf", facts.DNS{Servers: []string{"10.0.0.2"}}},
		{"a recursive resolver", "", "", facts.DNS{Servers: stub}},
		{"a forwarder", "", "10.0.0.2", facts.DNS{Servers: stub, Forwarders: []string{"10.0.0.2"}}},
		{"a fallback", "", "10.0.0.2", facts.DNS{Servers: []string{"::1", "fe80::1%eth0", "10.0.0.2"}}},
		{"the user's file", "kubelet: {config: {resolvConf: /etc/pods}}\n", "/etc/resolv.conf",
			facts.DNS{Servers: stub}},
	} {
		in := input(t, c.more, nil)
		in.Hosts["w1"] = facts.Host{NameServers: stub, DNS: c.dns}
		if got, notes := upstream(in); got != c.want || (len(notes) > 0) != (got == "") {
			t.Errorf("%s: upstream = %q, findings %v; want %q", c.name, got, notes, c.want)
		}
	}
}

func TestOddNodeAddsNoServer(t *testing.T) {
	in := input(t, "", nil)
	in.Hosts["cp1"] = facts.Host{DNS: facts.DNS{Servers: []string{"10.0.0.2"}}}
	in.Hosts["w1"] = facts.Host{DNS: facts.DNS{Servers: []string{"127.0.0.1"}, Forwarders: []string{"1.2.3.4"}}}
	if got, _ := upstream(in); got != "10.0.0.2" {
		t.Errorf("upstream = %q; want 10.0.0.2", got)
	}
}

func TestWorkersDoNotOutvoteControlPlanes(t *testing.T) {
	in := input(t, "", nil)
	stub := []string{"127.0.0.1"}
	in.Hosts["cp1"] = facts.Host{DNS: facts.DNS{Servers: stub, Forwarders: []string{"10.0.0.2"}}}
	in.Hosts["w1"] = facts.Host{DNS: facts.DNS{Servers: stub, Forwarders: []string{"10.0.0.1"}}}
	if got, _ := upstream(in); got != "10.0.0.2" {
		t.Errorf("CoreDNS forwards to %q, want the control plane's server", got)
	}
}

func TestIPv6PodsNeedAnIPv6Upstream(t *testing.T) {
	for _, c := range []struct {
		pods    string
		servers []string
		warns   bool
	}{
		{"fd00:1::/56", []string{"10.0.0.2"}, true},
		{"fd00:1::/56", []string{"10.0.0.2", "fe80::1%eth0"}, true},
		{"fd00:1::/56", []string{"10.0.0.2", "fd00::2"}, false},
		{"10.244.0.0/16", []string{"10.0.0.2"}, false},
	} {
		in := input(t, "", map[string][]string{"w1": c.servers})
		in.Cluster.Network.PodRanges = []string{c.pods}
		if _, got := corefile(in); (len(got) > 0) != c.warns {
			t.Errorf("%+v: got findings %v", c, got)
		}
	}
}

func TestTheServiceKeepsItsAddress(t *testing.T) {
	const second = "addons: {coreDNS: {serviceAddress: 10.96.0.2}}\n"
	const dual = "network: {podRanges: [10.244.0.0/16, 'fd00:1::/56'], serviceRanges: [10.96.0.0/16, 'fd01::/112']}\n"
	for _, c := range []struct{ file, current, want string }{
		{second, "", ""},
		{second, "10.96.0.10", "from 10.96.0.10 to 10.96.0.2"},
		{"", "10.96.0.2", "from 10.96.0.2 to 10.96.0.10"},
		{dual, "10.96.0.10", ""},
		{dual + second, "10.96.0.2 fd01::a", ""},
		{dual + "addons: {coreDNS: {serviceAddress: 'fd01::2'}}", "10.96.0.10 fd01::a", "from fd01::a to fd01::2"},
		{"addons: {coreDNS: {disabled: true}}", "10.96.0.2", ""},
		{"kubelet: {clusterDNS: [10.96.0.2]}", "10.96.0.2", ""},
	} {
		got := GuardAddress(input(t, c.file, nil).Cluster, strings.Fields(c.current))
		if (got == nil) != (c.want == "") ||
			(got != nil && !(got[0].Blocks() && strings.Contains(got[0].Message, c.want))) {
			t.Errorf("GuardAddress(%q, %q) = %v; want a blocker with %q (none if empty)", c.file, c.current, got,
				c.want)
		}
	}

	in := input(t, dual+second, nil)
	steps, _ := Steps(in)
	if !strings.Contains(fmt.Sprintf("%s", steps[0].Resources), `"clusterIPs":["10.96.0.2","fd01::a"]`) {
		t.Error("the Service lacks the chosen address")
	}
	if got := strings.Join(in.Cluster.ClusterDNS(), " "); got != "10.96.0.2 fd01::a" {
		t.Errorf("Pods query %s", got)
	}
}

package hostprep

import (
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/firewall"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
)

const standalone = "controlPlane: {standalone: true}\n"

func TestFirewalldPolicyOnlyWithoutATunnel(t *testing.T) {
	const hostGW = "network: {flannel: {backend: host-gw}}\n"
	for more, want := range map[string]bool{
		"":     false,
		hostGW: true,
		"network: {flannel: {directRouting: true}}\n":                             true,
		"network: {plugin: routed}\n":                                             true,
		"network: {plugin: calico}\n":                                             false,
		"network: {plugin: calico, calico: {encapsulation: none}}\n":              true,
		"network: {plugin: calico, calico: {encapsulation: ipip-cross-subnet}}\n": true,
		hostGW + standalone:                                                       false,
		hostGW + "hostPreparation: {firewall: leave}\n":                           false,
	} {
		c := load(t, more)
		in := component.Context{Cluster: c}
		h := c.Hosts[0]
		f := rocky("10.0.0.11")
		list := append(firewallRules(in, h, f), forwarding(in, h, f)...)
		if got := slices.ContainsFunc(list, func(r resource.Resource) bool {
			return r.ID() == firewall.FirewalldPolicy{}.ID()
		}); got != want {
			t.Errorf("%q: policy=%t, want %t", more, got, want)
		}
	}
}

func TestUnmanagedDevices(t *testing.T) {
	for more, want := range map[string]string{
		"":                            "interface-name:cni0;interface-name:flannel*\n",
		"network: {plugin: routed}\n": "interface-name:cni0\n",
		"network: {plugin: calico}\n": "interface-name:cali*;interface-name:tunl*;interface-name:vxlan*.calico\n",
		"network: {plugin: none}\n":   "",
		standalone:                    "",
	} {
		c := load(t, more)
		got := ""
		list := networkManager(c, c.Hosts[0], facts.Host{Services: facts.Services{NetworkManager: true}})
		if len(list) > 0 {
			_, got, _ = strings.Cut(string(list[0].(files.File).Content), "[keyfile]\nunmanaged-devices+=")
		}
		if got != want {
			t.Errorf("%q: got %q, want %q", more, got, want)
		}
	}
}

func TestInterfacesOfAProvidedPluginAreUnmanaged(t *testing.T) {
	c := load(t, "network: {plugin: none}\nmanifests: [{name: cni, path: cni.yaml, provides: network}]\n")
	if got := pluginInterfaces(c); !slices.Contains(got, "cilium_*") || !slices.Contains(got, "vxlan*.calico") {
		t.Errorf("got %q, want the interfaces of Cilium and Calico", got)
	}
}

func TestMissingNetfilterModules(t *testing.T) {
	for _, c := range []struct {
		more, cluster string
		want          []string
	}{
		{"", "", []string{"warning: nft_compat is missing, so host ports"}},
		{standalone, "", nil},
		{"kubeProxy: {mode: iptables}\n", "", []string{"wrong: nft_compat is missing, so kube-proxy and host ports"}},
		{"kubeProxy: {mode: iptables}\n", "joined",
			[]string{"warning: nft_compat is missing, so kube-proxy and host ports"}},
		{"network: {plugin: calico}\nkubeProxy: {mode: nftables}\n", "",
			[]string{"wrong: nft_compat is missing, so Calico and host ports", "wrong: ip_set is missing, so Calico"}},
	} {
		model := load(t, c.more)
		f := rocky("10.0.0.11")
		f.MissingModules = []string{facts.NftCompat, facts.IPSet}
		f.Identity.Cluster = c.cluster
		var got []string
		for _, p := range checkNetfilter(model, model.Hosts[0], f) {
			message := strings.NewReplacer("the kernel module ", "", " cannot work", "").Replace(p.Message)
			got = append(got, string(p.ForStatus().Severity)+": "+message)
			if !strings.Contains(p.Remedy, "kernel-modules-extra-$(uname -r)") {
				t.Errorf("the remedy is %q", p.Remedy)
			}
		}

		if !slices.Equal(got, c.want) {
			t.Errorf("%q: got %q, want %q", c.more, got, c.want)
		}
	}
}

func TestNewNodeNeedsTheModulesOfTheEnforcer(t *testing.T) {
	for more, refused := range map[string]bool{"": true, "network: {policy: false}\n": false} {
		c := load(t, more)
		got := checkNetfilter(c, c.Hosts[0], facts.Host{MissingModules: []string{"nft_ct"}})
		if blocks := len(got) == 1 && got[0].Blocks() && strings.Contains(got[0].Message, "nft_ct"); blocks != refused {
			t.Errorf("%q: got %v; want a refusal that names the module: %t", more, got, refused)
		}
	}
}

func TestOnlyNodesRequireBridgeParameters(t *testing.T) {
	const name = "net.bridge.bridge-nf-call-iptables"
	for more, want := range map[string]bool{
		"": true, standalone: false,
		standalone + "hostPreparation: {sysctls: {" + name + ": \"1\"}}\n": true,
	} {
		c := load(t, more)
		if got := slices.Contains(sysctls(c, c.Hosts[0], facts.Host{}),
			resource.Resource(kernel.Sysctl{Name: name, Value: "1", Module: "br_netfilter"})); got != want {
			t.Errorf("%q: required=%t, want %t", more, got, want)
		}
	}
}

func TestFapolicydAndFIPS(t *testing.T) {
	c := load(t, "runtime: {root: /data/containerd}\n")
	f := facts.Host{FIPS: true, Services: facts.Services{Fapolicyd: facts.Fapolicyd{Enforcing: true,
		Objects: []string{"/opt/", "/usr/local/bin/", "/var/lib/kube", "/run/containerd/x/"}}}}
	want := []string{"allow perm=any all : dir=/data/containerd/", "allow perm=any all : dir=/run/containerd/",
		"allow perm=any dir=/opt/kubewright/ : all"}
	if got := missingFapolicydRules(c, c.Hosts[0], f.Services.Fapolicyd); !slices.Equal(got, want) {
		t.Errorf("the missing rules are %q, want %q", got, want)
	}

	for id, want := range map[string][]plan.Severity{
		"": {plan.Error, plan.Warning}, "joined": {plan.Warning, ""},
	} {
		f.Identity.Cluster = id
		var got []plan.Severity
		for _, p := range slices.Concat(checkFapolicyd(c, c.Hosts[0], f), checkFIPS(f)) {
			got = append(got, p.ForStatus().Severity)
		}
		if !slices.Equal(got, want) {
			t.Errorf("cluster %q: the severities are %q, want %q", id, got, want)
		}
	}
}

func TestWireGuardNeedsItsModule(t *testing.T) {
	c := load(t, "network: {flannel: {backend: wireguard}}\n")
	if got := checkWireGuard(c, c.Hosts[0], facts.Host{WireGuard: true}); len(got) > 0 {
		t.Errorf("with the module: got %v; want no finding", got)
	}
	if got := checkWireGuard(c, c.Hosts[0], facts.Host{}); len(got) != 1 || !got[0].Blocks() {
		t.Errorf("without the module: got %v; want a refusal", got)
	}
	switched := facts.Host{PodNetwork: facts.PodNetwork{Parts: []facts.NetworkPart{facts.WireGuardGuard}}}
	if got := checkWireGuard(c, c.Hosts[0], switched); len(got) != 1 || got[0].Blocks() {
		t.Errorf("after a change of the kernel: got %v; want only a warning", got)
	}
}

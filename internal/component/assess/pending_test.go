package assess

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
)

func TestPendingSettingsWarnAndSelectReboots(t *testing.T) {
	spec, err := v1alpha1.Parse("cluster.yaml", []byte(`apiVersion: kubewright.dev/v1alpha1
kind: Cluster
name: test
network: {mtu: 1300, nodeMask: 23}
hosts:
- {name: cp1, address: 10.0.0.1, roles: [control-plane]}
- {name: w1, address: 10.0.0.2, roles: [worker]}
- {name: w2, address: 10.0.0.3, roles: [worker]}
`))
	if err != nil {
		t.Fatal(err)
	}

	node := func(mtu, count int, pods string) facts.Host {
		return facts.Host{Kubernetes: facts.Kubernetes{Joined: true}, PodNetwork: facts.PodNetwork{
			Ranges: []netip.Prefix{netip.MustParsePrefix("10.244.0.0/24")},
			Pods:   []facts.PodGroup{{MTU: mtu, Count: count, Names: strings.Fields(pods)}}}}
	}

	c := &cluster.Cluster{Cluster: spec}
	hosts := map[string]facts.Host{"cp1": node(1300, 1, "x"), "w1": node(1450, 1, "a"),
		"w2": node(1450, 9, "b c d e f")}
	var text string
	for _, f := range PendingSettings(c, hosts) {
		text += f.String() + "\n"
		if f.ForStatus().Severity != plan.Warning {
			t.Errorf("not a warning: %+v", f)
		}
	}

	for _, want := range []string{"on cp1, w1, w2: existing nodes keep their /24", "kubectl delete node",
		"overlapping Pod CIDR", "kube-controller-manager",
		"network.mtu needs new Pods on w1, w2: Pods keep the MTU 1450", "re-create a, b, c, d, e and 5 more"} {
		if !strings.Contains(text, want) {
			t.Errorf("%q is missing from:\n%s", want, text)
		}
	}

	for _, h := range c.Hosts {
		if got := NeedsReboot(c, hosts, h); got != (h.Name != "cp1") {
			t.Errorf("%s needs a reboot: %t", h.Name, got)
		}
	}

	const defaults = "LimitNOFILE=1024:1048576"
	for i, state := range []facts.PodNetwork{
		{Limits: defaults, Confines: new(false), Pods: []facts.PodGroup{{}}}, // only this one is up to date
		{Limits: defaults + "\nLimitCORE=0", Pods: []facts.PodGroup{{}}},
		{Limits: defaults, Pods: []facts.PodGroup{{OldLimits: true}}},
		{Confines: new(true), Pods: []facts.PodGroup{{}}},
		{Confines: new(false), Pods: []facts.PodGroup{{OldLabels: true}}},
	} {
		hosts["cp1"] = facts.Host{Kubernetes: facts.Kubernetes{Joined: true}, SELinux: "permissive", PodNetwork: state}
		if got := NeedsReboot(c, hosts, c.Hosts[0]); got != (i > 0) {
			t.Errorf("%+v needs a reboot: %t", state, got)
		}
	}
}

func TestOverlappingNodes(t *testing.T) {
	for cidr, want := range map[string]int{"10.244.0.0/23": 2, "10.244.1.0/24": 1, "10.244.2.0/23": 0} {
		got := OverlappingNodes(v1alpha1.Network{Plugin: v1alpha1.Flannel}, []kubenode.NodeFound{
			{Name: "a", PodRanges: []string{"10.244.0.0/24", "fd00::/64"}},
			{Name: "b", PodRanges: []string{"10.244.1.0/24"}}, {Name: "c", PodRanges: []string{cidr}}})
		if len(got) != want {
			t.Errorf("%s: got %v, want %d findings", cidr, got, want)
		}
	}
}

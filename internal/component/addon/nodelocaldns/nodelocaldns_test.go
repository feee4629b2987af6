package nodelocaldns

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/plan/plantest"
)

const file = `apiVersion: kubewright.dev/v1alpha1
kind: Cluster
name: test
hosts:
- {name: cp1, address: 10.0.0.11, internalAddresses: [10.0.0.11, "fd00::11"], roles: [control-plane, worker]}
- {name: e1, address: 10.0.0.31, internalAddresses: [10.0.0.31, "fd00::31"], roles: [etcd]}
`

const on = "addons: {nodeLocalDNS: {enabled: true}}\n"

// input returns the context for a running cluster whose node has the default cache address.
func input(t *testing.T, more string, inUse bool) component.Context {
	t.Helper()
	spec, err := v1alpha1.Parse("cluster.yaml", []byte(file+more))
	if err != nil {
		t.Fatal(err)
	}
	node := facts.Host{Kubernetes: facts.Kubernetes{Joined: true},
		DNSCache: []facts.DNSCacheAddress{{Address: netip.MustParseAddr("169.254.20.10"), InUse: inUse}}}
	return component.Context{Cluster: &cluster.Cluster{Cluster: spec},
		Hosts: map[string]facts.Host{"cp1": node, "e1": {}},
		Bundle: bundle.NewSet(&bundle.Bundle{Parts: []bundle.Part{{Kind: bundle.Image,
			Name: "registry.k8s.io/coredns/coredns:v1"}}})}
}

func TestChangeOver(t *testing.T) {
	for _, c := range []struct {
		name, more, note string
		inUse, awaited   bool
		steps            int
	}{
		{name: "off"},
		{name: "turned on", more: on, note: "switch to it", awaited: true, steps: 2},
		{name: "on", more: on, inUse: true, steps: 2},
		{name: "turned off", inUse: true, note: "nodes keep the previous DNS cache address 169.254.20.10", steps: 1},
	} {
		steps, notes := Steps(input(t, c.more, c.inUse))
		awaited := len(steps) > 0 && slices.Contains(steps[0].Provides, component.DNSCacheAddress("cp1"))
		if len(steps) != c.steps || awaited != c.awaited || (len(notes) == 0) != (c.note == "") ||
			!strings.Contains(fmt.Sprint(notes), c.note) {
			t.Errorf("%s: %d steps, the kubelet waits: %t, notes: %v", c.name, len(steps), awaited, notes)
		}
	}
}

func TestAnotherAddress(t *testing.T) {
	steps, notes := Steps(input(t, `addons: {nodeLocalDNS: {enabled: true, address: "fd69:254:20::10"}}
network: {podRanges: [10.244.0.0/16, "fd00:1::/56"], serviceRanges: [10.96.0.0/16, "fd00:2::/112"]}
kubelet: {clusterDNS: ["fd00:2::53"]}`, true))
	if err := plan.Check(steps, nil); err != nil {
		t.Error(err)
	}
	plantest.Golden(t, "another-address", steps, notes)
}

func TestTheUsersMaskStays(t *testing.T) {
	steps, _ := Steps(input(t, on+"hostPreparation: {sysctls: {net.ipv4.icmp_ratemask: '0'}}", false))
	if strings.Contains(fmt.Sprint(steps[0].Resources), "icmp_ratemask") {
		t.Error("the step sets icmp_ratemask, which host preparation already sets")
	}
}

func TestSetUsesTypeofUnlessNftIsTooOld(t *testing.T) {
	for version, want := range map[string]bool{"": true, "v0.9.3": false, "v0.9.4": true, "v1.0.6.1": true,
		"v1.1.3": true} {
		if got := strings.Contains(rules(nil, version), "typeof udp dport;"); got != want {
			t.Errorf("nft %q: uses typeof: %t, want %t", version, got, want)
		}
	}
}

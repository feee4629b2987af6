package podnetwork

import (
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
)

func clusterRanges() []netip.Prefix { return []netip.Prefix{netip.MustParsePrefix("10.244.0.0/16")} }

func route(to, link, gateway string) resource.Route {
	via, _ := netip.ParseAddr(gateway)
	return resource.Route{To: netip.MustParsePrefix(to), Link: link, Gateway: via, Unlabelled: true}
}

// encryptedRoutes returns the routes of a node with WireGuard.
func encryptedRoutes() []resource.Route {
	return []resource.Route{route("10.244.0.0/16", facts.WireGuardLink, ""), route("10.244.0.0/24", "cni0", ""),
		route("10.244.0.9/32", "cali0123", ""), route("10.0.0.0/8", "eth0", "192.0.2.1"),
		{To: clusterRanges()[0], Drops: true, Metric: facts.GuardMetric}}
}

func TestEncrypted(t *testing.T) {
	fromDHCP := route("10.244.7.0/24", "eth0", "192.0.2.1")
	fromDHCP.Unlabelled = false
	throughVXLAN := route("10.244.1.0/24", facts.VXLANLink, "10.244.1.0")

	for _, c := range []struct {
		name   string
		routes []resource.Route
		want   string
		// repaired is true if the remedy is an apply.
		repaired bool
	}{
		{"encrypted", encryptedRoutes(), "", true},
		{"flannel is down", encryptedRoutes()[1:], "", true},
		{"no guard", encryptedRoutes()[:4], "the blackhole route to 10.244.0.0/16 is missing", true},
		{"VXLAN", append(encryptedRoutes(), throughVXLAN), "10.244.1.0/24 uses flannel.1", true},
		{"host-gw", append(encryptedRoutes(), route("10.244.1.0/24", "eth0", "192.0.2.2")), "uses eth0", true},
		{"on the link", append(encryptedRoutes(), route("10.244.1.0/24", "eth0", "")), "uses eth0", false},
		{"DHCP", append(encryptedRoutes(), throughVXLAN, fromDHCP), "10.244.7.0/24 uses eth0", false},
	} {
		m := hosttest.New("m", nil)
		m.AddRoutes(c.routes...)
		probe := Encrypted{Ranges: clusterRanges()}
		got, err := probe.Check(t.Context(), m.Env(nil))
		repaired := probe.Escalation(got).Action != ""
		if err != nil || got.Failed() != (c.want != "") || !strings.Contains(got.Message, c.want) ||
			repaired != c.repaired {
			t.Errorf("%s: Check() = %q, %v, repaired: %t; want %q, %t", c.name, got.Message, err, repaired, c.want,
				c.repaired)
		}
	}
}

func TestCutoverNeedsAHandshake(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := hosttest.New("m", nil)
		m.SetRuntime(&hosttest.Runtime{})
		env := m.Env(nil)
		foreign := route("10.244.7.0/24", "eth0", "192.0.2.1")
		foreign.Unlabelled = false
		m.AddRoutes(append(encryptedRoutes(), foreign, route("10.244.1.0/24", facts.VXLANLink, "10.244.1.0"))...)
		device := resource.WireGuardDevice{Port: 51820, Peers: []resource.WireGuardPeer{
			{Endpoint: netip.MustParseAddrPort("192.0.2.2:51820"),
				Ranges: []netip.Prefix{netip.MustParsePrefix("10.244.1.0/24")}},
			{Endpoint: netip.MustParseAddrPort("192.0.2.3:51820")}, // the key of a host before its reinstallation
		}}
		m.SetWireGuard(facts.WireGuardLink, device)
		cutover := Cutover{Link: facts.WireGuardLink, Ranges: clusterRanges()}

		err := resource.Ensure(t.Context(), env, cutover)
		left, _ := selectRoutes(env, clusterRanges(), bypassesWireGuard)
		if err == nil || !strings.Contains(err.Error(), "no response from 192.0.2.2:51820 within") || len(left) != 2 {
			t.Errorf("without a handshake: %v, routes %v; want an error, and both routes", err, left)
		}

		device.Peers[0].Handshake = env.Kernel.Now()
		m.SetWireGuard(facts.WireGuardLink, device)
		err = resource.Ensure(t.Context(), env, cutover)
		left, _ = selectRoutes(env, clusterRanges(), bypassesWireGuard)
		if err != nil || len(left) != 1 || left[0] != foreign {
			t.Errorf("with a handshake: %v, routes %v; want only the route of another program", err, left)
		}
	})
}

func TestWireGuardKeyIsKeptUnlessDamaged(t *testing.T) {
	env := hosttest.New("m", nil).Env(nil)
	key := WireGuardKey{Path: "/var/lib/key"}
	ensure := func() string {
		t.Helper()
		if err := resource.Ensure(t.Context(), env, key); err != nil {
			t.Fatal(err)
		}
		text, _ := resource.ReadFile(env, key.Path)
		return string(text)
	}

	if err := env.Files.Write(key.Path, resource.Attributes{Mode: 0o644}, strings.NewReader("")); err != nil {
		t.Fatal(err)
	}
	first := ensure()
	info, err := env.Files.Stat(key.Path)
	if err != nil || len(first) != 44 || info.Mode.Perm() != 0o600 {
		t.Errorf("an empty file became %d characters with mode %v (%v); want 44 and 0600", len(first), info.Mode, err)
	}
	if ensure() != first {
		t.Error("a valid key was replaced")
	}
}

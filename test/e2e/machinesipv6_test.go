package e2e

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
)

// TestMachinesIPv6 exercises the network operations on machines that have only IPv6.
func TestMachinesIPv6(t *testing.T) {
	f := newFixture(t, "ipv6")
	f.machines(t, "up", "--count", "3", "--memory", "1G", "--ip-family", "ipv6")
	check := func(machine string) {
		t.Helper()
		got := f.on(t, machine, "ip -4 -o address show dev eth0; ip -4 route; ip -6 address show tentative")
		if got != "" {
			t.Errorf("%s has IPv4 or a tentative address: %s", machine, got)
		}
		mentions(t, f.on(t, machine, "echo $SSH_CONNECTION"), f.addressIPv6(t, machine)+" 22")
	}
	check("m1")
	f.machines(t, "ssh", "m1", "--", "true")
	testCut(t, f)
	testLimit(t, f)

	f.useRouterAdverts(t, "m2")
	checkAdverts := func() {
		t.Helper()
		got := f.on(t, "m2", "sysctl net.ipv6.conf.eth0.accept_ra; ip -6 route show default")
		mentions(t, got, "accept_ra = 1", "default via fe80::1 dev eth0 proto ra", "expires")
		if strings.Count(got, "via") != 1 {
			t.Errorf("m2 has several default routes:\n%s", got)
		}
	}
	checkAdverts()
	if got := f.on(t, "m1", "ip -6 route show proto ra"); got != "" {
		t.Errorf("m1 accepted a router advertisement: %s", got)
	}
	// With accept_ra=1, the kernel drops the route when forwarding is turned on.
	if got := f.on(t, "m2", "sysctl -qw net.ipv6.conf.all.forwarding=1; ip -6 route show default; "+
		"sysctl -qw net.ipv6.conf.eth0.accept_ra=2"); got != "" {
		t.Errorf("m2 kept its default route with forwarding on: %s", got)
	}
	f.machines(t, "kill", "m2")
	f.machines(t, "start", "m2")
	checkAdverts()
	f.machines(t, "reset", "m2")
	check("m2")
}

// TestMachinesDualStack checks that machines with both IP families keep them, and that a cut blocks both.
func TestMachinesDualStack(t *testing.T) {
	f := newFixture(t, "dual")
	f.machines(t, "up", "--count", "1", "--memory", "1G", "--ip-family", "dual")
	f.machines(t, "up", "--count", "2", "--memory", "1G") // the set keeps its family
	if o := run(t, kubewright, "machines", "--set", f.Name(), "up", "--ip-family", "ipv4"); o.code == 0 ||
		!strings.Contains(o.stderr, "from dual to ipv4") {
		t.Errorf("changing the IP family was not refused: %+v", o)
	}
	m2 := []string{f.address(t, "m2"), f.addressIPv6(t, "m2")}
	mentions(t, f.machines(t, "list"), strings.Join(m2, ","))
	mentions(t, f.machines(t, "list", "--output", "json"), fmt.Sprintf(`"addressIPv6": %q`, m2[1]))
	expect := func(when string, want bool) {
		t.Helper()
		for _, address := range m2 {
			if got := f.reaches(t, "m1", address); got != want {
				t.Errorf("%s: m1 reaches %s: %v, want %v", when, address, got, want)
			}
		}
	}
	expect("at first", true)
	f.machines(t, "cut", "m1", "m2")
	expect("after cut", false)
	f.machines(t, "heal", "m1")
	expect("after heal", true)

	f.useRouterAdverts(t, "m2")
	f.machines(t, "restart", "m2")
	f.machines(t, "reset", "m1")
	expect("after restart and reset", true)
	mentions(t, f.on(t, "m1", "ip -4 route show default; ip -6 route show default"), "via 198.", "via fd6b:")
	mentions(t, f.on(t, "m2", "ip -4 route show default"), "via 198.")
	// The set's known_hosts file also lists the IPv6 addresses.
	mentions(t, must(t, "ssh", "-F", f.SSHConfig(), f.addressIPv6(t, "m1"), "hostname"), "m1")
}

// TestNoIPv6PacketReachesUplink is TestNoPacketReachesUplink for IPv6. The container host is simulated by a network
// namespace that forwards everything and accepts router advertisements. Every target is an address in a namespace of
// this test.
func TestNoIPv6PacketReachesUplink(t *testing.T) {
	// Build the machines' root file system first, while the package sources are reachable.
	f := newFixture(t, "isolation6")
	other := newFixture(t, "neighbor6")
	f.machines(t, "up", "--count", "1", "--memory", "1G")
	f.machines(t, "down", "--all")

	host := f.Name() + "-host"
	remote := f.Name() + "-remote"
	in := func(namespace string, command ...string) string {
		t.Helper()
		return must(t, "nsenter", append([]string{"--net=/run/netns/" + namespace}, command...)...)
	}
	newNamespace(t, host)
	newNamespace(t, remote)
	in(host, "sh", "-ec", `sysctl -qw net.ipv6.conf.all.forwarding=1 net.ipv6.conf.default.accept_ra=2
ip link set lo up
ip link add uplink up type veth peer name eth0 netns `+remote+`
ip address add 2001:db8::2/64 dev uplink nodad
ip -6 route add default via 2001:db8::1`)
	in(remote, "sh", "-ec", `ip link set eth0 up
ip address add 2001:db8::1/64 dev eth0 nodad
ip address add fd00:10:96::1/128 dev eth0 nodad
ip -6 route add default via 2001:db8::2`)
	machines := func(set fixture, args ...string) string {
		t.Helper()
		return in(host, append([]string{kubewright, "machines", "--set", set.Name()}, args...)...)
	}
	machines(f, "up", "--count", "1", "--memory", "1G", "--ip-family", "dual")
	machines(other, "up", "--count", "1", "--memory", "1G", "--ip-family", "ipv6")
	m1 := netip.MustParseAddr(f.addressIPv6(t, "m1"))
	otherM1 := netip.MustParseAddr(other.addressIPv6(t, "m1"))
	// hostEnd returns the container host's link to a machine, and its address on that link.
	hostEnd := func(machine netip.Addr) (string, netip.Addr) {
		// The route reads "fd6b:198:18::11 from :: via fe80::1 dev kw0 src fd6b:198:18:f000::254 …".
		route := strings.Fields(in(host, "ip", "route", "get", machine.String()))
		return route[slices.Index(route, "dev")+1], netip.MustParseAddr(route[slices.Index(route, "src")+1])
	}
	wire, hostAddress := hostEnd(m1)
	otherWire, otherHost := hostEnd(otherM1)

	targets := []string{"2001:db8::1", "2001:db8::2", "fd00:10:96::1", otherM1.String()}
	routes := func() string {
		return in(host, "ip", "-6", "route") + must(t, "nsenter", "--net="+f.network(), "ip", "-6", "route")
	}
	routesBefore := routes()
	seen := capture(t, "/run/netns/"+host)
	sent := capture(t, f.network())

	// Both the gateway and m1 advertise themselves as routers.
	f.advertiseRouter(t)
	machines(f, "ssh", "m1", "--",
		"echo IPv6SendRA=yes >>/etc/systemd/network/eth0.network && systemctl restart systemd-networkd")

	// The container host would answer the forged sources through its uplink and through the other set's link.
	sources := []string{m1.String(), "fd00:10:96::1", otherM1.String()}
	var script strings.Builder
	var expected []packet
	for _, source := range sources {
		if source != m1.String() {
			fmt.Fprintf(&script, "ip address add %s/128 dev lo nodad\n", source)
		}
		for _, target := range append([]string{hostAddress.String()}, targets...) {
			if target != source {
				fmt.Fprintf(&script, "ping -q -c 1 -W 0.5 -I %s %s >/dev/null 2>&1 &\n", source, target)
				expected = append(expected, packet{"m0", netip.MustParseAddr(source), netip.MustParseAddr(target)})
			}
		}

		script.WriteString("wait\n")
		if source != m1.String() {
			fmt.Fprintf(&script, "ip address delete %s/128 dev lo\n", source)
		}
	}
	fmt.Fprintf(&script, "ping -q -c 1 -W 2 %s\n", hostAddress) // allowed traffic must get through
	machines(f, "ssh", "m1", "--", script.String())

	// Positive control: every packet and both advertisements must have arrived at the bridge.
	allNodes := netip.IPv6LinkLocalAllNodes()
	expected = append(expected, packet{"m0", netip.MustParseAddr("fe80::1"), allNodes})
	sent(func(all []packet) error {
		for _, p := range expected {
			if !slices.Contains(all, p) {
				return fmt.Errorf("an expected packet was not sent: %+v", p)
			}
		}
		if !slices.ContainsFunc(all, func(p packet) bool { return p.to == allNodes && p.from.String() != "fe80::1" }) {
			return errors.New("m1 has not sent a router advertisement")
		}
		return nil
	})
	packets := seen(func(all []packet) error {
		if !slices.Contains(all, packet{wire, m1, hostAddress}) {
			return fmt.Errorf("no packet from %s to %s was captured on %s", m1, hostAddress, wire)
		}
		return nil
	})
	for _, p := range packets {
		switch {
		case p.to == allNodes:
			t.Errorf("a router advertisement left the bridge: %+v", p)
		case p.from.Is4(): // SSH; TestNoPacketReachesUplink checks IPv4
		case p == packet{wire, m1, hostAddress}, p == packet{wire, hostAddress, m1}:
		case p == packet{otherWire, otherM1, otherHost}, p == packet{otherWire, otherHost, otherM1}: // SSH of "up"
		case p.from.IsLinkLocalUnicast(), p.to.IsLinkLocalUnicast(), p.to.IsLinkLocalMulticast(): // neighbor discovery
		default:
			t.Errorf("on %s: a packet from %s to %s", p.link, p.from, p.to)
		}
	}
	if after := routes(); after != routesBefore {
		t.Errorf("routes of the container host or gateway changed.\nbefore:\n%s\nafter:\n%s", routesBefore, after)
	}
	if got := in(host, "sysctl", "-n", "net.ipv6.conf."+wire+".accept_ra"); strings.TrimSpace(got) != "0" {
		t.Errorf("the container host has accept_ra=%s on %s", got, wire)
	}
	machines(f, "down", "--all")
	machines(other, "down", "--all")
	if left := in(host, "ip", "-6", "route", "show", "table", "all"); strings.Contains(left, "fd6b:") {
		t.Errorf("routes remain after down:\n%s", left)
	}
}

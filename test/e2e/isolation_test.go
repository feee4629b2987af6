package e2e

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"github.com/kubewright/kubewright/test/e2e/testlog"
)

// TestNoPacketReachesUplink checks that no packet from a machine reaches the uplink, even if the container host
// forwards everything, as a host with Docker does. The container host is simulated by a network namespace whose uplink
// is a dead end, so a leak could do no harm.
func TestNoPacketReachesUplink(t *testing.T) {
	// Build the machines' root file system first, while the package sources are reachable.
	f := newFixture(t, "isolation")
	f.machines(t, "up", "--count", "1", "--memory", "1G")
	f.machines(t, "down", "--all")

	before := traces(t)
	ns := fmt.Sprintf("kubewright-e2e-%d", os.Getpid())
	newNamespace(t, ns)
	in := func(command ...string) []string { return append([]string{"--net=/run/netns/" + ns}, command...) }
	for _, command := range []string{
		"ip link set lo up",
		"ip link add uplink type veth peer name nowhere",
		"ip link set nowhere up",
		"ip link set uplink up",
		"ip address add 203.0.113.2/24 dev uplink",
		"ip route add default via 203.0.113.1",
		// A static neighbor entry keeps packets from being queued for ARP.
		"ip neighbour add 203.0.113.1 lladdr 02:00:00:00:00:01 dev uplink nud permanent",
		"sysctl -q -w net.ipv4.ip_forward=1 net.ipv4.conf.all.rp_filter=0 net.ipv4.conf.default.rp_filter=0",
	} {
		must(t, "nsenter", in(strings.Fields(command)...)...)
	}

	machines := func(args ...string) string {
		t.Helper()
		return must(t, "nsenter", in(append([]string{kubewright, "machines", "--set", f.Name()}, args...)...)...)
	}
	on := func(machine, command string) output {
		t.Helper()
		return run(t, "nsenter", in(kubewright, "machines", "--set", f.Name(), "ssh", machine, "--", command)...)
	}
	machines("up", "--count", "2", "--memory", "1G")
	list, err := f.List()
	if err != nil {
		t.Fatal(err)
	}
	m1 := list[0].Address
	own := netip.PrefixFrom(m1, 24).Masked()
	outside := own.Addr().As4()
	outside[3] = 254

	seen := capture(t, "/run/netns/"+ns)
	sent := capture(t, f.network())

	// Common Pod and Service CIDRs, from the guides and the defaults, and various other destinations.
	targets := []string{
		"10.96.0.1", "10.244.1.1", "172.18.0.1", "172.31.3.188", "192.168.0.1", "192.168.255.254", "100.64.0.1",
		"169.254.20.10", "169.254.169.254",
		"203.0.113.1", "203.0.113.2", "198.18.200.11", "198.51.100.1", "8.8.8.8", "224.0.0.18", "255.255.255.255",
	}
	sources := []string{m1.String(), "10.244.0.5", "10.96.0.10", "203.0.113.77"}
	var script strings.Builder
	for _, s := range sources[1:] {
		fmt.Fprintf(&script, "ip address add %s/32 dev lo\n", s)
	}
	// Simulate a machine that tries to get out: route everything through the container host, with and without ARP.
	script.WriteString("ip neighbour show 198.18.0.0/15 dev eth0 | awk '/lladdr/ {print $3; exit}' >/root/gateway\n")
	script.WriteString("sysctl -q -w net.ipv4.conf.all.rp_filter=0 net.ipv4.conf.eth0.rp_filter=0\n")
	gateways := []string{"", netip.AddrFrom4(outside).String()}
	for _, gateway := range gateways {
		if gateway != "" {
			fmt.Fprintf(&script, "ip route replace default via %s dev eth0 onlink\n", gateway)
			fmt.Fprintf(&script, "ip neighbour replace %s lladdr $(cat /root/gateway) dev eth0 nud permanent\n",
				gateway)
		}
		for _, target := range targets {
			for _, source := range sources {
				fmt.Fprintf(&script, "ping -q -b -c 1 -W 0.05 -I %s %s >/dev/null 2>&1 &\n", source, target)
			}
		}
		script.WriteString("wait\n")
	}
	// Ping the container host itself from source addresses that it would reply to through its uplink.
	for _, source := range sources[1:] {
		fmt.Fprintf(&script, "ping -q -c 1 -W 0.2 -I %s %s >/dev/null 2>&1\n", source, netip.AddrFrom4(outside))
	}
	script.WriteString(
		"ip -6 route add default via fe80::1 dev eth0; ip -6 neighbour add fe80::1 lladdr $(cat /root/gateway) dev " +
			"eth0 nud permanent\n")
	script.WriteString(
		"ping -q -c 1 -W 0.2 2001:db8::1 >/dev/null 2>&1; ping -q -c 1 -W 0.2 ff02::1%eth0 >/dev/null 2>&1; true\n")
	if o := on("m1", script.String()); o.code != 0 {
		t.Fatalf("the script that sends packets from m1 = %+v; want exit code 0", o)
	}

	// Positive control: allowed traffic must get through.
	if o := on("m2", fmt.Sprintf("ping -q -c 1 -W 2 %s && ping -q -c 1 -W 2 %s", netip.AddrFrom4(outside),
		m1)); o.code != 0 {
		t.Errorf("machines cannot reach each other and the container host: %+v", o)
	}
	// Positive control: the capture must see what the container host sends itself.
	must(t, "nsenter", in("bash", "-c", "echo last >/dev/udp/198.51.100.99/9")...)

	packets := seen(func(all []packet) error {
		control := packet{link: "uplink", from: netip.MustParseAddr("203.0.113.2"),
			to: netip.MustParseAddr("198.51.100.99")}
		if slices.Contains(all, control) {
			return nil
		}
		return errors.New("the last packet sent was not seen yet")
	})
	// Positive control: each packet from m1 must have arrived at the bridge.
	arrived := sent(func([]packet) error { return nil })
	for _, target := range targets {
		for _, source := range sources {
			p := packet{"m0", netip.MustParseAddr(source), netip.MustParseAddr(target)}
			if source != target && !slices.Contains(arrived, p) && !p.to.IsLinkLocalUnicast() && !p.to.IsMulticast() &&
				target != "255.255.255.255" {
				t.Errorf("m1 did not send an expected packet: %+v", p)
			}
		}
	}
	if !slices.ContainsFunc(arrived, func(p packet) bool { return p.to.String() == "2001:db8::1" }) {
		t.Error("m1 did not send IPv6")
	}
	wires := 0
	for _, p := range packets {
		onWire := strings.HasPrefix(p.link, "kw")
		if onWire {
			wires++
		}
		switch {
		// from the container host to its machines
		case onWire && p.from == netip.AddrFrom4(outside) && own.Contains(p.to):
		// from the machines to the container host
		case onWire && own.Contains(p.from) && p.to == netip.AddrFrom4(outside):
		case p.link == "lo", p.to.String() == "198.51.100.99":
		case p.from.Is6(): // the container host's neighbor discovery, which is not forwarded
			if p.link == "uplink" && !p.from.IsLinkLocalUnicast() && !p.from.IsUnspecified() {
				t.Errorf("IPv6 on the uplink: %+v", p)
			}
		default:
			t.Errorf("on %s: a packet from %s to %s", p.link, p.from, p.to)
		}
	}
	if wires == 0 {
		t.Error("no packets were captured between the machines and the container host, so the test proves nothing")
	}
	testlog.Printf(t, "%d packets on the bridge, %d on the link to the container host, %d on its other links",
		len(arrived), wires,
		len(packets)-wires)

	machines("down", "--all")
	must(t, "ip", "netns", "delete", ns)
	noTraces(t, before)
}

// newNamespace creates a named network namespace that lasts until the test ends. It does not use ip-netns(8), which
// would leave a mount behind.
func newNamespace(t *testing.T, name string) {
	t.Helper()
	made := make(chan error)
	go func() {
		runtime.LockOSThread() // never unlocked, so the thread exits with the goroutine
		handle, err := netns.NewNamed(name)
		if err == nil {
			handle.Close()
		}
		made <- err
	}()
	if err := <-made; err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if _, err := os.Stat("/run/netns/" + name); err == nil {
			must(t, "ip", "netns", "delete", name)
		}
	})
}

type packet struct {
	link     string
	from, to netip.Addr
}

// allProtocols is ETH_P_ALL in network byte order.
const allProtocols = 0x0300

// capture records every IP packet on every link of the network namespace at the given path. The returned function waits
// until complete accepts the packets, stops the capture, and returns them.
func capture(t *testing.T, namespace string) func(complete func([]packet) error) []packet {
	t.Helper()
	socket := openSocketIn(t, namespace, func() (int, error) {
		return unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, allProtocols)
	})
	noError(t, unix.SetsockoptTimeval(socket, unix.SOL_SOCKET, unix.SO_RCVTIMEO, &unix.Timeval{Usec: 50_000}))

	links := map[int]string{}
	for line := range strings.Lines(must(t, "nsenter", "--net="+namespace, "ip", "-o", "link")) {
		var index int
		var name string
		if _, err := fmt.Sscanf(line, "%d: %s", &index, &name); err != nil {
			t.Fatal(err)
		}
		links[index] = strings.TrimSuffix(strings.Split(name, "@")[0], ":")
	}

	var mu sync.Mutex
	var all []packet
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan struct{})
	go func() {
		defer close(ended)

		buffer := make([]byte, 2048)
		for ctx.Err() == nil {
			n, from, err := unix.Recvfrom(socket, buffer, 0)
			if err != nil {
				continue // receive timeout; check whether to stop
			}
			link := links[from.(*unix.SockaddrLinklayer).Ifindex]
			var p packet
			switch {
			case link == "nowhere": // the other end of the uplink
				continue
			case n >= 20 && buffer[0]>>4 == 4:
				p = packet{link, netip.AddrFrom4([4]byte(buffer[12:16])), netip.AddrFrom4([4]byte(buffer[16:20]))}
			case n >= 40 && buffer[0]>>4 == 6:
				p = packet{link, netip.AddrFrom16([16]byte(buffer[8:24])), netip.AddrFrom16([16]byte(buffer[24:40]))}
			default:
				continue // ARP
			}

			mu.Lock()
			all = append(all, p)
			mu.Unlock()
		}
	}()

	return func(complete func([]packet) error) []packet {
		defer unix.Close(socket)
		wait(t, "all packets", func(context.Context) error {
			mu.Lock()
			defer mu.Unlock()
			return complete(all)
		})
		// Allow time for earlier packets that are still in flight.
		time.Sleep(100 * time.Millisecond)
		stop()
		<-ended
		return all
	}
}

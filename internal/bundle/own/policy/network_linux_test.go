package policy

import (
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netns"
	"k8s.io/klog/v2"
)

// testPorts are the UDP ports on which every endpoint listens.
var testPorts = []uint16{80, 81}

// endpoint is a Pod or an outside host with one address in each IP family.
type endpoint struct {
	name      string
	addresses []netip.Addr
	local     bool // on the node's bridge
}

// flow is a packet from one address to another.
type flow struct {
	from netip.Addr
	to   netip.AddrPort
}

// testNetwork is a node in a private network namespace, with real interfaces and nftables.
type testNetwork struct {
	*enforcer
	senders  map[netip.Addr]*net.UDPConn
	arrivals chan string
	rounds   int
}

// newTestNetwork moves the test's thread into a node's namespace, and connects the endpoints to it.
func newTestNetwork(t testing.TB, endpoints []endpoint) *testNetwork {
	t.Helper()
	nftPath, err := exec.LookPath("nft")
	if err != nil || os.Geteuid() != 0 {
		t.Skip("requires root and nft")
	}
	klog.SetSlogLogger(slog.New(slog.DiscardHandler))
	runtime.LockOSThread() // the thread and its namespace end with the test
	node := enterNewNamespace(t)
	shell(t, `ip link set lo up
		sysctl -qw net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1 net.bridge.bridge-nf-call-iptables=1 \
			net.bridge.bridge-nf-call-ip6tables=1
		ip link add cni0 up type bridge mcast_snooping 0; ip address add 10.244.1.1/24 dev cni0
		ip address add fd00:1::1/64 dev cni0`)

	n := &testNetwork{senders: map[netip.Addr]*net.UDPConn{}, arrivals: make(chan string, 4096)}
	for i, e := range endpoints {
		inside := fmt.Sprintf("ip link add eth0 type veth peer veth%d netns /proc/%d/fd/%d; ip link set eth0 up\n", i,
			os.Getpid(), node)
		outside := fmt.Sprintf("ip link set veth%d up\n", i)
		for _, a := range e.addresses {
			gateway, bits := "10.244.1.1", 24
			if a.Is6() {
				gateway, bits = "fd00:1::1", 64
			}
			if !e.local {
				bits = a.BitLen()
				outside += fmt.Sprintf("ip address add %s dev veth%d; ip route add %s dev veth%[2]d\n", gateway, i, a)
			}
			inside += fmt.Sprintf("ip address add %s/%d dev eth0; ip route add default via %s dev eth0 onlink\n",
				a, bits, gateway)
		}
		if e.local {
			outside += fmt.Sprintf("ip link set veth%d master cni0\n", i)
		}

		enterNewNamespace(t)
		shell(t, inside)
		for _, a := range e.addresses {
			n.listen(t, a)
		}
		check(t, netns.Set(node))
		shell(t, outside)
	}

	s := settings{node: testNode, nodePorts: "30000-32767",
		serviceRanges: []netip.Prefix{netip.MustParsePrefix("10.96.0.0/12"), netip.MustParsePrefix("fd00:96::/112")}}
	router, err := newKubeRouter(s)
	check(t, err)
	n.enforcer = newEnforcer(slog.New(slog.DiscardHandler), s, nil, router, nft{path: nftPath}, t.TempDir())
	n.awaitNeighbours(t)
	return n
}

func enterNewNamespace(t testing.TB) netns.NsHandle {
	t.Helper()
	handle, err := netns.New()
	check(t, err)
	t.Cleanup(func() { check(t, handle.Close()) })
	shell(t, "sysctl -qw net.ipv6.conf.default.accept_dad=0")
	return handle
}

func shell(t testing.TB, script string) string {
	t.Helper()
	output, err := exec.Command("sh", "-ec", script).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v: %s", script, err, output)
	}
	return string(output)
}

// listen opens the sockets of an address in the current namespace. Nothing replies, so every packet is a new
// connection for the kernel.
func (n *testNetwork) listen(t testing.TB, address netip.Addr) {
	t.Helper()
	open := func(port uint16) *net.UDPConn {
		conn, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(address, port)))
		check(t, err)
		t.Cleanup(func() { check(t, conn.Close()) })
		return conn
	}

	n.senders[address] = open(0)
	for _, port := range testPorts {
		conn := open(port)
		go func() { // ends when the cleanup closes the socket
			buffer := make([]byte, 200)
			for size, err := conn.Read(buffer); err == nil; size, err = conn.Read(buffer) {
				n.arrivals <- string(buffer[:size])
			}
		}()
	}
}

// flows returns the flows between all different addresses of the same family.
func (n *testNetwork) flows() (all []flow) {
	for from := range n.senders {
		for to := range n.senders {
			for _, port := range testPorts {
				if from != to && from.Is4() == to.Is4() {
					all = append(all, flow{from, netip.AddrPortFrom(to, port)})
				}
			}
		}
	}
	return all
}

// awaitNeighbours repeats all flows until they arrive, which needs ARP and neighbour discovery.
func (n *testNetwork) awaitNeighbours(t testing.TB) {
	t.Helper()
	var wrong []string
	for range 20 {
		if wrong = n.wrongFlows(t, time.Second, func(flow) bool { return true }); len(wrong) == 0 {
			return
		}
	}
	t.Fatalf("without any rules:\n%s", strings.Join(wrong, "\n"))
}

// wrongFlows sends a packet for each flow, and describes those whose fate differs from allowed.
func (n *testNetwork) wrongFlows(t testing.TB, patience time.Duration, allowed func(flow) bool) (wrong []string) {
	t.Helper()
	n.rounds++
	missing := map[string]bool{}
	denied := map[string]bool{}
	for _, f := range n.flows() {
		text := fmt.Sprintf("round %d: %s to %s", n.rounds, f.from, f.to)
		if allowed(f) {
			missing[text] = true
		} else {
			denied[text] = true
		}
		_, err := n.senders[f.from].WriteToUDPAddrPort([]byte(text), f.to)
		check(t, err)
	}

	for {
		wait := patience
		if len(missing) == 0 {
			wait = 10 * time.Millisecond // the kernel delivers a packet while it is sent
		}
		select {
		case text := <-n.arrivals:
			delete(missing, text)
			if denied[text] {
				wrong = append(wrong, text+" passed; want it dropped")
			}
		case <-time.After(wait):
			for text := range missing {
				wrong = append(wrong, text+" was dropped; want it to pass")
			}
			return wrong
		}
	}
}

// load replaces the node's tables by those for a view.
func (n *testNetwork) load(t testing.TB, v view) {
	t.Helper()
	rules, err := n.rulesFor(v) // without loadAcceptable, which would hide a rule that nft rejects
	check(t, err)
	check(t, n.nft.replace(t.Context(), n.families, rules, "test"))
}

// expect fails the test unless exactly the allowed flows pass.
func (n *testNetwork) expect(t testing.TB, situation string, allowed func(flow) bool) {
	t.Helper()
	if wrong := n.wrongFlows(t, 5*time.Second, allowed); len(wrong) > 0 {
		t.Fatalf("%s:\n%s", situation, strings.Join(wrong, "\n"))
	}
}

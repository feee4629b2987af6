package measure

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/net/dns/dnsmessage"
	"golang.org/x/sys/unix"
)

// privateNamespace returns a new network namespace that has only a loopback interface.
func privateNamespace(t *testing.T) *os.File {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("creating a network namespace requires root")
	}
	here, err := os.Open("/proc/self/ns/net")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = here.Close() }()

	var own *os.File
	// The thread exits afterwards, and the open file keeps the namespace alive.
	if err := runInNamespace(here, func() (err error) {
		if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
			return err
		}
		own, err = os.Open(fmt.Sprintf("/proc/self/task/%d/ns/net", unix.Gettid()))
		return err
	}); err != nil {
		t.Skipf("cannot create a network namespace: %v", err)
	}
	t.Cleanup(func() { _ = own.Close() })

	h, err := netlink.NewHandleAt(netns.NsHandle(own.Fd()))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = h.Close() }()

	lo, err := h.LinkByName("lo")
	if err == nil {
		err = h.LinkSetUp(lo)
	}
	if err != nil {
		t.Fatal(err)
	}

	// Simulate routers that have no route, prohibit the traffic, or drop it.
	for to, kind := range map[string]int{"192.0.2.1/32": unix.RTN_UNREACHABLE, "192.0.2.2/32": unix.RTN_PROHIBIT,
		"192.0.2.3/32": unix.RTN_BLACKHOLE} {
		dst, err := netlink.ParseIPNet(to)
		if err == nil {
			err = h.RouteAdd(&netlink.Route{Dst: dst, Type: kind})
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return own
}

// dnsServer serves DNS over UDP. It returns the address for one name and family, returns NXDOMAIN for other names, and
// ignores the first query.
func dnsServer(c net.PacketConn, knows string, address dnsmessage.ResourceBody) {
	kind := dnsmessage.TypeA
	if _, ipv6 := address.(*dnsmessage.AAAAResource); ipv6 {
		kind = dnsmessage.TypeAAAA
	}

	b := make([]byte, maxAnswer)
	for n := 0; ; n++ {
		length, from, err := c.ReadFrom(b)
		if err != nil {
			return
		}
		var m dnsmessage.Message
		if m.Unpack(b[:length]) != nil || n == 0 {
			continue
		}

		m.Response = true
		if q := m.Questions[0]; q.Name.String() == knows {
			if q.Type == kind {
				header := dnsmessage.ResourceHeader{Name: q.Name, Class: dnsmessage.ClassINET}
				m.Answers = []dnsmessage.Resource{{Header: header, Body: address}}
			}
		} else {
			m.RCode = dnsmessage.RCodeNameError
		}

		if out, err := m.Pack(); err == nil {
			_, _ = c.WriteTo(out, from)
		}
	}
}

func TestReach(t *testing.T) {
	own := privateNamespace(t)
	var tcp, tcp6 net.Listener
	var known, known6, by6, unknown, silent net.PacketConn
	if err := runInNamespace(own, func() (err error) {
		if tcp, err = net.Listen("tcp4", "127.0.0.1:0"); err != nil {
			return err
		}
		if tcp6, err = net.Listen("tcp6", "[::1]:0"); err != nil {
			return err
		}
		if by6, err = net.ListenPacket("udp6", "[::1]:0"); err != nil {
			return err
		}

		for _, c := range []*net.PacketConn{&known, &known6, &unknown, &silent} {
			if *c, err = net.ListenPacket("udp4", "127.0.0.1:0"); err != nil {
				return err
			}
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}

	for _, c := range []interface{ Close() error }{tcp, tcp6, known, known6, by6, unknown, silent} {
		t.Cleanup(func() { _ = c.Close() })
	}

	const name = "kubernetes.default.svc.cluster.local."
	ipv4 := &dnsmessage.AResource{A: [4]byte{10, 96, 0, 1}}
	ipv6 := &dnsmessage.AAAAResource{AAAA: [16]byte{0xfd, 15: 1}}
	go dnsServer(known, name, ipv4)
	go dnsServer(known6, name, ipv6)
	go dnsServer(by6, name, ipv4)
	go dnsServer(unknown, "other.", ipv4)

	at := func(a net.Addr) netip.AddrPort { return netip.MustParseAddrPort(a.String()) }
	cases := []struct {
		what     string
		to       Target
		obstacle Obstacle
		why      string
	}{
		{"open port", Target{At: at(tcp.Addr())}, "", ""},
		{"open port over IPv6", Target{At: at(tcp6.Addr())}, "", ""},
		{"a refused connection counts as reached", Target{At: netip.MustParseAddrPort("127.0.0.1:1")}, "", ""},
		{"no route at all", Target{At: netip.MustParseAddrPort("198.51.100.1:53")}, NoRoute, "network is unreachable"},
		{"unreachable route", Target{At: netip.MustParseAddrPort("192.0.2.1:53")}, NoRoute, "no route to host"},
		{"forbidden", Target{At: netip.MustParseAddrPort("192.0.2.2:53")}, Rejected, "permission denied"},
		{"known name, answered on the second query", Target{At: at(known.LocalAddr()), Name: name}, "", ""},
		{"AAAA query over IPv4", Target{At: at(known6.LocalAddr()), Name: name, IPv6: true}, "", ""},
		{"A query over IPv6", Target{At: at(by6.LocalAddr()), Name: name}, "", ""},
		{"an address of the other family", Target{At: at(known.LocalAddr()), Name: name, IPv6: true}, NoName,
			"Success"},
		{"unknown name", Target{At: at(unknown.LocalAddr()), Name: name}, NoName, "NameError"},
		{"unresponsive server", Target{At: at(silent.LocalAddr()), Name: name}, NoAnswer,
			"no response; the server is reachable over TCP, so UDP is blocked"},
		{"no server", Target{At: netip.MustParseAddrPort("127.0.0.1:2"), Name: name}, Rejected,
			"rejected by 127.0.0.1 (connection refused)"},
		{"no server over IPv6", Target{At: netip.MustParseAddrPort("[::1]:2"), Name: name}, Rejected,
			"rejected by ::1 (connection refused)"},
	}

	var targets []Target
	for _, c := range cases {
		targets = append(targets, c.to)
	}

	before, err := os.Readlink("/proc/self/ns/net")
	if err != nil {
		t.Fatal(err)
	}
	got, err := local.Reach(t.Context(), fmt.Sprintf("/proc/self/fd/%d", own.Fd()), targets)
	if err != nil {
		t.Fatal(err)
	}

	for i, c := range cases {
		if got[i].Target != c.to || got[i].Obstacle != c.obstacle || !strings.Contains(got[i].Why, c.why) ||
			(got[i].Why == "") != (c.why == "") {
			t.Errorf("%s: %+v; want %q, %q", c.what, got[i], c.obstacle, c.why)
		}
	}

	// No thread may stay in the namespace. /proc/self shows the main thread's namespace to the whole process.
	if after, err := os.Readlink("/proc/self/ns/net"); err != nil || after != before {
		t.Errorf("the process is in %s, %v; it was in %s", after, err, before)
	}

	// A thread exits shortly after its goroutine.
	for start := time.Now(); ; time.Sleep(time.Millisecond) {
		left := threadsIn(t, own)
		if len(left) == 0 {
			break
		}
		if time.Since(start) > 10*time.Second {
			t.Fatalf("threads are still in the namespace: %v", left)
		}
	}
}

// threadsIn lists the threads of this process that are in a network namespace.
func threadsIn(t *testing.T, namespace *os.File) (list []string) {
	t.Helper()
	there, err := os.Readlink(fmt.Sprintf("/proc/self/fd/%d", namespace.Fd()))
	if err != nil {
		t.Fatal(err)
	}
	tasks, err := os.ReadDir("/proc/self/task")
	if err != nil {
		t.Fatal(err)
	}

	for _, task := range tasks {
		if in, err := os.Readlink("/proc/self/task/" + task.Name() + "/ns/net"); err == nil && in == there {
			list = append(list, task.Name())
		}
	}
	return list
}

func TestReachEnds(t *testing.T) {
	own := privateNamespace(t)
	path := fmt.Sprintf("/proc/self/fd/%d", own.Fd())
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := local.Reach(ctx, path,
		[]Target{{At: netip.MustParseAddrPort("127.0.0.1:2"), Name: "a."}}); err == nil {
		t.Error("Reach succeeded with a canceled context")
	}
	if _, err := local.Reach(t.Context(), "/no/such/namespace", nil); err == nil {
		t.Error("Reach succeeded with a missing namespace")
	}

	_, err := local.Reach(t.Context(), "/dev/null", []Target{{At: netip.MustParseAddrPort("127.0.0.1:2")}})
	if err == nil || !strings.Contains(err.Error(), "/dev/null") {
		t.Errorf("with a file that is not a namespace: %v", err)
	}
}

func TestReachFromHost(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	got, err := local.Reach(t.Context(), "", []Target{{At: netip.MustParseAddrPort(l.Addr().String())}})
	if err != nil || len(got) != 1 || got[0].Obstacle != "" {
		t.Errorf("Reach(%s) = %+v, %v; want one result without an obstacle", l.Addr(), got, err)
	}
}

package network

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/host/vxlanpeers"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
	"github.com/kubewright/kubewright/internal/resource/host/vxlanfilter"
	"github.com/kubewright/kubewright/internal/resource/local"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
)

const (
	testPort = 4790
	// experimentalEtherType marks the frames that the tests send into a tunnel.
	experimentalEtherType = 0x88b5
	// dropTime is the time after which a packet counts as dropped.
	dropTime = 300 * time.Millisecond
)

// lab is a Pod network in network namespaces. The nodes a and b have public addresses and one Pod each (pa and pb). The
// host x is not a node, and reaches b through a.
type lab struct {
	t      *testing.T
	family vxlanfilter.Family
	// variables expands the placeholders in scripts and addresses.
	variables *strings.Replacer
	prefix    string // of the namespaces' names
	rules     string
	// peersDir stands in for vxlanfilter.PeersDir in the rules.
	peersDir string
}

const labScript = `
for n in a b x pa pb; do
  ip -n $NS$n link set lo up
  ip netns exec $NS$n sh -c 'cd /proc/sys/net; echo 1 >ipv4/ip_forward; echo 1 >ipv6/conf/all/forwarding
    echo 0 >ipv6/conf/default/accept_dad; echo 0 >ipv4/conf/all/rp_filter; echo 0 >ipv4/conf/default/rp_filter'
done
address() { ip -n $NS$1 address add $3 dev $2; ip -n $NS$1 link set $2 up; }
ip -n ${NS}a link add eth0 type veth peer name eth0 netns ${NS}b
ip -n ${NS}a link add eth1 type veth peer name eth0 netns ${NS}x
address a eth0 $NODES1/$BITS; address b eth0 $NODES2/$BITS
address a eth1 $OUTSIDE1/$BITS; address x eth0 $OUTSIDE2/$BITS; address x eth0 $PRIVATE2/$BITS
ip -n ${NS}a route add $PRIVATE0/$BITS via $OUTSIDE2
ip -n ${NS}x route add default via $OUTSIDE1
ip -n ${NS}b route add default via $NODES1

# node NAME NUMBER PODS OTHER-NUMBER OTHER-PODS configures a node as flannel and the bridge plugin do.
node() {
  ip -n $NS$1 link add cni0 type bridge
  ip -n $NS$1 link add veth0 type veth peer name eth0 netns ${NS}p$1
  ip -n $NS$1 link set veth0 master cni0 up
  address $1 cni0 ${3}1/$BITS; address p$1 eth0 ${3}2/$BITS
  ip -n ${NS}p$1 route add default via ${3}1
  ip -n $NS$1 link add $TUNNEL address 02:00:00:00:00:0$2 type vxlan id 1 dstport $PORT local $NODES$2 nolearning
  address $1 $TUNNEL ${3}0
  ip -n $NS$1 neighbour add ${5}0 lladdr 02:00:00:00:00:0$4 dev $TUNNEL
  bridge -n $NS$1 fdb add 02:00:00:00:00:0$4 dev $TUNNEL dst $NODES$4
  ip -n $NS$1 route add ${5}0/$BITS via ${5}0 dev $TUNNEL onlink
}
node a 1 $PODSA 2 $PODSB; node b 2 $PODSB 1 $PODSA
address pa eth0 $FORGED/$BITS

ip netns exec ${NS}a nft -f - <<END
table $IP nat {
  chain prerouting {
    type nat hook prerouting priority -100
    udp dport 1001 dnat to $NODEB:$PORT
    udp dport 1002 dnat to $NODEA:$PORT
    udp dport 1003 dnat to $PODB:$PORT
  }
  chain output {
    type nat hook output priority -100
    udp dport 1001 dnat to $NODEB:$PORT
  }
  chain postrouting {
    type nat hook postrouting priority 100
    $IP saddr { $PODSA2, $FORGED } $IP daddr != $PODRANGE masquerade
    udp dport $PORT ct original proto-dst 1001 masquerade
  }
}
END`

func newLab(t *testing.T, family vxlanfilter.Family) *lab {
	for _, program := range []string{"ip", "bridge", "nft"} {
		if _, err := exec.LookPath(program); err != nil || os.Geteuid() != 0 {
			t.Skip("this test requires root, iproute2 and nft")
		}
	}
	addresses := []string{"$NODES", "203.0.113.", "$OUTSIDE", "198.51.100.", "$PRIVATE", "192.168.7.",
		"$PODSA", "10.244.1.", "$PODSB", "10.244.2.", "$PODRANGE", "10.244.0.0/16", "$FORGED", "172.16.0.9",
		"$BITS", "24", "$NODEA", "203.0.113.1", "$NODEB", "203.0.113.2", "$PODB", "10.244.2.2"}
	if family == vxlanfilter.IPv6 {
		addresses = []string{"$NODES", "2001:db8:1::", "$OUTSIDE", "2001:db8:2::", "$PRIVATE", "fd00:7::",
			"$PODSA", "fd00:1:0:1::", "$PODSB", "fd00:1:0:2::", "$PODRANGE", "fd00:1::/56", "$FORGED", "fd00:9::9",
			"$BITS", "64", "$NODEA", "[2001:db8:1::1]", "$NODEB", "[2001:db8:1::2]", "$PODB", "[fd00:1:0:2::2]"}
	}

	l := &lab{t: t, family: family, peersDir: t.TempDir(),
		prefix: fmt.Sprintf("kw-vxlan-%d-%s-", os.Getpid(), family)}
	l.variables = strings.NewReplacer(append(addresses, "$NS", l.prefix, "${NS}", l.prefix, "$IP", string(family),
		"$TUNNEL", family.Tunnel(), "$PORT", fmt.Sprint(testPort))...)
	c := input(t, fmt.Sprintf("network: {%s, flannel: {port: %d}}\n", both, testPort)).Cluster
	l.rules = strings.ReplaceAll(vxlanRules(c), vxlanfilter.PeersDir, l.peersDir)

	for _, name := range []string{"a", "b", "x", "pa", "pb"} {
		l.shell("ip netns add $NS" + name)
		t.Cleanup(func() { l.shell("ip netns delete $NS" + name) })
	}
	l.shell(labScript)
	return l
}

func (l *lab) shell(script string) {
	l.t.Helper()
	if out, err := exec.Command("sh", "-exc", l.variables.Replace(script)).CombinedOutput(); err != nil {
		l.t.Fatalf("%v:\n%s", err, out)
	}
}

// inside calls do on a thread in a namespace. Sockets and processes that do creates stay in that namespace.
func (l *lab) inside(name string, do func() error) {
	l.t.Helper()
	done := make(chan error)
	go func() {
		runtime.LockOSThread() // never unlocked, so that no other code runs in the namespace
		namespace, err := netns.GetFromName(l.prefix + name)
		if err == nil {
			err = netns.Set(namespace)
			_ = namespace.Close()
		}
		if err == nil {
			err = do()
		}
		done <- err
	}()
	if err := <-done; err != nil {
		l.t.Fatalf("in namespace %s: %v", name, err)
	}
}

// namespaceExec runs programs in a network namespace.
type namespaceExec string

func (n namespaceExec) Run(ctx context.Context, c resource.Command) (resource.Output, error) {
	c.Args = slices.Concat([]string{"netns", "exec", string(n), c.Name}, c.Args)
	c.Name = "ip"
	return local.Exec{}.Run(ctx, c)
}

// env returns the environment of a node, with its real kernel and nft, and fake files and units.
func (l *lab) env(node string) *resource.Env {
	m := hosttest.New(node, nil)
	m.DeclareUnit(vxlanfilter.Unit, true, true)
	env := m.Env(nil)
	env.Exec = namespaceExec(l.prefix + node)
	env.Kernel = kernel.Local{Exec: env.Exec}
	return env
}

// loadRules loads the rules as the filter's unit does, with the elements that env holds.
func (l *lab) loadRules(node string, env *resource.Env) {
	l.t.Helper()
	elements, err := resource.ReadIfExists(env, l.family.ElementsFile())
	if err != nil {
		l.t.Fatal(err)
	}
	for name, content := range map[string]string{"rules": l.rules,
		filepath.Base(l.family.ElementsFile()): string(elements)} {
		if err := os.WriteFile(filepath.Join(l.peersDir, name), []byte(content), 0o600); err != nil {
			l.t.Fatal(err)
		}
	}
	l.shell("ip netns exec $NS" + node + " nft -f " + l.peersDir + "/rules")
}

// flow is a datagram that holds a VXLAN frame.
type flow struct {
	name       string
	from       string // a namespace
	source, to string // addresses with placeholders; source may be empty
	port       uint16
	// receiver is a node whose tunnel would accept the frame, or a Pod that would receive the datagram.
	receiver string
	allowed  bool
}

// arrives reports whether a flow reaches its receiver. It repeats the datagram, because neighbour discovery on a new
// interface may lose the first ones.
func (l *lab) arrives(f flow, limit time.Duration) bool {
	l.t.Helper()
	var receiver *os.File
	l.inside(f.receiver, func() error {
		if strings.HasPrefix(f.receiver, "p") {
			listener, err := net.ListenUDP("udp", &net.UDPAddr{Port: testPort})
			if err != nil {
				return err
			}
			defer func() { _ = listener.Close() }()
			receiver, err = listener.File()
			return err
		}
		protocol := binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, experimentalEtherType))
		fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, int(protocol))
		receiver = os.NewFile(uintptr(fd), "frames")
		return err
	})
	defer func() { _ = receiver.Close() }()

	var sender *net.UDPConn
	l.inside(f.from, func() (err error) {
		sender, err = net.ListenUDP("udp", &net.UDPAddr{IP: net.ParseIP(l.variables.Replace(f.source))})
		return err
	})
	defer func() { _ = sender.Close() }()

	header := []byte{8, 0, 0, 0, 0, 0, 1, 0, 255, 255, 255, 255, 255, 255, 2, 0, 0, 0, 0, 9} // VNI 1, to broadcast
	frame := append(binary.BigEndian.AppendUint16(header, experimentalEtherType), f.name...)
	to := netip.AddrPortFrom(netip.MustParseAddr(l.variables.Replace(f.to)), f.port)
	buffer := make([]byte, 200)
	for end := time.Now().Add(limit); time.Now().Before(end); {
		// The output hook reports a dropped packet with EPERM.
		if _, err := sender.WriteToUDPAddrPort(frame, to); err != nil && !errors.Is(err, unix.EPERM) {
			l.t.Fatalf("%s: %v", f.name, err)
		}
		if err := receiver.SetReadDeadline(time.Now().Add(dropTime / 3)); err != nil {
			l.t.Fatal(err)
		}
		if n, _ := receiver.Read(buffer); strings.HasSuffix(string(buffer[:n]), f.name) {
			return true
		}
	}
	return false
}

func (l *lab) expect(when string, want bool, f flow) {
	l.t.Helper()
	limit := dropTime
	if want {
		limit = 10 * time.Second
	}
	if got := l.arrives(f, limit); got != want {
		l.t.Errorf("%s: %s: arrives = %t; want %t", when, f.name, got, want)
	}
}

func inBothFamilies(t *testing.T, test func(*testing.T, *lab)) {
	for _, family := range []vxlanfilter.Family{vxlanfilter.IPv4, vxlanfilter.IPv6} {
		t.Run(string(family), func(t *testing.T) {
			t.Parallel()
			test(t, newLab(t, family))
		})
	}
}

func TestVXLANRulesAllowOnlyNodes(t *testing.T) {
	inBothFamilies(t, func(t *testing.T, l *lab) {
		tunneled := []flow{
			{"node to node", "a", "", "$NODES2", testPort, "b", true},
			{"private address, routed by a node", "x", "$PRIVATE2", "$NODES2", testPort, "b", true},
			{"public address", "x", "$OUTSIDE2", "$NODES2", testPort, "b", false},
			{"outsider through a NodePort", "x", "$OUTSIDE2", "$OUTSIDE1", 1001, "b", false},
			{"Pod to its own node", "pa", "$PODSA2", "$NODES1", testPort, "a", false},
			{"Pod to another node", "pa", "$PODSA2", "$NODES2", testPort, "b", false},
			{"Pod through a Service", "pa", "$PODSA2", "$OUTSIDE2", 1001, "b", false},
			{"private address through a NodePort", "x", "$PRIVATE2", "$OUTSIDE1", 1002, "a", false},
			{"forged source to its own node", "pa", "$FORGED", "$NODES1", testPort, "a", false},
			{"forged source to another node", "pa", "$FORGED", "$NODES2", testPort, "b", false},
			// IPVS also passes its packets to the output hook, with a translated connection.
			{"Service in the output hook", "a", "", "$OUTSIDE2", 1001, "b", false},
			{"Pod to Pod through a Service", "pa", "$PODSA2", "$OUTSIDE2", 1003, "pb", true},
		}
		podNetwork := []flow{
			{"Pod to Pod", "pa", "$PODSA2", "$PODSB2", testPort, "pb", true},
			{"Pod to another node's bridge", "pa", "$PODSA2", "$PODSB1", testPort, "b", false},
			{"forged source to another node's bridge", "pa", "$FORGED", "$PODSB1", testPort, "b", false},
		}
		flows := slices.Concat(tunneled, podNetwork)
		for _, f := range flows {
			l.expect("without the filter", true, f)
		}

		for _, node := range []string{"a", "b"} {
			env := l.env(node)
			l.inside(node, func() error { return vxlanpeers.New(env, "nft").Sync(t.Context(), time.Now()) })
			l.loadRules(node, env)
			l.loadRules(node, env) // as in a reload
		}
		for _, f := range flows {
			l.expect("with the filter", f.allowed, f)
		}

		l.shell("ip -n ${NS}a route replace $PODSB0/$BITS via $NODES2; " +
			"ip -n ${NS}b route replace $PODSA0/$BITS via $NODES1")
		for _, f := range podNetwork {
			l.expect("with direct routing", f.allowed, f)
		}
	})
}

func TestVXLANFilterFollowsFlannel(t *testing.T) {
	inBothFamilies(t, func(t *testing.T, l *lab) {
		env := l.env("b")
		follower := vxlanpeers.New(env, "nft")
		sync := func() { l.inside("b", func() error { return follower.Sync(t.Context(), time.Now()) }) }
		check := func(when string, allowed bool, want condition.Reason) {
			t.Helper()
			l.expect(when, allowed, flow{name: "x to b", from: "x", source: "$OUTSIDE2", to: "$NODES2", port: testPort,
				receiver: "b"})
			l.inside("b", func() error {
				got, err := vxlanfilter.Works{Families: []vxlanfilter.Family{l.family}}.Check(t.Context(), env)
				if got.Reason != want {
					t.Errorf("%s: Check() = %q; want the reason %q", when, got, want)
				}
				return err
			})
		}
		const forwardingEntry = " 02:00:00:00:00:03 dev $TUNNEL dst $OUTSIDE2"

		check("without the table", true, condition.RulesFlushed)
		l.loadRules("b", env)
		check("without the service", false, condition.NodesFiltered)
		sync()
		check("before x joins", false, "")

		l.shell("bridge -n ${NS}b fdb add" + forwardingEntry)
		sync()
		check("after x joined", true, "")
		l.shell("ip netns exec ${NS}b nft flush ruleset")
		l.loadRules("b", env)
		check("after a flush and a reload", true, "")

		l.shell("bridge -n ${NS}b fdb delete" + forwardingEntry)
		sync()
		check("after x left", false, "")

		listed := strings.NewReader(l.variables.Replace("# comment\n192.0.2.9\n$OUTSIDE2\n2001:db8::9\n"))
		if err := env.Files.Write(vxlanfilter.AddressesFile, resource.Attributes{Mode: 0o644}, listed); err != nil {
			t.Fatal(err)
		}
		sync()
		check("with x in the cluster file", true, "")
	})
}

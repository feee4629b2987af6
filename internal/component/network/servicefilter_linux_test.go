package network

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// serviceLab is a node with default routes and a Pod. kube-proxy knows only the Service 10.96.0.2, and 10.96.0.3 is
// local. The script prints what passes the filter, before and after it has loaded the rules.
const serviceLab = `
mount -t tmpfs none /run
ip netns add pod; ip netns add outside
ip link set lo up; ip address add 10.96.0.3/32 dev lo
echo 1 >/proc/sys/net/ipv4/ip_forward

ip link add eth0 up type veth peer name eth0 netns outside
ip address add 192.0.2.2/24 dev eth0; ip route add default via 192.0.2.1
ip address add 2001:db8::2/64 dev eth0 nodad; ip -6 route add default via 2001:db8::1
ip -n outside link set eth0 up
ip -n outside address add 192.0.2.1/24 dev eth0; ip -n outside address add 10.96.7.7/32 dev eth0
ip -n outside route add 192.0.2.2 dev eth0 src 10.96.7.7

ip link add cni0 up type veth peer name eth0 netns pod; ip address add 10.244.0.1/24 dev cni0
ip -n pod link set eth0 up; ip -n pod address add 10.244.0.2/24 dev eth0; ip -n pod route add default via 10.244.0.1

nft -f - <<END
table ip proxy {
  chain output { type nat hook output priority -100; ip daddr 10.96.0.2 dnat to 10.244.1.2; }
  chain prerouting { type nat hook prerouting priority -100; ip daddr 10.96.0.2 dnat to 10.244.1.2; }
}
table inet test {
  counter passed {}
  chain postrouting { type filter hook postrouting priority 10; udp dport 53 counter name passed; }
}
END

# try NAME ADDRESS [COMMAND...] prints NAME if a datagram passes. The refused connection waits for its forwarding.
try() {
  "${@:3}" bash -c "echo x >/dev/udp/$2/53; : >/dev/tcp/10.244.0.1/1" 2>/dev/null || true
  nft reset counter inet test passed | grep -q 'packets 0' || echo -n "$1 "
}
tryAll() {
  try service 10.96.0.1; try ipv6 $IPV6; try pod-service 10.96.0.1 ip netns exec pod
  try pod-pool 192.0.2.200 ip netns exec pod
  try known 10.96.0.2; try pod-known 10.96.0.2 ip netns exec pod
  try local 10.96.0.3; try pool 192.0.2.200; try pod-outside 198.51.100.1 ip netns exec pod
  ip netns exec outside timeout 20 bash -c ': >/dev/tcp/192.0.2.2/22' 2>&1 | grep -q refused && echo reply || echo
}
tryAll
echo "$RULES" | nft -f -
echo "$RULES" | nft -f -
tryAll`

func TestServiceFilterDropsOnlyUntranslatedRequests(t *testing.T) {
	for _, program := range []string{"ip", "nft"} {
		if _, err := exec.LookPath(program); err != nil || os.Geteuid() != 0 {
			t.Skip("this test requires root, iproute2 and nft")
		}
	}
	c := input(t, "network: {"+both+", flannel: {backend: wireguard}}\n").Cluster
	c.Addons.LoadBalancer.Addresses = []string{"192.0.2.200", "192.0.2.208/28", "2001:db8::100/120"}
	ipv6, _, _ := strings.Cut(c.Network.ServiceRanges[1], "/")

	lab := exec.Command("unshare", "--net", "--mount", "bash", "-ec", serviceLab)
	lab.Env = append(os.Environ(), "LC_ALL=C", "RULES="+serviceFilterRules(c), "IPV6="+ipv6+"1")
	got, err := lab.CombinedOutput()
	const passes = "known pod-known local pool pod-outside reply\n"
	if want := "service ipv6 pod-service pod-pool " + passes + passes; err != nil || string(got) != want {
		t.Errorf("without and with the filter, these passed: %q, %v; want %q", got, err, want)
	}
}

func TestServiceFilterObstacles(t *testing.T) {
	withoutNftables := func(in component.Context) {
		w1 := in.Hosts["w1"]
		w1.NoNftables = true
		in.Hosts["w1"] = w1
	}
	services := func(cidr string) func(component.Context) {
		return func(in component.Context) { in.Cluster.Network.ServiceRanges = []string{cidr} }
	}

	for _, c := range []struct {
		in     component.Context
		change func(component.Context)
		want   string
		blocks bool
	}{
		{running(t, withWireGuard, onVXLAN()), withoutNftables, "lacks nf_tables", true},
		{running(t, withWireGuard, onWireGuard()), withoutNftables, "lacks nf_tables", false},
		{running(t, withWireGuard, onVXLAN()), services("10.0.0.0/16"), "overlaps the address 10.0.0.", true},
		{running(t, withWireGuard, onVXLAN()), services("10.240.0.0/12"), "overlaps the Pod CIDR", true},
	} {
		c.change(c.in)
		_, findings := wireGuardSteps(c.in)
		matches := func(f plan.Finding) bool { return strings.Contains(f.Message, c.want) && f.Blocks() == c.blocks }
		if !slices.ContainsFunc(findings, matches) {
			t.Errorf("wireGuardSteps() found %v; want %q, blocking: %t", findings, c.want, c.blocks)
		}
	}
}

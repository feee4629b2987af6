package network

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/engine/plan"
)

// serviceLab is a node with default routes, on which kube-proxy knows one Service, and another address is local.
const serviceLab = `
ip link set lo up
ip link add eth0 up type veth peer name gateway
ip link set gateway up
ip address add 192.0.2.2/24 dev eth0; ip route add default via 192.0.2.1
ip address add 2001:db8::2/64 dev eth0 nodad; ip -6 route add default via 2001:db8::1
ip address add 10.96.0.3/32 dev lo
nft 'table ip proxy { chain output { type nat hook output priority -100; ip daddr 10.96.0.2 dnat to 10.244.1.2; }; }'
send() {
  for to in 10.96.0.1 $IPV6 10.96.0.2 10.96.0.3 198.51.100.1; do
    echo x 2>/dev/null >/dev/udp/$to/53 && echo -n "sent " || echo -n "dropped "
  done
  echo
}
send
echo "$RULES" | nft -f -
echo "$RULES" | nft -f -
send`

func TestServiceFilterDropsOnlyUntranslatedPackets(t *testing.T) {
	for _, program := range []string{"ip", "nft"} {
		if _, err := exec.LookPath(program); err != nil || os.Geteuid() != 0 {
			t.Skip("this test requires root, iproute2 and nft")
		}
	}
	c := input(t, "network: {"+both+", flannel: {backend: wireguard}}\n").Cluster
	ipv6, _, _ := strings.Cut(c.Network.ServiceRanges[1], "/")

	lab := exec.Command("unshare", "--net", "bash", "-ec", serviceLab)
	lab.Env = append(os.Environ(), "RULES="+serviceFilterRules(c), "IPV6="+ipv6+"1")
	got, err := lab.CombinedOutput()
	if want := "sent sent sent sent sent \ndropped dropped sent sent sent \n"; err != nil || string(got) != want {
		t.Errorf("without and with the filter: %q, %v; want %q", got, err, want)
	}
}

func TestWireGuardNeedsNftables(t *testing.T) {
	in := running(t, withWireGuard, onWireGuard())
	w1 := in.Hosts["w1"]
	w1.NoNftables = true
	in.Hosts["w1"] = w1

	_, findings := wireGuardSteps(in)
	if !slices.ContainsFunc(findings, func(f plan.Finding) bool { return f.Host == "w1" && f.Blocks() }) {
		t.Errorf("wireGuardSteps() found %v; want a refusal for w1", findings)
	}
}

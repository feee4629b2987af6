package machines

import (
	"fmt"
	"net"
	"net/netip"
)

// Machines get addresses from 198.18.0.0/15, the range reserved for network benchmarks (RFC 2544). Each set has one /24
// of it. The lower half is the machines' network: .1 is the gateway, .11 to .110 are machines, and .111 to .126 are
// free for virtual IPs. The container host is .254, in the upper half, so machines reach it only through the gateway.
const (
	subnets      = 512
	firstMachine = 11
	maxMachines  = 100
)

// subnet is the /24 of one set of machines, identified by its index within 198.18.0.0/15.
type subnet int

func (n subnet) prefix() netip.Prefix { return netip.PrefixFrom(n.at(0), 24) }

func (n subnet) machines() netip.Prefix { return netip.PrefixFrom(n.at(0), 25) }

func (n subnet) gateway() netip.Addr { return n.at(1) }

func (n subnet) hostAddr() netip.Addr { return n.at(254) }

func (n subnet) machine(index int) netip.Addr { return n.at(byte(firstMachine + index)) }

// hardwareAddr returns a machine's locally administered MAC address. It is the same at every boot, so that neighbors'
// ARP caches stay valid.
func (n subnet) hardwareAddr(index int) net.HardwareAddr {
	return net.HardwareAddr{0x02, 'k', 'w', byte(n / 256), byte(n % 256), byte(index)}
}

func (n subnet) at(host byte) netip.Addr {
	return netip.AddrFrom4([4]byte{198, byte(18 + n/256), byte(n % 256), host})
}

// chooseSubnet returns the first subnet that overlaps none of the taken prefixes.
func chooseSubnet(taken []netip.Prefix) (subnet, error) {
next:
	for n := range subnet(subnets) {
		for _, t := range taken {
			if t.Bits() > 0 && n.prefix().Overlaps(t) { // a default route overlaps every subnet, and does not count
				continue next
			}
		}
		return n, nil
	}

	return 0,
		fmt.Errorf(
			"all %d subnets of 198.18.0.0/15 are in use on this computer; remove sets that you no longer need: "+
				"kubewright machines down --all --set NAME", subnets)
}

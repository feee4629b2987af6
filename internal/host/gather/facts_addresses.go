package gather

import (
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/kubewright/kubewright/internal/cluster/facts"
)

// containerLinks matches the names that container networks give their interfaces. Docker's bridges are "br-" and a
// network ID, whereas MAAS and Juju name a host's own bridges like "br-eno1".
var containerLinks = regexp.MustCompile(
	`^(cni|flannel|cali|tunl|vxlan|veth|docker|virbr|kube-|nodelocal|lxc|cilium|br-[0-9a-f]{12}$)`)

// ipvsLink is the interface to which kube-proxy adds every Service address, including those of other nodes.
const ipvsLink = "kube-ipvs0"

// addresses returns the addresses at which other hosts may reach this one, best first, and their interfaces.
func addresses(links []netlink.Link, routes []netlink.Route) ([]netip.Addr, []facts.Interface, error) {
	hasDefaultRoute := map[int]bool{}
	for _, r := range routes {
		if r.Dst == nil || r.Dst.IP.IsUnspecified() {
			hasDefaultRoute[r.LinkIndex] = true
		}
	}

	var hostAddresses []address
	for _, l := range links {
		if containerLinks.MatchString(l.Attrs().Name) {
			continue
		}
		onLink, err := dump(func() ([]netlink.Addr, error) { return netlink.AddrList(l, netlink.FAMILY_ALL) })
		if err != nil {
			return nil, nil, fmt.Errorf("listing addresses of %s: %w", l.Attrs().Name, err)
		}
		for _, a := range addressesOn(l, onLink) {
			a.defaultRoute = hasDefaultRoute[a.link]
			hostAddresses = append(hostAddresses, a)
		}
	}
	return bestFirst(hostAddresses), interfaces(hostAddresses), nil
}

// containerInterfaces returns the interfaces that addresses omits because of their names.
func containerInterfaces(links []netlink.Link, all []netlink.Addr) []facts.Interface {
	var found []address
	for _, l := range links {
		if name := l.Attrs().Name; containerLinks.MatchString(name) && name != ipvsLink {
			found = append(found, addressesOn(l, all)...)
		}
	}
	return interfaces(found)
}

// addressesOn returns the addresses that belong to an interface.
func addressesOn(l netlink.Link, all []netlink.Addr) []address {
	link := l.Attrs()
	var found []address
	for _, a := range all {
		if a.LinkIndex != link.Index {
			continue
		}
		prefix := prefixOf(a.IPNet)
		found = append(found, address{ip: prefix.Addr(), bits: prefix.Bits(), flags: a.Flags, link: link.Index,
			name: link.Name, mtu: link.MTU})
	}
	return found
}

// interfaces returns the interfaces that have an address other than loopback or link-local, in order. The
// addresses of each interface must be adjacent in hostAddresses.
func interfaces(hostAddresses []address) []facts.Interface {
	var list []facts.Interface
	for _, a := range hostAddresses {
		if !a.global() {
			continue
		}
		if n := len(list); n == 0 || list[n-1].Name != a.name {
			list = append(list, facts.Interface{Name: a.name, MTU: a.mtu})
		}
		last := &list[len(list)-1]
		last.Addresses = append(last.Addresses, netip.PrefixFrom(a.ip, a.bits))
		if a.temporary() || a.looksVirtual(hostAddresses) {
			last.Transient = append(last.Transient, a.ip)
		}
	}
	return list
}

// dumps is the maximum number of attempts at a netlink dump.
const dumps = 5

// dump requests a list from the kernel. It retries if the list changed during the dump, because entries may then be
// missing.
func dump[T any](ask func() ([]T, error)) (list []T, err error) {
	for range dumps {
		list, err = ask()
		if !errors.Is(err, netlink.ErrDumpInterrupted) {
			break
		}
	}
	return list, err
}

// address is an IP address of an interface.
type address struct {
	ip           netip.Addr
	bits         int // prefix length
	flags        int // IFA_F_…
	link         int // interface index
	name         string
	mtu          int  // the interface's MTU in bytes
	defaultRoute bool // whether the interface has a default route
}

// temporary reports whether the address will soon disappear: it is deprecated, or an IPv6 privacy address, which
// changes daily.
func (a address) temporary() bool {
	// The flag that means temporary for IPv6 means secondary for IPv4.
	return a.flags&unix.IFA_F_DEPRECATED != 0 || (a.ip.Is6() && a.flags&unix.IFA_F_TEMPORARY != 0)
}

// looksVirtual reports whether the address looks like a virtual IP: a /32 or /128 on an interface that also has an
// address in a real subnet. The second condition matters because some clouds assign only /32 addresses.
func (a address) looksVirtual(all []address) bool {
	return a.bits == a.ip.BitLen() && slices.ContainsFunc(all, func(b address) bool {
		return b.link == a.link && b.ip.Is4() == a.ip.Is4() && b.bits < b.ip.BitLen() && b.global() && !b.temporary()
	})
}

func (a address) global() bool { return !a.ip.IsLoopback() && !a.ip.IsLinkLocalUnicast() }

// bestFirst sorts the addresses at which other hosts may reach this one: first those on an interface with a default
// route, and last the temporary ones and virtual IPs.
func bestFirst(hostAddresses []address) []netip.Addr {
	var first, others, last []netip.Addr
	for _, a := range hostAddresses {
		switch {
		case !a.global(): // other hosts cannot use loopback and link-local addresses
		case a.temporary() || a.looksVirtual(hostAddresses):
			last = append(last, a.ip)
		case a.defaultRoute:
			first = append(first, a.ip)
		default:
			others = append(others, a.ip)
		}
	}
	return slices.Concat(first, others, last)
}

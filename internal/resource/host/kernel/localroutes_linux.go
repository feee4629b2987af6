package kernel

import (
	"errors"
	"net"
	"net/netip"
	"slices"
	"syscall"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
	"golang.zx2c4.com/wireguard/wgctrl"
	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/resource"
)

// Routes returns the main table's routes to a CIDR and to its subnets.
func (Local) Routes(within netip.Prefix) ([]resource.Route, error) {
	routes, err := routesWithin(within)
	if err != nil {
		return nil, err
	}

	links, err := retryDump(netlink.LinkList)
	if err != nil {
		return nil, err
	}
	names := map[int]string{}
	for _, l := range links {
		names[l.Attrs().Index] = l.Attrs().Name
	}

	return lists.Map(routes, func(r netlink.Route) resource.Route {
		gateway, _ := netip.AddrFromSlice(r.Gw) // invalid without a gateway
		return resource.Route{To: prefixOf(*r.Dst), Link: names[r.LinkIndex], Gateway: gateway.Unmap(),
			Metric: r.Priority, Unlabelled: r.Protocol == unix.RTPROT_BOOT,
			Drops: slices.Contains([]int{unix.RTN_BLACKHOLE, unix.RTN_UNREACHABLE, unix.RTN_PROHIBIT}, r.Type)}
	}), nil
}

func prefixOf(n net.IPNet) netip.Prefix {
	address, _ := netip.AddrFromSlice(n.IP)
	bits, _ := n.Mask.Size()
	return netip.PrefixFrom(address.Unmap(), bits)
}

// RemoveRoute deletes a route that Routes returned. It does nothing if the route is gone.
func (Local) RemoveRoute(r resource.Route) error {
	to := net.IPNet{IP: r.To.Addr().AsSlice(), Mask: net.CIDRMask(r.To.Bits(), r.To.Addr().BitLen())}
	err := netlink.RouteDel(&netlink.Route{Dst: &to, Gw: r.Gateway.AsSlice(), Priority: r.Metric,
		Scope: netlink.SCOPE_NOWHERE}) // matches any scope
	if errors.Is(err, unix.ESRCH) {
		return nil
	}
	return err
}

// WireGuard returns the state of a WireGuard interface.
func (Local) WireGuard(link string) (resource.WireGuardDevice, error) {
	client, err := wgctrl.New()
	if err != nil {
		return resource.WireGuardDevice{}, err
	}
	defer func() { _ = client.Close() }()

	device, err := client.Device(link)
	if err != nil {
		return resource.WireGuardDevice{}, err
	}
	peers := lists.Map(device.Peers, func(p wgtypes.Peer) resource.WireGuardPeer {
		endpoint := p.Endpoint.AddrPort()
		return resource.WireGuardPeer{Endpoint: netip.AddrPortFrom(endpoint.Addr().Unmap(), endpoint.Port()),
			Ranges: lists.Map(p.AllowedIPs, prefixOf), Handshake: p.LastHandshakeTime}
	})
	return resource.WireGuardDevice{Port: device.ListenPort, Peers: peers}, nil
}

// SendThrough sends an empty datagram through an interface.
func (Local) SendThrough(link string, to netip.AddrPort) error {
	dialer := net.Dialer{Control: func(_, _ string, c syscall.RawConn) error {
		var bindErr error
		err := c.Control(func(fd uintptr) { bindErr = unix.BindToDevice(int(fd), link) })
		return errors.Join(err, bindErr)
	}}
	c, err := dialer.Dial("udp", to.String())
	if err != nil {
		return err
	}
	_, err = c.Write(nil)
	return errors.Join(err, c.Close())
}

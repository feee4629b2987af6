package main

import (
	"errors"
	"fmt"
	"log"
	"net"
	"net/netip"
	"syscall"

	"github.com/vishvananda/netlink"
)

const (
	device = "tunl0"
	// protocol is the one that BIRD ignores, in upstream's image too. BIRD would delete routes of its own protocol,
	// and learn others and announce them as this node's.
	protocol = syscall.RTPROT_KERNEL
	// metric marks our routes. Those of BIRD and Felix have 0, so they take over without a conflict when the
	// encapsulation or the image changes.
	metric = 179
)

// tunnel is the index of the device.
type tunnel int

func findTunnel() (t tunnel, up bool, err error) {
	link, err := netlink.LinkByName(device)
	if errors.As(err, &netlink.LinkNotFoundError{}) {
		return 0, false, nil
	}
	if err != nil {
		return 0, false, fmt.Errorf("looking for %s: %w", device, err)
	}
	return tunnel(link.Attrs().Index), link.Attrs().Flags&net.FlagUp != 0, nil
}

// routes are ours on the device.
func (t tunnel) routes() (routes, error) {
	list, err := netlink.RouteListFiltered(netlink.FAMILY_V4, &netlink.Route{LinkIndex: int(t), Protocol: protocol},
		netlink.RT_FILTER_OIF|netlink.RT_FILTER_PROTOCOL)
	if err != nil {
		return nil, fmt.Errorf("listing the routes of %s: %w", device, err)
	}
	ours := routes{}
	for _, r := range list {
		to, err := netip.ParsePrefix(r.Dst.String())
		if via, ok := netip.AddrFromSlice(r.Gw.To4()); err == nil && ok && r.Priority == metric {
			ours[to] = via
		}
	}
	return ours, nil
}

func (t tunnel) set(to netip.Prefix, via netip.Addr) error {
	return t.change("set", netlink.RouteReplace, to, via)
}

func (t tunnel) remove(to netip.Prefix, via netip.Addr) error {
	return t.change("remove", netlink.RouteDel, to, via)
}

func (t tunnel) change(verb string, do func(*netlink.Route) error, to netip.Prefix, via netip.Addr) error {
	err := do(&netlink.Route{
		Dst: &net.IPNet{IP: to.Addr().AsSlice(), Mask: net.CIDRMask(to.Bits(), 32)}, Gw: via.AsSlice(),
		LinkIndex: int(t), Flags: int(netlink.FLAG_ONLINK), Protocol: protocol, Priority: metric,
	})
	if err != nil {
		return fmt.Errorf("cannot %s the route to %s via %s on %s: %w", verb, to, via, device, err)
	}
	log.Printf("%s %s via %s", verb, to, via)
	return nil
}

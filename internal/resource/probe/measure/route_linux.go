package measure

import (
	"cmp"
	"errors"
	"net"
	"net/netip"
	"os"

	"github.com/vishvananda/netlink"
)

// hostRoute returns the route that the host's kernel chooses for a connection from a network namespace, which is nil
// for the host's own. Unlike a listing of the main table, it follows routing rules.
func hostRoute(namespace *os.File, to netip.Addr) Route {
	// A reverse path filter can refuse the lookup for a Pod. The host's own route is then the best evidence.
	if namespace != nil {
		if route, err := forwardedRoute(namespace, to); err == nil {
			return route
		}
	}

	first, err := lookUpRoute(to, netlink.RouteGetOptions{})
	if err != nil {
		return Route{Failure: err.Error()}
	}
	// Like connect(2), repeat the lookup with the source address, which rules can match.
	chosen, err := lookUpRoute(to, netlink.RouteGetOptions{SrcAddr: first.Src})
	if err != nil {
		return Route{Failure: err.Error()}
	}
	return describeRoute(chosen)
}

// forwardedRoute returns the host's route for packets that arrive from a Pod through its veth pair.
func forwardedRoute(namespace *os.File, to netip.Addr) (Route, error) {
	var source net.IP
	var hostEnd int
	if err := runInNamespace(namespace, func() error {
		route, err := lookUpRoute(to, netlink.RouteGetOptions{})
		if err != nil {
			return err
		}
		link, err := netlink.LinkByIndex(route.LinkIndex)
		if err != nil {
			return err
		}
		source = route.Src
		hostEnd = link.Attrs().ParentIndex
		return nil
	}); err != nil {
		return Route{}, err
	}

	link, err := netlink.LinkByIndex(hostEnd)
	if err != nil {
		return Route{}, err
	}
	incoming := cmp.Or(link.Attrs().MasterIndex, hostEnd) // packets from a bridge's port arrive on the bridge
	route, err := lookUpRoute(to, netlink.RouteGetOptions{SrcAddr: source, IifIndex: incoming})
	return describeRoute(route), err
}

func lookUpRoute(to netip.Addr, options netlink.RouteGetOptions) (netlink.Route, error) {
	routes, err := netlink.RouteGetWithOptions(to.AsSlice(), &options)
	if err != nil {
		return netlink.Route{}, err
	}
	if len(routes) == 0 {
		return netlink.Route{}, errors.New("no route")
	}
	return routes[0], nil
}

func describeRoute(r netlink.Route) Route {
	route := Route{Table: r.Table}
	if gateway, valid := netip.AddrFromSlice(r.Gw); valid {
		route.Gateway = gateway.Unmap()
	}
	if link, err := netlink.LinkByIndex(r.LinkIndex); err == nil {
		route.Device = link.Attrs().Name
	}
	return route
}

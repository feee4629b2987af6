package measure

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// Server reads the route and the connections to an IPv4 server from the kernel. It sends nothing.
func (l Local) Server(at netip.AddrPort) (Server, error) {
	var found Server
	if route, err := lookUpRoute(at.Addr(), netlink.RouteGetOptions{}); err == nil {
		source, _ := netip.AddrFromSlice(route.Src)
		found.Source = source.Unmap()
		found.Routed = route.Gw != nil
	}

	connections, err := l.Connections(at.Port())
	found.Connections = slices.DeleteFunc(connections, func(c Connection) bool { return c.To != at.Addr() })
	return found, err
}

// Connections returns the established IPv4 connections to a TCP port of any server.
func (Local) Connections(port uint16) (list []Connection, err error) {
	sockets, err := netlink.SocketDiagTCPInfo(unix.AF_INET)
	if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) { // other sockets come and go all the time
		return nil, fmt.Errorf("listing TCP connections: %w", err)
	}
	for _, s := range sockets {
		id := s.InetDiagMsg.ID
		if id.DestinationPort == port && s.InetDiagMsg.State == netlink.TCP_ESTABLISHED && s.TCPInfo != nil {
			address, _ := netip.AddrFromSlice(id.Destination)
			list = append(list, Connection{To: address.Unmap(), Segments: int(s.TCPInfo.Data_segs_in),
				Silence: time.Duration(s.TCPInfo.Last_data_recv) * time.Millisecond})
		}
	}
	return list, nil
}

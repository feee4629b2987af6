package measure

import (
	"errors"
	"fmt"
	"net/netip"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// Server reads the route and the connections to an IPv4 server from the kernel. It sends nothing.
func (Local) Server(at netip.AddrPort) (Server, error) {
	var found Server
	if route, err := lookUpRoute(at.Addr(), netlink.RouteGetOptions{}); err == nil {
		source, _ := netip.AddrFromSlice(route.Src)
		found.Source = source.Unmap()
		found.Routed = route.Gw != nil
	}

	sockets, err := netlink.SocketDiagTCPInfo(unix.AF_INET)
	if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) { // other sockets come and go all the time
		return Server{}, fmt.Errorf("listing TCP connections: %w", err)
	}
	for _, s := range sockets {
		id := s.InetDiagMsg.ID
		address, _ := netip.AddrFromSlice(id.Destination)
		matches := netip.AddrPortFrom(address.Unmap(), id.DestinationPort) == at
		if matches && s.InetDiagMsg.State == netlink.TCP_ESTABLISHED && s.TCPInfo != nil {
			found.Connections = append(found.Connections, Connection{Segments: int(s.TCPInfo.Data_segs_in),
				Silence: time.Duration(s.TCPInfo.Last_data_recv) * time.Millisecond})
		}
	}
	return found, nil
}

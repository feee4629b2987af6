package hosttest

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/kubewright/kubewright/internal/resource/probe/measure"
)

// Measured holds the results of a machine's measurements. The zero value is a healthy machine with no address conflicts
// and no listening ports.
type Measured struct {
	Syncs       measure.Syncs
	Rooms       []measure.Room
	Listeners   []measure.Listener
	NameServers []measure.NameServer
	Paths       []measure.Path
	Conflicts   []measure.Conflict
	// Servers holds the routes and connections to TCP servers. There is no route to any other.
	Servers map[netip.AddrPort]measure.Server
	// Names lists the host names that resolve.
	Names []string
	// Unreached lists the unreachable targets by network namespace. All other targets are reachable.
	Unreached map[string][]measure.Reached
	// Err is returned by every measurement that can fail.
	Err error
}

// SetMeasured sets the results of the machine's measurements.
func (m *Machine) SetMeasured(found Measured) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.measured = found
}

type measurements struct{ m *Machine }

func (r measurements) found() Measured {
	r.m.mu.Lock()
	defer r.m.mu.Unlock()
	return r.m.measured
}

func (r measurements) Sync(context.Context, string, time.Duration) (measure.Syncs, error) {
	return r.found().Syncs, r.found().Err
}

func (r measurements) Rooms(...string) ([]measure.Room, error) { return r.found().Rooms, r.found().Err }

func (r measurements) Listeners() ([]measure.Listener, error) {
	return r.found().Listeners, r.found().Err
}

func (r measurements) Server(at netip.AddrPort) (measure.Server, error) {
	return r.found().Servers[at], r.found().Err
}

func (r measurements) Connections(port uint16) (list []measure.Connection, err error) {
	for at, server := range r.found().Servers {
		if at.Port() == port {
			list = append(list, server.Connections...)
		}
	}
	return list, r.found().Err
}

func (r measurements) NameServers(context.Context, []string, string, time.Duration) []measure.NameServer {
	return r.found().NameServers
}

func (r measurements) Paths(context.Context, []netip.Addr) []measure.Path { return r.found().Paths }

func (r measurements) Conflicts(context.Context, []netip.Addr, time.Duration) []measure.Conflict {
	return r.found().Conflicts
}

func (r measurements) Reach(_ context.Context, namespace string, targets []measure.Target) ([]measure.Reached, error) {
	found := r.found()
	list := make([]measure.Reached, len(targets))
	for i, t := range targets {
		list[i].Target = t
		for _, not := range found.Unreached[namespace] {
			if not.Target == t {
				list[i] = not
			}
		}
	}
	return list, found.Err
}

func (r measurements) Resolves(_ context.Context, name string) (bool, error) {
	return slices.Contains(r.found().Names, name), r.found().Err
}

func (measurements) NoExec(string) bool { return false }

func (r measurements) ListenUDP(netip.AddrPort) error { return r.found().Err }

func (measurements) SendUDP(string, []netip.AddrPort) {}

func (r measurements) AwaitUDP([]string, time.Duration) ([]string, error) { return nil, r.found().Err }

func (measurements) ListenTCP(string, netip.AddrPort) (*net.TCPListener, error) {
	return nil, errors.ErrUnsupported
}

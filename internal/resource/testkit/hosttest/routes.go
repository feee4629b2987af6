package hosttest

import (
	"io/fs"
	"net/netip"
	"slices"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/resource"
)

// SetRoutes sets the routes to ones that lead through a gateway on eth0, as those of flannel's host-gw backend do.
func (m *Machine) SetRoutes(to ...netip.Prefix) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.routes = lists.Map(to, func(p netip.Prefix) resource.Route {
		return resource.Route{To: p, Link: "eth0", Gateway: netip.MustParseAddr("192.0.2.1"), Unlabelled: true}
	})
}

// AddRoutes adds routes.
func (m *Machine) AddRoutes(routes ...resource.Route) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.routes = slices.Concat(m.routes, routes)
}

// SetWireGuard sets the state of a WireGuard interface. No peer responds to a handshake.
func (m *Machine) SetWireGuard(link string, device resource.WireGuardDevice) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.wireGuard = map[string]resource.WireGuardDevice{link: device}
}

func isWithin(r resource.Route, cidr netip.Prefix) bool {
	return cidr.Contains(r.To.Addr()) && r.To.Bits() >= cidr.Bits()
}

func (k kernel) Routes(within netip.Prefix) ([]resource.Route, error) {
	k.m.mu.Lock()
	defer k.m.mu.Unlock()
	return lists.Filter(k.m.routes, func(r resource.Route) bool { return isWithin(r, within) }), nil
}

func (k kernel) RemoveRoute(route resource.Route) error {
	if err := k.m.before("remove route to %s", route.To); err != nil {
		return err
	}
	k.removeRoutes(func(r resource.Route) bool { return r == route })
	return nil
}

func (k kernel) RemoveRoutes(to netip.Prefix) error {
	if err := k.m.before("remove routes to %s", to); err != nil {
		return err
	}
	k.removeRoutes(func(r resource.Route) bool { return isWithin(r, to) })
	return nil
}

func (k kernel) removeRoutes(matches func(resource.Route) bool) {
	k.m.mu.Lock()
	defer k.m.mu.Unlock()
	k.m.routes = slices.DeleteFunc(slices.Clone(k.m.routes), matches)
}

func (k kernel) WireGuard(link string) (resource.WireGuardDevice, error) {
	k.m.mu.Lock()
	defer k.m.mu.Unlock()
	device, found := k.m.wireGuard[link]
	if !found {
		return device, fs.ErrNotExist
	}
	return device, nil
}

func (kernel) SendThrough(string, netip.AddrPort) error { return nil }

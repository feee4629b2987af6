package hosttest

import (
	"net/netip"
	"slices"
	"strings"
)

// SetMounts sets the mount points, in mount order.
func (m *Machine) SetMounts(paths ...string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mounts = paths
}

// SetLinks sets the network interfaces.
func (m *Machine) SetLinks(names ...string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.links = names
}

// SetAddresses sets the addresses of a network interface.
func (m *Machine) SetAddresses(link string, addresses ...netip.Prefix) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.assigned == nil {
		m.assigned = map[string][]netip.Prefix{}
	}
	m.assigned[link] = addresses
}

// SetCgroups sets the cgroups, by their paths below the root.
func (m *Machine) SetCgroups(paths ...string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.cgroups = paths
}

func (k kernel) Mounts() ([]string, error) {
	k.m.mu.Lock()
	defer k.m.mu.Unlock()
	return slices.Clone(k.m.mounts), nil
}

func (k kernel) Unmount(path string) error {
	if err := k.m.before("unmount %s", path); err != nil {
		return err
	}
	k.m.mu.Lock()
	defer k.m.mu.Unlock()
	for i, mount := range slices.Backward(k.m.mounts) {
		if mount == path {
			k.m.mounts = slices.Delete(slices.Clone(k.m.mounts), i, i+1)
			break
		}
	}
	return nil
}

func (k kernel) Links() ([]string, error) {
	k.m.mu.Lock()
	defer k.m.mu.Unlock()
	return slices.Clone(k.m.links), nil
}

// LinkMTU returns 0, because simulated interfaces have no MTU.
func (kernel) LinkMTU(string) (int, error) { return 0, nil }

func (k kernel) SetLinkMTU(name string, mtu int) error { return k.m.before("set MTU %s %d", name, mtu) }

func (k kernel) RaiseBridgeMTU(bridge string, mtu int) error {
	return k.m.before("raise MTU %s %d", bridge, mtu)
}

func (k kernel) RemoveLink(name string) error {
	if err := k.m.before("remove link %s", name); err != nil {
		return err
	}
	k.m.mu.Lock()
	defer k.m.mu.Unlock()
	k.m.links = slices.DeleteFunc(slices.Clone(k.m.links), func(l string) bool { return l == name })
	return nil
}

func (k kernel) Addresses(link string) ([]netip.Prefix, error) {
	k.m.mu.Lock()
	defer k.m.mu.Unlock()
	return slices.Clone(k.m.assigned[link]), nil
}

func (k kernel) AddAddress(link string, address netip.Prefix) error {
	if err := k.m.before("add address %s to %s", address, link); err != nil {
		return err
	}
	if has, _ := k.Addresses(link); !slices.Contains(has, address) {
		k.m.SetAddresses(link, append(has, address)...)
	}
	return nil
}

func (k kernel) RemoveAddress(link string, address netip.Prefix) error {
	if err := k.m.before("remove address %s from %s", address, link); err != nil {
		return err
	}
	k.m.mu.Lock()
	defer k.m.mu.Unlock()
	left := slices.Clone(k.m.assigned[link])
	k.m.assigned[link] = slices.DeleteFunc(left, func(a netip.Prefix) bool { return a == address })
	return nil
}

func (k kernel) RemoveIPSets(prefix string) error { return k.m.before("remove IP sets %s*", prefix) }

// TunnelPeers returns none, because the fake has no VXLAN interfaces.
func (kernel) TunnelPeers(string) ([]netip.Addr, error) { return nil, nil }

func (k kernel) RemoveCgroup(name string) error {
	if err := k.m.before("remove control group %s", name); err != nil {
		return err
	}
	k.m.mu.Lock()
	defer k.m.mu.Unlock()
	k.m.cgroups = slices.DeleteFunc(slices.Clone(k.m.cgroups),
		func(g string) bool { return g == name || strings.HasPrefix(g, name+"/") })
	return nil
}

// Thaw reports a cgroup as frozen if it has a child named "frozen".
func (k kernel) Thaw(name string) (bool, error) {
	k.m.mu.Lock()
	defer k.m.mu.Unlock()
	return slices.Contains(k.m.cgroups, name+"/frozen"), nil
}

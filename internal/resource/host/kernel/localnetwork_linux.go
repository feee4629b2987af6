package kernel

import (
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/moby/sys/mountinfo"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/kubewright/kubewright/internal/base/lists"
)

// Mounts returns the mount points of this machine.
func (Local) Mounts() ([]string, error) {
	mounts, err := mountinfo.GetMounts(nil)
	if err != nil {
		return nil, fmt.Errorf("listing mounts: %w", err)
	}
	return lists.Map(mounts, func(m *mountinfo.Info) string { return m.Mountpoint }), nil
}

// Unmount unmounts lazily (MNT_DETACH), without waiting for processes that use the mount.
func (Local) Unmount(path string) error {
	err := unix.Unmount(path, unix.MNT_DETACH|unix.UMOUNT_NOFOLLOW)
	if errors.Is(err, unix.EINVAL) || errors.Is(err, unix.ENOENT) {
		return nil // already unmounted
	}
	return err
}

// Links returns the names of the network interfaces, using netlink(7).
func (Local) Links() ([]string, error) {
	links, err := retryDump(netlink.LinkList)
	if err != nil {
		return nil, err
	}
	return lists.Map(links, func(l netlink.Link) string { return l.Attrs().Name }), nil
}

// LinkMTU returns the MTU of a network interface, or 0 if the interface does not exist.
func (Local) LinkMTU(name string) (int, error) {
	l, err := netlink.LinkByName(name)
	if _, ok := errors.AsType[netlink.LinkNotFoundError](err); ok {
		return 0, nil
	}
	if err != nil {
		return 0, fmt.Errorf("reading the MTU of %s: %w", name, err)
	}
	return l.Attrs().MTU, nil
}

// TunnelPeers returns the destinations in the forwarding database of a VXLAN interface.
func (Local) TunnelPeers(name string) ([]netip.Addr, error) {
	l, err := netlink.LinkByName(name)
	if _, ok := errors.AsType[netlink.LinkNotFoundError](err); ok {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	entries, err := retryDump(func() ([]netlink.Neigh, error) {
		return netlink.NeighList(l.Attrs().Index, unix.AF_BRIDGE)
	})
	if err != nil {
		return nil, err
	}

	var peers []netip.Addr
	for _, e := range entries {
		if a, ok := netip.AddrFromSlice(e.IP); ok {
			peers = append(peers, a.Unmap())
		}
	}
	slices.SortFunc(peers, netip.Addr.Compare)
	return slices.Compact(peers), nil
}

// SetLinkMTU sets the MTU of a network interface.
func (Local) SetLinkMTU(name string, mtu int) error {
	l, err := netlink.LinkByName(name)
	if err != nil {
		return err
	}
	return netlink.LinkSetMTU(l, mtu)
}

// RemoveLink deletes a network interface. It fails for physical interfaces.
func (Local) RemoveLink(name string) error {
	l, err := netlink.LinkByName(name)
	if _, ok := errors.AsType[netlink.LinkNotFoundError](err); ok {
		return nil
	}
	if err != nil {
		return err
	}
	return netlink.LinkDel(l)
}

// Addresses returns an interface's addresses, except the link-local ones that the kernel assigns.
func (Local) Addresses(link string) ([]netip.Prefix, error) {
	l, err := netlink.LinkByName(link)
	if _, ok := errors.AsType[netlink.LinkNotFoundError](err); ok {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	assigned, err := retryDump(func() ([]netlink.Addr, error) { return netlink.AddrList(l, netlink.FAMILY_ALL) })
	if err != nil {
		return nil, err
	}

	var prefixes []netip.Prefix
	for _, entry := range assigned {
		ip, ok := netip.AddrFromSlice(entry.IP)
		if bits, _ := entry.Mask.Size(); ok && !ip.IsLinkLocalUnicast() {
			prefixes = append(prefixes, netip.PrefixFrom(ip.Unmap(), bits))
		}
	}
	return prefixes, nil
}

// AddAddress adds an address to a network interface.
func (Local) AddAddress(link string, address netip.Prefix) error {
	return changeAddress(netlink.AddrReplace, link, address)
}

func changeAddress(change func(netlink.Link, *netlink.Addr) error, link string, address netip.Prefix) error {
	l, err := netlink.LinkByName(link)
	if err != nil {
		return err
	}
	a, err := netlink.ParseAddr(address.String())
	if err != nil {
		return err
	}
	return change(l, a)
}

// RemoveAddress removes an address from an interface. A missing address is not an error.
func (Local) RemoveAddress(link string, address netip.Prefix) error {
	err := changeAddress(netlink.AddrDel, link, address)
	if errors.Is(err, unix.EADDRNOTAVAIL) {
		return nil
	}
	return err
}

// routesWithin returns the main table's routes to a CIDR and to its subnets.
func routesWithin(to netip.Prefix) ([]netlink.Route, error) {
	family := unix.AF_INET6
	if to.Addr().Is4() {
		family = unix.AF_INET
	}
	routes, err := retryDump(func() ([]netlink.Route, error) { return netlink.RouteList(nil, family) })
	isOutside := func(r netlink.Route) bool {
		if r.Dst == nil { // a default route
			return true
		}
		destination, ok := netip.AddrFromSlice(r.Dst.IP)
		bits, _ := r.Dst.Mask.Size()
		isWithin := ok && to.Contains(destination.Unmap()) && bits >= to.Bits()
		return !isWithin
	}
	return slices.DeleteFunc(routes, isOutside), err
}

// RemoveRoutes removes the routes to destinations within a CIDR, from the main table only.
func (Local) RemoveRoutes(to netip.Prefix) error {
	routes, err := routesWithin(to)
	if err != nil {
		return err
	}
	for _, r := range routes {
		if err := netlink.RouteDel(&r); err != nil && !errors.Is(err, unix.ESRCH) {
			return fmt.Errorf("%s: %w", r.Dst, err)
		}
	}
	return nil
}

// RemoveIPSets destroys the IP sets whose names have a prefix. It does nothing on a kernel without IP sets.
func (Local) RemoveIPSets(prefix string) error {
	sets, listErr := netlink.IpsetListAll()
	if errors.Is(listErr, unix.EINVAL) || errors.Is(listErr, unix.EOPNOTSUPP) {
		return nil
	}

	// If the list is incomplete, destroy the sets that it has before returning its error.
	for _, s := range sets {
		if strings.HasPrefix(s.SetName, prefix) {
			// A large set is listed more than once, so it may already be gone.
			if err := netlink.IpsetDestroy(s.SetName); err != nil && !errors.Is(err, unix.ENOENT) {
				return fmt.Errorf("%s: %w", s.SetName, err)
			}
		}
	}
	return listErr
}

// retryDump repeats a netlink dump that was interrupted by a concurrent change.
func retryDump[T any](list func() ([]T, error)) (found []T, err error) {
	for range 10 {
		found, err = list()
		if !errors.Is(err, netlink.ErrDumpInterrupted) {
			break
		}
	}
	return found, err
}

// cgroups is the cgroup mount point. It holds the v2 hierarchy, or one directory for each v1 hierarchy.
const cgroups = "/sys/fs/cgroup"

// Thaw thaws a cgroup and its children in the v1 freezer, and reports whether any was frozen. With cgroup v2, frozen
// processes can be killed without thawing.
func (Local) Thaw(name string) (anyFrozen bool, err error) {
	err = filepath.WalkDir(filepath.Join(cgroups, "freezer", name), func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.Name() != "freezer.state" {
			return nil // cgroups can disappear during the walk
		}
		if state, err := os.ReadFile(path); err != nil || string(state) == "THAWED\n" {
			return nil
		}
		anyFrozen = true
		return os.WriteFile(path, []byte("THAWED"), 0)
	})
	return anyFrozen, err
}

// RemoveCgroup removes a cgroup from all hierarchies. systemd manages only some v1 hierarchies, but other programs
// create their cgroups in all of them.
func (Local) RemoveCgroup(name string) error {
	found, err := filepath.Glob(filepath.Join(cgroups, "*", name))
	if err != nil {
		return err
	}
	for _, dir := range append(found, filepath.Join(cgroups, name)) {
		if err := removeCgroup(dir); err != nil {
			return fmt.Errorf("removing a cgroup: %w", err)
		}
	}
	return nil
}

// removeCgroup removes a cgroup depth-first. A cgroup's files disappear with its directory.
func removeCgroup(dir string) error {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}

	for _, e := range entries {
		if e.IsDir() {
			if err := removeCgroup(filepath.Join(dir, e.Name())); err != nil {
				return err
			}
		}
	}

	if err := unix.Rmdir(dir); err != nil && !errors.Is(err, unix.ENOENT) {
		return &fs.PathError{Op: "rmdir", Path: dir, Err: err}
	}
	return nil
}

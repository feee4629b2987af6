package kernel

import (
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"strings"

	"github.com/moby/sys/mountinfo"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// Mounts are those of this machine.
func (Local) Mounts() ([]string, error) {
	mounts, err := mountinfo.GetMounts(nil)
	if err != nil {
		return nil, fmt.Errorf("listing mounts: %w", err)
	}
	var paths []string
	for _, m := range mounts {
		paths = append(paths, m.Mountpoint)
	}
	return paths, nil
}

// Unmount does not wait for those who use it (MNT_DETACH).
func (Local) Unmount(path string) error {
	err := unix.Unmount(path, unix.MNT_DETACH|unix.UMOUNT_NOFOLLOW)
	if errors.Is(err, unix.EINVAL) || errors.Is(err, unix.ENOENT) {
		return nil // it went by itself meanwhile
	}
	return err
}

// Links asks the kernel by netlink(7).
func (Local) Links() ([]string, error) {
	links, err := whole(netlink.LinkList)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, l := range links {
		names = append(names, l.Attrs().Name)
	}
	return names, nil
}

// RemoveLink fails on those of hardware.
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

// Addresses leaves out those that the kernel gives by itself.
func (Local) Addresses(link string) ([]netip.Prefix, error) {
	l, err := netlink.LinkByName(link)
	if _, ok := errors.AsType[netlink.LinkNotFoundError](err); ok {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	found, err := whole(func() ([]netlink.Addr, error) { return netlink.AddrList(l, netlink.FAMILY_ALL) })
	if err != nil {
		return nil, err
	}
	var list []netip.Prefix
	for _, each := range found {
		a, ok := netip.AddrFromSlice(each.IP)
		if bits, _ := each.Mask.Size(); ok && !a.IsLinkLocalUnicast() {
			list = append(list, netip.PrefixFrom(a.Unmap(), bits))
		}
	}
	return list, nil
}

// RemoveAddress does nothing where it has gone.
func (Local) RemoveAddress(link string, address netip.Prefix) error {
	l, err := netlink.LinkByName(link)
	if err != nil {
		return err
	}
	a, err := netlink.ParseAddr(address.String())
	if err != nil {
		return err
	}
	err = netlink.AddrDel(l, a)
	if errors.Is(err, unix.EADDRNOTAVAIL) {
		return nil
	}
	return err
}

// RemoveRoutes looks at the main table alone.
func (Local) RemoveRoutes(to netip.Prefix) error {
	family := unix.AF_INET6
	if to.Addr().Is4() {
		family = unix.AF_INET
	}
	routes, err := whole(func() ([]netlink.Route, error) { return netlink.RouteList(nil, family) })
	if err != nil {
		return err
	}
	for _, r := range routes {
		if r.Dst == nil {
			continue
		}
		a, ok := netip.AddrFromSlice(r.Dst.IP)
		bits, _ := r.Dst.Mask.Size()
		if !ok || !to.Contains(a.Unmap()) || bits < to.Bits() {
			continue
		}
		if err := netlink.RouteDel(&r); err != nil && !errors.Is(err, unix.ESRCH) {
			return fmt.Errorf("%s: %w", r.Dst, err)
		}
	}
	return nil
}

// RemoveIPSets has nothing to do on a kernel without IP sets.
func (Local) RemoveIPSets(prefix string) error {
	sets, err := netlink.IpsetListAll()
	if errors.Is(err, unix.EINVAL) || errors.Is(err, unix.EOPNOTSUPP) {
		return nil
	}
	for _, s := range sets {
		if strings.HasPrefix(s.SetName, prefix) {
			// A long set is listed in parts.
			if failed := netlink.IpsetDestroy(s.SetName); failed != nil && !errors.Is(failed, unix.ENOENT) {
				return fmt.Errorf("%s: %w", s.SetName, failed)
			}
		}
	}
	return err
}

// whole asks for a list again if it changed while the kernel told it.
func whole[T any](list func() ([]T, error)) (found []T, err error) {
	for range 10 {
		if found, err = list(); !errors.Is(err, netlink.ErrDumpInterrupted) {
			break
		}
	}
	return found, err
}

// cgroups is where control groups are: the hierarchy of version 2, or a directory for each hierarchy of version 1.
const cgroups = "/sys/fs/cgroup"

// Thaw looks in the freezer of version 1. With version 2, frozen processes can be killed.
func (Local) Thaw(name string) (some bool, err error) {
	err = filepath.WalkDir(filepath.Join(cgroups, "freezer", name), func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.Name() != "freezer.state" {
			return nil // groups come and go
		}
		if state, err := os.ReadFile(path); err != nil || string(state) == "THAWED\n" {
			return nil
		}
		some = true
		return os.WriteFile(path, []byte("THAWED"), 0)
	})
	return some, err
}

// RemoveCgroup looks in all hierarchies: systemd knows but some of version 1, and who makes a group there makes it in
// all.
func (Local) RemoveCgroup(name string) error {
	found, err := filepath.Glob(filepath.Join(cgroups, "*", name))
	if err != nil {
		return err
	}
	for _, dir := range append(found, filepath.Join(cgroups, name)) {
		if err := removeCgroup(dir); err != nil {
			return fmt.Errorf("removing a control group: %w", err)
		}
	}
	return nil
}

// removeCgroup removes the innermost first. The files in a group go with it.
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

package kernel

import (
	"errors"
	"fmt"
	"os"
	"strconv"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"
)

// RaiseBridgeMTU raises the MTU of a bridge's veth ports and of their peers. Each peer comes first, so that a port with
// the new MTU needs no more work.
func (Local) RaiseBridgeMTU(bridge string, mtu int) error {
	master, err := netlink.LinkByName(bridge)
	if _, ok := errors.AsType[netlink.LinkNotFoundError](err); ok {
		return nil
	}
	if err != nil {
		return err
	}
	links, linksErr := netlink.LinkList()
	processes, processesErr := processesByNamespaceID()
	if err := errors.Join(linksErr, processesErr); err != nil {
		return err
	}

	for _, link := range links {
		port := link.Attrs()
		if link.Type() != "veth" || port.MasterIndex != master.Attrs().Index || port.MTU >= mtu {
			continue
		}
		var err error
		if pid, runs := processes[port.NetNsID]; runs {
			err = setPeerMTU(port, pid, mtu)
		}
		if err == nil {
			err = netlink.LinkSetMTU(link, mtu)
		}
		podEnded := errors.Is(err, unix.ENODEV) || errors.Is(err, os.ErrNotExist)
		if err != nil && !podEnded {
			return fmt.Errorf("setting the MTU of %s: %w", port.Name, err)
		}
	}
	return nil
}

// processesByNamespaceID returns a process in each other network namespace, by the ID under which a veth refers to it.
func processesByNamespaceID() (map[int]int, error) {
	entries, err := os.ReadDir("/proc")
	processes := map[int]int{}
	for _, entry := range entries {
		pid, err := strconv.Atoi(entry.Name())
		if err != nil {
			continue
		}
		if id, err := netlink.GetNetNsIdByPid(pid); err == nil && id >= 0 { // a process may have exited
			processes[id] = pid
		}
	}
	return processes, err
}

// setPeerMTU sets the MTU of a veth's other end, which is in the network namespace of a process.
func setPeerMTU(veth *netlink.LinkAttrs, pid, mtu int) error {
	namespace, err := netns.GetFromPid(pid)
	if err != nil {
		return err
	}
	defer func() { _ = namespace.Close() }()
	if id, err := netlink.GetNetNsIdByFd(int(namespace)); err != nil || id != veth.NetNsID {
		return err // without an error, the Pod has ended and another process has reused its PID
	}

	inside, err := netlink.NewHandleAt(namespace, unix.NETLINK_ROUTE)
	if err != nil {
		return err
	}
	defer func() { _ = inside.Close() }()
	return inside.LinkSetMTU(&netlink.Device{LinkAttrs: netlink.LinkAttrs{Index: veth.ParentIndex}}, mtu)
}

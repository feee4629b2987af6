package machines

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"runtime"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"
)

// A set's network is a network namespace that contains a bridge, to which the machines are connected, and a veth link
// to the container host. The namespace has routes only to its machines and to the container host's address on that
// link. Any other packet fails there with "network unreachable", even if the container host forwards traffic. Strict
// reverse-path filtering drops packets with a source address outside the set. IPv4 needs no firewall rule. The
// container host gets only one link with its routes, which disappear with the namespace.
const (
	switchName = "switch"
	wireName   = "outside"
)

// netnsPath returns the file that holds the set's network namespace, for use with nsenter --net=FILE.
func (s *Set) netnsPath() string { return filepath.Join(s.dir(), "network") }

// hostLink returns the name of the set's link on the container host.
func (n subnet) hostLink() string { return fmt.Sprintf("kw%d", n) }

// connectNetwork creates the missing parts of the set's network.
func (s *Set) connectNetwork(st state) error {
	ns, err := s.ensureNetns()
	if err != nil {
		return fmt.Errorf("creating network namespace %s: %w", s.netnsPath(), err)
	}
	defer ns.Close()
	if err := s.connectHost(st.Subnet, ns); err != nil {
		return fmt.Errorf("connecting the set's network to this computer: %w", err)
	}

	err = inNetns(ns, func() error {
		// Disable IPv6 on the links of this namespace; the bridge still forwards it between machines. In a set with
		// IPv6, disable it only on new links ("default"), because "all" would remove the addresses of a running set.
		// connectIPv6 enables it on the links that the gateway needs.
		withoutIPv6 := "all"
		if st.hasIPv6() {
			withoutIPv6 = "default"
		}

		// Route between the machines and the container host. Strict reverse-path filtering (rp_filter) drops packets
		// with a source address outside the set.
		for name, value := range map[string]string{
			"ipv4/ip_forward":                            "1",
			"ipv4/conf/all/rp_filter":                    "1",
			"ipv4/conf/default/rp_filter":                "1",
			"ipv4/conf/all/send_redirects":               "0",
			"ipv6/conf/" + withoutIPv6 + "/disable_ipv6": "1",
		} {
			if err := os.WriteFile(filepath.Join("/proc/sys/net", name), []byte(value), 0o644); err != nil &&
				!errors.Is(err, fs.ErrNotExist) {
				return err
			}
		}

		if err := s.setUpBridge(st.network); err != nil {
			return err
		}
		// The first ARP request reaches a booting machine before it can reply, so retransmit quickly.
		return os.WriteFile("/proc/sys/net/ipv4/neigh/"+switchName+"/retrans_time_ms", []byte("50"), 0o644)
	})
	if err != nil {
		return fmt.Errorf("creating the set's bridge: %w", err)
	}

	if st.hasIPv6() {
		if err := s.connectIPv6(st.Subnet, ns); err != nil {
			return fmt.Errorf("setting up IPv6 in the set's network: %w", err)
		}
	}
	return s.applyTraffic(st.Cuts)
}

// openNetns opens the set's network namespace, and reports whether it exists.
func (s *Set) openNetns() (netns.NsHandle, bool) {
	if ns, err := netns.GetFromPath(s.netnsPath()); err == nil {
		var fsinfo unix.Statfs_t
		if unix.Fstatfs(int(ns), &fsinfo) == nil && fsinfo.Type == unix.NSFS_MAGIC {
			return ns, true
		}
		ns.Close() // the file is no longer a namespace mount, after an interrupted run or a reboot
	}
	return netns.None(), false
}

// ensureNetns opens the set's network namespace, and creates it if it does not exist. The caller must close the handle.
func (s *Set) ensureNetns() (netns.NsHandle, error) {
	if ns, ok := s.openNetns(); ok {
		return ns, nil
	}

	// Replace any leftover file with an empty one, on which the new namespace is mounted.
	if err := s.removeNetns(); err != nil {
		return 0, err
	}
	if err := os.WriteFile(s.netnsPath(), nil, 0o600); err != nil {
		return 0, err
	}

	var ns netns.NsHandle
	err := onThread(func() (err error) {
		if ns, err = netns.New(); err != nil {
			return err
		}
		// The bind mount keeps the namespace alive after this thread exits.
		return unix.Mount("/proc/thread-self/ns/net", s.netnsPath(), "", unix.MS_BIND, "")
	})
	return ns, err
}

// connectHost creates the veth pair between the container host and the set's network, and the route to the machines.
func (s *Set) connectHost(n subnet, ns netns.NsHandle) error {
	link, err := netlink.LinkByName(n.hostLink())
	if errors.As(err, &netlink.LinkNotFoundError{}) {
		err = netlink.LinkAdd(&netlink.Veth{
			LinkAttrs: netlink.LinkAttrs{Name: n.hostLink()},
			PeerName:  wireName, PeerNamespace: netlink.NsFd(ns),
		})
		if err != nil {
			return err
		}
		link, err = netlink.LinkByName(n.hostLink())
	}
	if err != nil {
		return err
	}

	if err := netlink.LinkSetAlias(link, "kubewright machines, set "+s.config.Name); err != nil {
		return err
	}
	if err := netlink.AddrReplace(link, &netlink.Addr{IPNet: ipNet(netip.PrefixFrom(n.hostAddr(), 32)),
		Scope: unix.RT_SCOPE_LINK}); err != nil {
		return err
	}
	if err := netlink.LinkSetUp(link); err != nil {
		return err
	}

	return netlink.RouteReplace(&netlink.Route{
		LinkIndex: link.Attrs().Index, Dst: ipNet(n.machines()), Gw: n.gateway().AsSlice(), Src: n.hostAddr().AsSlice(),
		Flags: int(netlink.FLAG_ONLINK), // the link has only a /32 address, so the gateway is in none of its subnets
	})
}

// setUpBridge creates the machines' bridge with the gateway's IPv4 address, and the route to the container host. It
// must run in the set's network namespace.
func (s *Set) setUpBridge(nw network) error {
	n := nw.Subnet
	lo, err := netlink.LinkByName("lo")
	if err != nil {
		return err
	}
	if err := netlink.LinkSetUp(lo); err != nil {
		return err
	}

	snooping := false // there is no IGMP querier, and multicast (VRRP) must reach all machines
	bridge, err := netlink.LinkByName(switchName)
	if errors.As(err, &netlink.LinkNotFoundError{}) {
		attrs := netlink.LinkAttrs{Name: switchName}
		if nw.hasIPv6() {
			// By default, a bridge takes the lowest MAC address of its ports, which changes when machines restart.
			// The other machines would keep the old one in their IPv6 neighbor caches for half a minute.
			attrs.HardwareAddr = n.hardwareAddr(maxMachines) // no machine has this index
		}
		if err := netlink.LinkAdd(&netlink.Bridge{LinkAttrs: attrs, MulticastSnooping: &snooping}); err != nil {
			return err
		}
		bridge, err = netlink.LinkByName(switchName)
	}
	if err != nil {
		return err
	}

	if err := netlink.AddrReplace(bridge,
		&netlink.Addr{IPNet: ipNet(netip.PrefixFrom(n.gateway(), n.machines().Bits()))}); err != nil {
		return err
	}
	if err := netlink.LinkSetUp(bridge); err != nil {
		return err
	}

	wire, err := netlink.LinkByName(wireName) // this namespace's end of the veth pair to the container host
	if err != nil {
		return err
	}
	if err := netlink.LinkSetUp(wire); err != nil {
		return err
	}
	return netlink.RouteReplace(&netlink.Route{LinkIndex: wire.Attrs().Index,
		Dst: ipNet(netip.PrefixFrom(n.hostAddr(), 32)), Src: n.gateway().AsSlice(), Scope: unix.RT_SCOPE_LINK})
}

// plugIn creates a machine's network for one boot: a new namespace with one device, eth0, connected to the set's
// bridge. It returns that namespace, which the caller must close.
func (s *Set) plugIn(m machine, n network, setNamespace netns.NsHandle) (netns.NsHandle, error) {
	var machineNamespace netns.NsHandle
	if err := onThread(func() (err error) { machineNamespace, err = netns.New(); return err }); err != nil {
		return 0, err
	}

	err := inNetns(setNamespace, func() error {
		// The bridge port from the machine's previous boot is deleted with its network namespace, but the kernel may
		// not have done that yet.
		if old, err := netlink.LinkByName(m.port()); err == nil {
			if err := netlink.LinkDel(old); err != nil && !errors.Is(err, unix.ENODEV) {
				return err
			}
		}

		bridge, err := netlink.LinkByName(switchName)
		if err != nil {
			return err
		}
		if err := netlink.LinkAdd(&netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: m.port(),
			MasterIndex: bridge.Attrs().Index}, PeerName: "eth0", PeerNamespace: netlink.NsFd(machineNamespace),
			PeerHardwareAddr: n.Subnet.hardwareAddr(m.Index)}); err != nil {
			return err
		}

		port, err := netlink.LinkByName(m.port())
		if err != nil {
			return err
		}
		return netlink.LinkSetUp(port)
	})
	if err == nil && n.hasIPv6() {
		// Duplicate address detection would delay each address by up to two seconds.
		err = inNetns(machineNamespace, func() error { return setIPv6Sysctl("conf/eth0/accept_dad", "0") })
	}
	if err == nil {
		err = s.setBandwidth(m, setNamespace, machineNamespace)
	}
	if err != nil {
		machineNamespace.Close()
		return 0, fmt.Errorf("connecting machine %s to the bridge: %w", m.Name, err)
	}
	return machineNamespace, nil
}

// setPorts calls change with the bridge port of each machine. A machine that is off may have no port.
func (s *Set) setPorts(change func(netlink.Link) error, machines []machine) error {
	ns, ok := s.openNetns()
	if !ok {
		return nil
	}
	defer ns.Close()

	return inNetns(ns, func() error {
		for _, m := range machines {
			port, err := netlink.LinkByName(m.port())
			if err == nil {
				err = change(port)
			}
			portIsGone := errors.As(err, &netlink.LinkNotFoundError{}) || errors.Is(err, unix.ENODEV)
			if err != nil && !portIsGone {
				return fmt.Errorf("changing the link state of machine %s: %w", m.Name, err)
			}
		}
		return nil
	})
}

// setBandwidth sets the bandwidth of a machine's link. Each direction is limited at its sending end.
func (s *Set) setBandwidth(m machine, setNamespace, machineNamespace netns.NsHandle) error {
	for device, ns := range map[string]netns.NsHandle{m.port(): setNamespace, "eth0": machineNamespace} {
		err := inNetns(ns, func() error {
			link, err := netlink.LinkByName(device)
			if err != nil {
				return err
			}
			root := netlink.QdiscAttrs{LinkIndex: link.Attrs().Index, Handle: netlink.MakeHandle(1, 0),
				Parent: netlink.HANDLE_ROOT}
			if m.LinkRate == 0 { // no limit
				err := netlink.QdiscDel(&netlink.GenericQdisc{QdiscAttrs: root, QdiscType: "tbf"})
				if errors.Is(err, unix.ENOENT) || errors.Is(err, unix.EINVAL) {
					return nil // the link had no bandwidth limit
				}
				return err
			}

			rate := uint64(m.LinkRate) / 8         // bytes per second
			burst := max(uint32(rate/100), 64<<10) // 10 ms of traffic, and at least one offloaded packet
			return netlink.QdiscReplace(&netlink.Tbf{
				QdiscAttrs: root, Rate: rate, Buffer: netlink.Xmittime(rate, burst),
				Limit: burst + uint32(rate/20), // queue up to 50 ms of traffic
			})
		})
		if err != nil {
			return fmt.Errorf("setting the rate of %s: %w", device, err)
		}
	}
	return nil
}

// disconnectNetwork removes the set's network.
func (s *Set) disconnectNetwork(n subnet) error {
	if link, err := netlink.LinkByName(n.hostLink()); err == nil {
		if err := netlink.LinkDel(link); err != nil {
			return fmt.Errorf("removing link %s: %w", n.hostLink(), err)
		}
	}
	return s.removeNetns()
}

func (s *Set) removeNetns() error {
	err := unix.Unmount(s.netnsPath(), unix.MNT_DETACH)
	if err != nil && !errors.Is(err, unix.ENOENT) && !errors.Is(err, unix.EINVAL) {
		return err
	}
	if err := os.Remove(s.netnsPath()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// onThread runs f on a dedicated OS thread. The thread exits afterwards, which discards any thread state that f
// changed.
func onThread(f func() error) error {
	done := make(chan error)
	go func() {
		runtime.LockOSThread() // never unlocked, so the thread exits with the goroutine
		done <- f()
	}()
	return <-done
}

func inNetns(ns netns.NsHandle, f func() error) error {
	return onThread(func() error {
		if err := netns.Set(ns); err != nil {
			return err
		}
		return f()
	})
}

func ipNet(p netip.Prefix) *net.IPNet {
	return &net.IPNet{IP: p.Addr().AsSlice(), Mask: net.CIDRMask(p.Bits(), p.Addr().BitLen())}
}

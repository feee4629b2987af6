package kernel

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"runtime"
	"slices"
	"testing"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
)

// A bridge in a private network namespace has an IPv4 and an IPv6 address, and one of them is removed.
func TestLocalAddresses(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("creating a network namespace requires root")
	}
	done := make(chan error)
	go func() {
		runtime.LockOSThread() // the thread and its namespace end with the goroutine
		done <- localAddresses4And6()
	}()
	if err := <-done; err != nil {
		t.Error(err)
	}
}

func localAddresses4And6() error {
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		return err
	}
	attributes := netlink.NewLinkAttrs()
	attributes.Name = "cni0"
	bridge := &netlink.Bridge{LinkAttrs: attributes}
	if err := errors.Join(netlink.LinkAdd(bridge), netlink.LinkSetUp(bridge)); err != nil {
		return err
	}

	old := netip.MustParsePrefix("10.244.1.1/24")
	stays := netip.MustParsePrefix("fd00:1::1/64")
	for _, a := range []netip.Prefix{old, stays} {
		parsed, err := netlink.ParseAddr(a.String())
		if err == nil {
			err = netlink.AddrAdd(bridge, parsed)
		}
		if err != nil {
			return err
		}
	}

	var k Local
	has := func(want ...netip.Prefix) error {
		got, err := k.Addresses("cni0")
		if err != nil || !slices.Equal(got, want) {
			return fmt.Errorf("got addresses %v, %v; want %v", got, err, want)
		}
		return nil
	}
	if err := has(old, stays); err != nil {
		return err
	}

	for pods, route := range map[string][2]string{
		"10.244.0.0/16": {"10.244.2.0/24", "10.244.1.2"}, "fd00:1::/56": {"fd00:1:0:2::/64", "fd00:1::2"},
	} {
		if err := countAndRemoveRoute(bridge, netip.MustParsePrefix(pods), route[0], route[1]); err != nil {
			return fmt.Errorf("%s: %w", pods, err)
		}
		if err := removeSingleRoutes(netip.MustParsePrefix(pods)); err != nil {
			return fmt.Errorf("%s: %w", pods, err)
		}
	}

	// Removing an address twice is not an error.
	if err := errors.Join(k.RemoveAddress("cni0", old), k.RemoveAddress("cni0", old), has(stays)); err != nil {
		return err
	}
	if got, err := k.Addresses("cni1"); err != nil || len(got) > 0 {
		return fmt.Errorf("a missing interface has addresses %v, %v", got, err)
	}
	return nil
}

// countAndRemoveRoute adds a route to a subnet of the Pod CIDR, and checks that it is counted and removed. The link's
// own route is in that CIDR too, but has no gateway.
func countAndRemoveRoute(link netlink.Link, pods netip.Prefix, subnet, gateway string) error {
	to, err := netlink.ParseIPNet(subnet)
	if err != nil {
		return err
	}
	if err := netlink.RouteAdd(&netlink.Route{LinkIndex: link.Attrs().Index, Dst: to,
		Gw: netip.MustParseAddr(gateway).AsSlice()}); err != nil {
		return err
	}

	var k Local
	before, errBefore := k.Routes(pods)
	errRemove := k.RemoveRoutes(pods)
	after, errAfter := k.Routes(pods)
	before = slices.DeleteFunc(before, func(r resource.Route) bool { return !r.Gateway.IsValid() })
	if len(before) != 1 || before[0].Link != link.Attrs().Name || !before[0].Unlabelled || len(after) != 0 {
		return fmt.Errorf("found %v before and %v after the removal", before, after)
	}
	return errors.Join(errBefore, errRemove, errAfter)
}

// removeSingleRoutes adds two blackhole routes that differ in their metric, and checks that one can be removed, twice.
func removeSingleRoutes(pods netip.Prefix) error {
	to, err := netlink.ParseIPNet(pods.String())
	for _, metric := range []int{7, facts.GuardMetric} {
		err = errors.Join(err, netlink.RouteAdd(
			&netlink.Route{Dst: to, Type: unix.RTN_BLACKHOLE, Protocol: unix.RTPROT_KERNEL, Priority: metric}))
	}

	var k Local
	before, errBefore := k.Routes(pods)
	if len(before) != 2 || !before[1].Drops || before[1].Metric != facts.GuardMetric || before[1].To != pods {
		return errors.Join(err, errBefore, fmt.Errorf("found the routes %v; want two blackhole routes", before))
	}
	errRemove := errors.Join(k.RemoveRoute(before[1]), k.RemoveRoute(before[1]))
	after, errAfter := k.Routes(pods)
	if !slices.Equal(after, before[:1]) {
		return errors.Join(errRemove, fmt.Errorf("found %v after the removal; want %v", after, before[:1]))
	}
	return errors.Join(errRemove, errAfter)
}

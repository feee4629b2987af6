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
	old, stays := netip.MustParsePrefix("10.244.1.1/24"), netip.MustParsePrefix("fd00:1::1/64")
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
	// Removing an address twice is not an error.
	if err := errors.Join(k.RemoveAddress("cni0", old), k.RemoveAddress("cni0", old), has(stays)); err != nil {
		return err
	}
	if got, err := k.Addresses("cni1"); err != nil || len(got) > 0 {
		return fmt.Errorf("a missing interface has addresses %v, %v", got, err)
	}
	return nil
}

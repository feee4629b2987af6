package e2e

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"github.com/kubewright/kubewright/internal/machines"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

const (
	// routerLifetime is how long a default route lasts after the last router advertisement.
	routerLifetime = 30 * time.Second
	// advertInterval is the time between router advertisements.
	advertInterval = time.Second
)

// addressIPv6 returns the IPv6 address of a machine in a set that was created with --ip-family dual or ipv6.
func (f fixture) addressIPv6(t testing.TB, machine string) string {
	t.Helper()
	list, err := f.List()
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range list {
		if m.Name == machine && m.AddressIPv6.IsValid() {
			return m.AddressIPv6.String()
		}
	}
	t.Fatalf("no machine %s with an IPv6 address", machine)
	return ""
}

// useRouterAdverts makes a machine learn its IPv6 default route only from router advertisements, which the kernel
// handles with accept_ra=1, as on Debian with ifupdown. It returns when "ip -6 route show default" lists only that
// route ("via fe80::1 dev eth0 proto ra"). The machine keeps its addresses, and the setup survives a reboot.
//
// The gateway sends advertisements until t ends, so pass the test that owns the machines. Without the route, the
// machine cannot answer SSH over IPv6.
func (f fixture) useRouterAdverts(t testing.TB, machine string) {
	t.Helper()
	f.advertiseRouter(t)
	// systemd-networkd sets accept_ra=0 on its links, so replace it with a unit. At boot, the unit leaves accept_ra at
	// the kernel's default of 1, or at the value from sysctl.d.
	f.on(t, machine, `set -e
cat >/etc/systemd/system/static-network.service <<EOF
[Unit]
Before=network.target
Wants=network.target
After=systemd-sysctl.service
[Install]
WantedBy=multi-user.target
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=ip link set eth0 up
$(sed -n -e 's/^Address=\(.*\)/ExecStart=ip address replace \1 dev eth0/p' \
	-e 's/^Gateway=\([0-9.]*\)$/ExecStart=ip route replace default via \1/p' /etc/systemd/network/eth0.network)
EOF
rm /etc/systemd/network/eth0.network
systemctl --quiet disable --now systemd-networkd.socket systemd-networkd.service
systemctl --quiet mask systemd-networkd.socket systemd-networkd.service
systemctl --quiet enable --now static-network.service
sysctl -q -w net.ipv6.conf.eth0.accept_ra=1`)
	ctx, cancel := context.WithTimeout(t.Context(), routerLifetime)
	defer cancel()

	err := machines.Wait(ctx, "a default route from router advertisements", func(ctx context.Context) error {
		r, err := f.Run(ctx, machine, "ip -6 route show default")
		if err == nil && !strings.Contains(r.Stdout, "proto ra") {
			err = fmt.Errorf("the default routes of %s are: %s%s", machine, r.Stdout, r.Stderr)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	f.on(t, machine, "ip -6 route delete default proto static")
}

// advertiseRouter sends router advertisements from the gateway on the set's bridge until t ends. They contain no
// prefix, so machines get no additional address. Machines ignore them unless useRouterAdverts was called.
func (f fixture) advertiseRouter(t testing.TB) {
	t.Helper()
	var socket int
	opened := make(chan error)
	go func() {
		runtime.LockOSThread() // never unlocked, so the thread exits with the goroutine
		var err error
		socket, err = openAdvertSocket(f.network())
		opened <- err
	}()
	if err := <-opened; err != nil {
		t.Fatalf("opening a socket for router advertisements: %v", err)
	}

	advert := make([]byte, 16) // RFC 4861, section 4.2; the kernel fills in the checksum
	advert[0] = 134
	binary.BigEndian.PutUint16(advert[6:], uint16(routerLifetime/time.Second))
	allNodes := &unix.SockaddrInet6{Addr: netip.IPv6LinkLocalAllNodes().As16()}
	done := make(chan struct{})
	go func() {
		defer close(done)
		ticker := time.NewTicker(advertInterval)
		defer ticker.Stop()

		for {
			// Sending can fail while all machines are off, so continue after an error.
			if err := unix.Sendto(socket, advert, 0, allNodes); err != nil {
				testlog.Printf(t, "sending a router advertisement: %v", err)
			}
			select {
			case <-t.Context().Done():
				return
			case <-ticker.C:
			}
		}
	}()
	t.Cleanup(func() {
		<-done
		_ = unix.Close(socket)
	})
}

// openAdvertSocket moves the calling thread to a set's network namespace, and returns an ICMPv6 socket that can send
// only on the set's bridge.
func openAdvertSocket(namespace string) (int, error) {
	handle, err := netns.GetFromPath(namespace)
	if err != nil {
		return 0, err
	}
	defer handle.Close()

	if err := netns.Set(handle); err != nil {
		return 0, err
	}
	bridge, err := netlink.LinkByName("switch")
	if err != nil {
		return 0, err
	}

	socket, err := unix.Socket(unix.AF_INET6, unix.SOCK_RAW|unix.SOCK_CLOEXEC, unix.IPPROTO_ICMPV6)
	if err != nil {
		return 0, err
	}

	gateway := &unix.SockaddrInet6{Addr: netip.MustParseAddr("fe80::1").As16(), ZoneId: uint32(bridge.Attrs().Index)}
	if err := errors.Join(
		unix.Bind(socket, gateway), // a link-local address also binds the socket to its link
		unix.SetsockoptInt(socket, unix.IPPROTO_IPV6, unix.IPV6_MULTICAST_HOPS, 255), // hosts accept no other value
	); err != nil {
		return 0, errors.Join(err, unix.Close(socket))
	}
	return socket, nil
}

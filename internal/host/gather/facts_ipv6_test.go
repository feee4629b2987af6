package gather

import (
	"fmt"
	"strings"
	"testing"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

// linkAddress returns an address of the interface with the index 2.
func linkAddress(t *testing.T, prefix string, flags int) netlink.Addr {
	t.Helper()
	n, err := netlink.ParseIPNet(prefix)
	if err != nil {
		t.Fatal(err)
	}
	return netlink.Addr{IPNet: n, LinkIndex: 2, Flags: flags}
}

func TestAutoconfiguredLinks(t *testing.T) {
	advertised := []netlink.Route{{LinkIndex: 2, Protocol: unix.RTPROT_RA}}
	for _, c := range []struct {
		name, link, acceptRA, path, content, want string
		routes                                    []netlink.Route
		addresses                                 []netlink.Addr
	}{
		{name: "advertised route", link: "eth0", acceptRA: "1", routes: advertised, want: "[{eth0 }]"},
		{name: "SLAAC address", link: "eth0.7", acceptRA: "1", want: "[{eth0.7 }]",
			addresses: []netlink.Addr{linkAddress(t, "fd00::1/64", 0)}},
		{name: "systemd-networkd", link: "eth0", acceptRA: "0", routes: advertised, want: "[]"},
		{name: "static IPv6 and DHCPv4", link: "eth0", acceptRA: "1", want: "[]",
			routes: []netlink.Route{{LinkIndex: 2, Protocol: unix.RTPROT_BOOT}},
			addresses: []netlink.Addr{linkAddress(t, "fd00::1/64", unix.IFA_F_PERMANENT),
				linkAddress(t, "10.0.0.1/24", 0)}},
		{name: "advertisement from a Pod", link: "cni0", acceptRA: "1", routes: advertised, want: "[]"},
		{name: "the router is down", link: "eth0.7", acceptRA: "2", want: "[{eth0.7 }]",
			path: facts.SysctlFilePath, content: "net.ipv6.conf.eth0/7.accept_ra = 2\n"},
		{name: "moved to systemd-networkd", link: "eth0", acceptRA: "0", want: "[]",
			path: facts.SysctlFilePath, content: "net.ipv6.conf.eth0.accept_ra = 2\n"},
		{name: "ifupdown", link: "eth0", acceptRA: "1", routes: advertised,
			path: "/etc/network/interfaces.d/50-cloud-init", content: "auto eth0\niface eth0 inet6 dhcp\n",
			want: "[{eth0 /etc/network/interfaces.d/50-cloud-init:2}]"},
	} {
		m := hosttest.New("m", nil)
		m.DeclareSysctl("net.ipv6.conf."+strings.ReplaceAll(c.link, ".", "/")+".accept_ra", c.acceptRA, "")
		g := gatherer{ctx: t.Context(), env: m.Env(nil)}
		if c.path != "" {
			resourcetest.WriteFile(t, g.env, c.path, c.content)
		}
		links := []netlink.Link{&netlink.Device{LinkAttrs: netlink.LinkAttrs{Index: 2, Name: c.link}}}
		if got := fmt.Sprint(g.autoconfiguredLinks(links, c.addresses, c.routes)); got != c.want {
			t.Errorf("%s: got %s, want %s", c.name, got, c.want)
		}
	}
}

func FuzzResettingStanza(f *testing.F) {
	for text, want := range map[string]int{
		"iface eth0 inet dhcp\niface eth0 inet6 dhcp\niface eth1 inet6 auto\n accept_ra 2": 2,
		"iface eth0 inet6 dhcp\n  accept_ra 2":                                             0,
		"iface eth0 inet6 static\n  accept_ra 1":                                           1,
		"iface eth0 inet6 auto\niface eth1 inet6 auto\n accept_ra 1":                       0,
		"# iface eth0 inet6 dhcp\niface eth0":                                              0,
	} {
		if got := resettingStanza(text, "eth0"); got != want {
			f.Errorf("%q: got line %d, want %d", text, got, want)
		}
		f.Add(text)
	}

	f.Fuzz(func(t *testing.T, text string) {
		line := resettingStanza(text, "eth0")
		if line > 0 && !strings.Contains(strings.Split(text, "\n")[line-1], "inet6") {
			t.Errorf("line %d does not start an inet6 stanza", line)
		}
	})
}

func TestIPv6Sources(t *testing.T) {
	addresses := []netlink.Addr{linkAddress(t, "10.0.0.1/24", 0), linkAddress(t, "fe80::1/64", 0),
		linkAddress(t, "fd00::1/64", unix.IFA_F_PERMANENT), linkAddress(t, "fd00::2/128", 0),
		linkAddress(t, "fd00::10/128", unix.IFA_F_DEPRECATED), linkAddress(t, "fd00::a/64", unix.IFA_F_TEMPORARY)}
	links := []netlink.Link{&netlink.Device{LinkAttrs: netlink.LinkAttrs{Index: 2, Name: "eth0"}}}
	for level, want := range map[string]string{"1": "{[fd00::1 fd00::2] []}", "2": "{[fd00::1 fd00::2] [fd00::a]}"} {
		m := hosttest.New("m", nil)
		m.DeclareSysctl("net.ipv6.conf.eth0.use_tempaddr", level, "")
		g := gatherer{ctx: t.Context(), env: m.Env(nil)}
		f := facts.Host{Interfaces: []facts.Interface{{Name: "eth0"}}}
		g.ipv6(&f, links, addresses, nil)
		if got := fmt.Sprint(f.Interfaces[0].IPv6Sources); got != want {
			t.Errorf("use_tempaddr=%s: got %s, want %s", level, got, want)
		}
	}
}

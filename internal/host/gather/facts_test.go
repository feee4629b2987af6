package gather

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
)

// gather returns the facts of a fake machine with the given files and units (see declare).
func gather(t *testing.T, files map[string]string, units ...string) facts.Host {
	t.Helper()
	m := hosttest.New("m", nil)
	env := m.Env(nil)
	if err := env.Files.Mkdir("/run/systemd/system", resource.Attributes{Mode: 0o755}); err != nil {
		t.Fatal(err)
	}

	for path, content := range files {
		if err := env.Files.Write(path, resource.Attributes{Mode: 0o644}, strings.NewReader(content)); err != nil {
			t.Fatal(err)
		}
	}

	declare(m, units)
	f, _ := Facts(t.Context(), env) // some facts are unavailable on a fake machine
	return f
}

// declare creates units, each given as "enabled NAME", "active NAME" or "disabled NAME".
func declare(m *hosttest.Machine, units []string) {
	for _, u := range units {
		is, name, _ := strings.Cut(u, " ")
		m.DeclareUnit(name, is == "active", is == "enabled")
	}
}

func TestFirewalls(t *testing.T) {
	ufw := map[string]string{"/usr/sbin/ufw": "", "/etc/ufw/ufw.conf": "ENABLED=yes\n"}
	for _, c := range []struct {
		name   string
		files  map[string]string
		units  []string
		want   string
		others []string
	}{
		{name: "none"},
		{name: "firewalld", units: []string{"active firewalld.service"}, want: "firewalld"},
		{name: "firewalld, stopped for a moment", units: []string{"enabled firewalld.service"}, want: "firewalld"},
		{name: "firewalld, off", units: []string{"disabled firewalld.service"}},
		{name: "ufw, whether its unit runs or not", files: ufw, want: "ufw"},
		{name: "ufw, off", files: map[string]string{"/usr/sbin/ufw": "", "/etc/ufw/ufw.conf": "ENABLED=no\n"},
			units: []string{"active ufw.service"}},
		{name: "ufw, enabled in quotes", want: "ufw",
			files: map[string]string{"/usr/sbin/ufw": "", "/etc/ufw/ufw.conf": "ENABLED=\"YES\"\n"}},
		{name: "ufw, enabled in a comment",
			files: map[string]string{"/usr/sbin/ufw": "", "/etc/ufw/ufw.conf": "ENABLED=no\n#ENABLED=yes\n"}},
		{name: "ufw, removed", files: map[string]string{"/etc/ufw/ufw.conf": "ENABLED=yes\n"}},
		{name: "others", units: []string{"enabled nftables.service", "active iptables.service",
			"disabled netfilter-persistent.service"},
			others: []string{"nftables.service", "iptables.service"}},
	} {
		f := gather(t, c.files, c.units...)
		if f.Firewall != c.want || !slices.Equal(f.OtherFirewalls, c.others) {
			t.Errorf("%s: the firewall is %q, others are %q; want %q, %q", c.name, f.Firewall, f.OtherFirewalls, c.want,
				c.others)
		}
	}
}

// oneByOne wraps a systemd and records the units that are queried individually.
type oneByOne struct {
	resource.Systemd
	asked []string
}

func (s *oneByOne) Unit(ctx context.Context, name string) (resource.UnitState, error) {
	s.asked = append(s.asked, name)
	return s.Systemd.Unit(ctx, name)
}

// aliases wraps a systemd and treats every name with a prefix as an alias of one unit.
type aliases struct {
	resource.Systemd
	prefix, unit string
}

func (s aliases) Units(ctx context.Context, names ...string) ([]resource.UnitState, error) {
	var own []string
	for _, name := range names {
		if strings.HasPrefix(name, s.prefix) {
			name = s.unit
		}
		own = append(own, name)
	}
	return s.Systemd.Units(ctx, own...)
}

// Most hosts have none of the units of interest. Only units that exist and are inactive need a separate query to see
// whether they are enabled.
func TestUnitsAreAskedForAtOnce(t *testing.T) {
	for _, c := range []struct{ units, asked []string }{
		{nil, nil},
		{[]string{"active firewalld.service", "active iptables.service", "enabled docker.service"}, nil},
		{[]string{"disabled firewalld.service", "enabled nftables.service"}, []string{"firewalld.service",
			"nftables.service"}},
	} {
		m := hosttest.New("m", nil)
		env := m.Env(nil)
		if err := env.Files.Mkdir("/run/systemd/system", resource.Attributes{Mode: 0o755}); err != nil {
			t.Fatal(err)
		}
		declare(m, c.units)
		s := &oneByOne{Systemd: env.Systemd}
		env.Systemd = s
		_, _ = Facts(t.Context(), env) // some facts are unavailable on a fake machine
		if !slices.Equal(s.asked, c.asked) {
			t.Errorf("%q: asked for %q, want %q", c.units, s.asked, c.asked)
		}
	}
}

// Distributions give a unit aliases for the names that it has elsewhere. It must still count as one unit.
func TestAliasesOfUnits(t *testing.T) {
	m := hosttest.New("m", nil)
	env := m.Env(nil)
	declare(m, []string{"active chrony.service", "active netfilter-persistent.service"})
	if err := env.Files.Mkdir("/run/systemd/system", resource.Attributes{Mode: 0o755}); err != nil {
		t.Fatal(err)
	}

	env.Systemd = aliases{env.Systemd, "chrony", "chrony.service"}
	env.Systemd = aliases{env.Systemd, "iptables", "netfilter-persistent.service"}
	f, _ := Facts(t.Context(), env) // some facts are unavailable on a fake machine
	if want := []string{"chrony.service"}; !slices.Equal(f.Clocks, want) {
		t.Errorf("the clocks are %q, want %q", f.Clocks, want)
	}
	if want := []string{"netfilter-persistent.service", "iptables.service"}; !slices.Equal(f.OtherFirewalls, want) {
		t.Errorf("the firewalls are %q, want %q", f.OtherFirewalls, want)
	}
}

func TestCarries(t *testing.T) {
	if f := gather(t, nil, "disabled docker.service"); f.Carries != nil {
		t.Errorf("Carries on a fresh machine = %q", f.Carries)
	}
	f := gather(t, map[string]string{"/etc/kubernetes/manifests/x.yaml": ""}, "active kubelet.service",
		"active containerd.service", "disabled docker.service")
	if want := []string{"kubelet.service", "containerd.service", "/etc/kubernetes/manifests"}; !slices.Equal(f.Carries,
		want) {
		t.Errorf("Carries = %q; want %q", f.Carries, want)
	}
}

func TestInterfaces(t *testing.T) {
	on := func(name, prefix string) address {
		p := netip.MustParsePrefix(prefix)
		return address{ip: p.Addr(), bits: p.Bits(), name: name}
	}

	f := facts.Host{Interfaces: interfaces([]address{on("lo", "127.0.0.1/8"), on("eth0", "10.0.0.11/24"),
		on("eth0", "fe80::1/64"), on("eth0", "10.0.0.10/32"), on("eth1", "fd00::11/64")})}
	for address, want := range map[string]string{"127.0.0.1": "", "10.0.0.11": "eth0 10.0.0.11/24",
		"10.0.0.10": "eth0 10.0.0.10/32", "fd00::11": "eth1 fd00::11/64", "10.0.0.12": ""} {
		got := ""
		if name, prefix, found := f.InterfaceOf(netip.MustParseAddr(address)); found {
			got = name + " " + prefix.String()
		}
		if got != want || len(f.Interfaces) != 2 {
			t.Errorf("%s: %q, want %q; all are %v", address, got, want, f.Interfaces)
		}
	}
}

func TestBestAddressesComeFirst(t *testing.T) {
	on := func(link int, leaves bool, prefix string, flags int) address {
		p := netip.MustParsePrefix(prefix)
		return address{ip: p.Addr(), bits: p.Bits(), flags: flags, link: link, defaultRoute: leaves}
	}

	for _, c := range []struct {
		name  string
		found []address
		want  string
	}{
		{"loopback and link-local", []address{on(1, false, "127.0.0.1/8", 0), on(2, true, "fe80::1/64", 0),
			on(2, true, "10.0.0.1/24", 0)}, "10.0.0.1"},
		{"default route", []address{on(2, false, "10.0.0.1/24", 0), on(3, true, "10.1.0.1/24", 0)},
			"10.1.0.1 10.0.0.1"},
		{"a virtual IP", []address{on(2, true, "10.0.0.100/32", 0), on(2, true, "10.0.0.1/24", 0)},
			"10.0.0.1 10.0.0.100"},
		{"only a /32 address", []address{on(2, true, "10.0.0.1/32", 0), on(3, false, "10.9.0.1/24", 0)},
			"10.0.0.1 10.9.0.1"},
		{"a /128 next to a link-local address", []address{on(2, true, "fe80::1/64", 0), on(2, true, "2001:db8::1/128",
			0), on(3, false, "2001:db8:1::1/64", 0)}, "2001:db8::1 2001:db8:1::1"},
		{"temporary", []address{on(2, true, "2001:db8::a/64", unix.IFA_F_TEMPORARY), on(2, true, "2001:db8::1/64", 0)},
			"2001:db8::1 2001:db8::a"},
		{"deprecated", []address{on(2, true, "10.0.0.9/24", unix.IFA_F_DEPRECATED), on(2, true, "10.0.0.1/24", 0)},
			"10.0.0.1 10.0.0.9"},
		{"secondary IPv4 address", []address{on(2, true, "10.0.0.1/24", unix.IFA_F_SECONDARY),
			on(2, true, "10.0.0.2/24", 0)}, "10.0.0.1 10.0.0.2"},
	} {
		var got []string
		for _, a := range bestFirst(c.found) {
			got = append(got, a.String())
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: %q; want %s", c.name, got, c.want)
		}
	}
}

func TestDumpAsksAgain(t *testing.T) {
	asked := 0
	list, err := dump(func() ([]int, error) {
		asked++
		if asked < 3 {
			return []int{1}, netlink.ErrDumpInterrupted
		}
		return []int{1, 2}, nil
	})
	if err != nil || len(list) != 2 || asked != 3 {
		t.Errorf("after %d attempts: %v, %v", asked, list, err)
	}

	asked = 0
	if _, err := dump(func() ([]int, error) { asked++; return nil, netlink.ErrDumpInterrupted }); err == nil ||
		asked != dumps {
		t.Errorf("%d attempts when every dump is interrupted: %v", asked, err)
	}
	asked = 0
	if _, err := dump(func() ([]int, error) { asked++; return nil, errors.New("no") }); err == nil || asked != 1 {
		t.Errorf("%d attempts after a permanent error: %v", asked, err)
	}
}

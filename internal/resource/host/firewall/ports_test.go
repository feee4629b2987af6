package firewall_test

import (
	"context"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/firewall"
	"github.com/kubewright/kubewright/internal/resource/kinds"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

func ports(tool string) firewall.Ports {
	return firewall.Ports{Tool: tool, Ports: []string{"6443/tcp", "2379-2380/tcp", "22/tcp"},
		Protocols: []string{"vrrp"}, Sources: []string{"10.0.0.0/8", "10.1.0.5/32"}}
}

// firewalld installs a fake firewall-cmd that lists ports and sources like the real one. It also saves them to a file,
// so that they are part of the machine's state.
func firewalld(m *hosttest.Machine) {
	env := m.Env(nil)
	kept := map[bool]map[string][]string{ // keyed by permanent, then by rule kind
		false: {"port": {"22/tcp", "2379-2381/tcp"}},
		true:  {"port": {"22/tcp"}},
	}

	save := func() error {
		var s strings.Builder
		for _, permanent := range []bool{false, true} {
			for _, what := range []string{"port", "protocol", "source"} {
				slices.Sort(kept[permanent][what])
				s.WriteString(strings.Join(kept[permanent][what], " ") + "\n")
			}
		}
		return env.Files.Write("/etc/firewalld.state", resource.Attributes{Mode: 0o600}, strings.NewReader(s.String()))
	}
	if err := save(); err != nil {
		panic(err)
	}

	m.SetProgram("firewall-cmd", func(_ context.Context, c resource.Command) (resource.Output, error) {
		permanent := slices.Contains(c.Args, "--permanent")
		set := kept[permanent]
		for _, a := range c.Args {
			option, value, _ := strings.Cut(a, "=")
			verb, what, _ := strings.Cut(strings.TrimPrefix(option, "--"), "-")
			switch {
			case a == "--get-default-zone":
				return resource.Output{Stdout: "public\n"}, nil
			case verb == "list":
				return resource.Output{Stdout: strings.Join(set[strings.TrimSuffix(what, "s")], " ") + "\n"}, nil
			case verb == "add":
				if (what == "source" && !slices.Contains(c.Args, "--zone=trusted")) ||
					(what != "source" && !slices.Contains(c.Args, "--zone=public")) {
					return resource.Output{Code: 1, Stderr: "wrong zone"}, nil
				}
				set[what] = append(set[what], value)
			case verb == "remove":
				set[what] = slices.DeleteFunc(set[what], func(s string) bool { return s == value })
			}
		}
		return resource.Output{}, save()
	})
}

// ufw installs a fake ufw that stores its rules in the format of "ufw show added".
func ufw(m *hosttest.Machine) {
	env := m.Env(nil)
	rules := []string{"ufw allow 22/tcp", "ufw deny 6443/tcp", "ufw allow 6443/tcp0"}
	save := func() error {
		return env.Files.Write("/etc/ufw.state", resource.Attributes{Mode: 0o600},
			strings.NewReader(strings.Join(rules, "\n")))
	}
	if err := save(); err != nil {
		panic(err)
	}

	m.SetProgram("ufw", func(_ context.Context, c resource.Command) (resource.Output, error) {
		switch line := strings.Join(c.Args, " "); {
		case line == "show added":
			return resource.Output{Stdout: "Added user rules (see 'ufw status' for running firewall):\n" +
				strings.Join(rules, "\n") + "\n"}, nil
		case strings.HasSuffix(line, " comment kubewright"):
			rules = append(rules, "ufw "+strings.TrimSuffix(line, " comment kubewright")+" comment 'kubewright'")
		case strings.HasPrefix(line, "delete "), strings.HasPrefix(line, "route delete "):
			rule := "ufw " + strings.Replace(line, "delete ", "", 1)
			rules = slices.DeleteFunc(rules,
				func(r string) bool { return r == rule || strings.HasPrefix(r, rule+" comment ") })
		default:
			return resource.Output{Code: 1, Stderr: "ERROR: " + line}, nil
		}
		return resource.Output{}, save()
	})
}

func TestFirewalldMergesPorts(t *testing.T) {
	for _, c := range []struct {
		open string
		want bool
	}{
		{"2379-2380/tcp", true}, {"2379/tcp 2380/tcp", true}, {"2000-3000/tcp", true}, {"2380-2400/tcp 2370-2379/tcp",
			true},
		{"2379/tcp", false}, {"2379-2380/udp", false}, {"2380-2381/tcp", false}, {"", false},
	} {
		m := hosttest.New("m", nil)
		m.SetProgram("firewall-cmd", func(_ context.Context, cmd resource.Command) (resource.Output, error) {
			if slices.Contains(cmd.Args, "--list-ports") {
				return resource.Output{Stdout: c.open}, nil
			}
			return resource.Output{}, nil
		})

		r := firewall.Ports{Tool: "firewalld", Ports: []string{"2379-2380/tcp"}}
		o, err := r.Observe(t.Context(), m.Env(nil))
		if err != nil {
			t.Fatal(err)
		}
		if got := len(r.Diff(o)) == 0; got != c.want {
			t.Errorf("with %q open, the range counts as open: %v", c.open, got)
		}
	}
}

// TestObsoletePortsAreClosed shrinks and changes a port list. Rules that Kubewright added are removed,
// and pre-existing rules stay.
func TestObsoletePortsAreClosed(t *testing.T) {
	for _, c := range []struct {
		tool        string
		start       func(*hosttest.Machine)
		first, then []string
		changes     []string
		asked       string // the firewall's expected listing afterwards
	}{
		{"firewalld", firewalld, []string{"22/tcp", "2379-2380/tcp", "6443/tcp"}, []string{"6443/tcp"},
			[]string{"port 2379-2380/tcp: open → closed (opened by Kubewright and no longer needed)"},
			"22/tcp 6443/tcp"},
		{"firewalld", firewalld, []string{"30000-32767/tcp"}, []string{"30000-31000/tcp"},
			[]string{"port 30000-32767/tcp: open → closed (opened by Kubewright and no longer needed)"},
			"22/tcp 30000-31000/tcp"},
		{"firewalld", firewalld, []string{"6443/tcp"}, []string{"6443/tcp", "10250/tcp"},
			[]string{"port 10250/tcp: closed → open"}, "10250/tcp 22/tcp 6443/tcp"},
		{"ufw", ufw, []string{"22/tcp", "6443/tcp", "10250/tcp"}, []string{"6443/tcp"},
			[]string{"port 10250/tcp: open → closed (opened by Kubewright and no longer needed)"},
			"ufw allow 22/tcp\nufw deny 6443/tcp\nufw allow 6443/tcp0\nufw allow 6443/tcp comment 'kubewright'"},
	} {
		m := hosttest.New("m", nil)
		env := m.Env(nil)
		c.start(m)
		if err := env.Files.Mkdir("/var/lib/kubewright", resource.Attributes{Mode: 0o755}); err != nil {
			t.Fatal(err)
		}

		before := m.State()
		first := firewall.Ports{Tool: c.tool, Ports: c.first}
		then := firewall.Ports{Tool: c.tool, Ports: c.then}
		previous, err := first.Observe(t.Context(), env)
		if err != nil {
			t.Fatal(err)
		}

		resourcetest.Settled(t, first, env)
		o, err := then.Observe(t.Context(), env)
		if err != nil {
			t.Fatal(err)
		}
		var changes []string
		for _, d := range then.Diff(o) {
			changes = append(changes, d.String())
		}

		if !slices.Equal(changes, c.changes) {
			t.Errorf("from %q to %q: the diff is %q", c.first, c.then, changes)
		}

		resourcetest.Settled(t, then, env)
		program := "ufw"
		args := []string{"show", "added"}
		if c.tool == "firewalld" {
			program = "firewall-cmd"
			args = []string{"--permanent", "--list-ports"}
		}
		out, err := env.Exec.Run(t.Context(), resource.Command{Name: program, Args: args})
		if _, list, _ := strings.Cut("\n"+out.Stdout, ":\n"); err != nil ||
			(strings.TrimSpace(list) != c.asked && strings.TrimSpace(out.Stdout) != c.asked) {
			t.Errorf("from %q to %q leaves %q open", c.first, c.then, out.Stdout)
		}

		for range 2 {
			if err := then.Undo(t.Context(), env, previous); err != nil {
				t.Fatal(err)
			}
			if after := m.State(); !maps.Equal(before, after) {
				t.Errorf("from %q to %q: Undo did not restore the original state", c.first, c.then)
			}
		}
	}
}

func TestFirewallPortsAreOpenedDespiteADamagedRecord(t *testing.T) {
	m := hosttest.New("m", nil)
	env := m.Env(nil)
	ufw(m)
	const record = "/var/lib/kubewright/firewall-ufw.json"
	resourcetest.WriteFile(t, env, record, "{")

	err := resource.Ensure(t.Context(), env, firewall.Ports{Tool: "ufw", Ports: []string{"10250/tcp"}})
	if got := resourcetest.Content(t, env, record); err != nil || !strings.Contains(got, "10250") {
		t.Errorf("Ensure() = %v, with the record %q; want a new record of the port", err, got)
	}
}

func TestUFWWithoutVRRP(t *testing.T) {
	const rule = "-A ufw-before-input -p 112 -j ACCEPT"
	m := hosttest.New("m", nil)
	m.SetProgram("ufw", func(_ context.Context, c resource.Command) (resource.Output, error) {
		if slices.Contains(c.Args, "vrrp") {
			return resource.Output{Code: 1, Stderr: "ERROR: Unsupported protocol 'vrrp'\n"}, nil
		}
		return resource.Output{}, nil
	})

	env := m.Env(nil)
	f := firewall.Ports{Tool: "ufw", Protocols: []string{"vrrp"}}
	if o, err := f.Observe(t.Context(), env); err != nil || !strings.Contains(o.Blocked, rule) {
		t.Errorf("Observe() with a ufw that lacks VRRP = %+v, %v; want it blocked, suggesting %q", o, err, rule)
	}
	if err := env.Files.Write("/etc/ufw/before.rules", resource.Attributes{}, strings.NewReader(rule)); err != nil {
		t.Fatal(err)
	}

	if err := resource.Ensure(t.Context(), env, f); err != nil {
		t.Errorf("after the fix: %v", err)
	}
	f.VRRPOverIPv6 = true
	if o, err := f.Observe(t.Context(), env); err != nil || !strings.Contains(o.Blocked, "ufw6-before-input") {
		t.Errorf("the IPv4 rule was accepted for IPv6: %+v, %v", o, err)
	}
}

func TestScenarios(t *testing.T) {
	resourcetest.TryScenarios(t, kinds.Decode, []resourcetest.Scenario{
		{Name: "firewalld", Resource: ports("firewalld"), Asks: true, Machine: resourcetest.OnMachine(firewalld),
			Changes: []string{
				"port 6443/tcp: closed → open", "port 2379-2380/tcp: open until a restart → open",
				"protocol vrrp: closed → open",
				"source 10.0.0.0/8: closed → open", "source 10.1.0.5: closed → open"}},
		{Name: "ufw", Resource: ports("ufw"), Asks: true,
			Machine: resourcetest.OnMachine(ufw), Changes: []string{
				"port 6443/tcp: closed → open", "port 2379-2380/tcp: closed → open", "protocol vrrp: closed → open",
				"source 10.0.0.0/8: closed → open", "forwarded-from 10.0.0.0/8: closed → open",
				"forwarded-to 10.0.0.0/8: closed → open",
				"source 10.1.0.5: closed → open", "forwarded-from 10.1.0.5: closed → open",
				"forwarded-to 10.1.0.5: closed → open"}},
		{Name: "no firewall", Resource: ports("ufw"), Asks: true},
	})
}

package firewall_test

import (
	"context"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/firewall"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

// stoppableFirewalld fakes firewall-cmd and firewall-offline-cmd of firewalld 1.3.
type stoppableFirewalld struct {
	running bool
	// zone is the zone that a network service assigns to every interface while the daemon runs.
	zone string
	// runtime and permanent hold rules such as "public port 6443/tcp".
	runtime, permanent map[string]bool
}

func newStoppedFirewalld(t *testing.T) (*stoppableFirewalld, *hosttest.Machine) {
	t.Helper()
	f := &stoppableFirewalld{permanent: map[string]bool{"public port 22/tcp": true}}
	m := hosttest.New("m", nil)
	if err := m.Env(nil).Files.Mkdir(resource.Dir, resource.Attributes{Mode: 0o755}); err != nil {
		t.Fatal(err)
	}

	m.SetProgram("firewall-cmd", func(_ context.Context, c resource.Command) (resource.Output, error) {
		switch {
		case !f.running:
			return resource.Output{Code: 252, Stderr: "FirewallD is not running\n"}, nil
		case c.Args[0] == "--permanent":
			return firewalldAnswer(c.Args[1:], f.permanent, f.zone), nil
		}
		return firewalldAnswer(c.Args, f.runtime, f.zone), nil
	})

	m.SetProgram("firewall-offline-cmd", func(_ context.Context, c resource.Command) (resource.Output, error) {
		return firewalldAnswer(c.Args, f.permanent, ""), nil
	})
	return f, m
}

func (f *stoppableFirewalld) start() { f.running, f.runtime = true, maps.Clone(f.permanent) }

func firewalldAnswer(args []string, rules map[string]bool, interfaceZone string) (out resource.Output) {
	zone := ""
	for _, a := range args {
		option, value, _ := strings.Cut(strings.TrimPrefix(a, "--"), "=")
		switch verb, kind, _ := strings.Cut(option, "-"); {
		case option == "state":
		case option == "zone":
			zone = value
		case option == "get-default-zone":
			out.Stdout = "public\n"
		case option == "get-zone-of-interface" && interfaceZone == "":
			return resource.Output{Code: 2, Stderr: "no zone\n"}
		case option == "get-zone-of-interface":
			out.Stdout = interfaceZone + "\n"
		case verb == "list":
			for rule := range rules {
				if what, ok := strings.CutPrefix(rule, zone+" "+strings.TrimSuffix(kind, "s")); ok {
					out.Stdout += what
				}
			}
		case verb == "add":
			rules[zone+" "+kind+" "+value] = true
		case verb == "remove":
			delete(rules, zone+" "+kind+" "+value)
		default:
			return resource.Output{Code: 2, Stderr: "unrecognized arguments: " + a}
		}
	}
	return out
}

func wantRules(t *testing.T, rules map[string]bool, want ...string) {
	t.Helper()
	if got := slices.Sorted(maps.Keys(rules)); !slices.Equal(got, want) {
		t.Errorf("the rules are %q, want %q", got, want)
	}
}

func TestStoppedFirewalldGetsRulesForTheNextBoot(t *testing.T) {
	for _, runsAtReset := range []bool{true, false} {
		f, m := newStoppedFirewalld(t)
		env := m.Env(nil)
		r := ports("firewalld")
		resourcetest.Settled(t, r, env)
		f.start()
		wantRules(t, f.runtime, "public port 22/tcp", "public port 2379-2380/tcp", "public port 6443/tcp",
			"public protocol vrrp", "trusted source 10.0.0.0/8", "trusted source 10.1.0.5")
		f.running = runsAtReset
		if err := r.Undo(t.Context(), env, resource.Observed{}); err != nil {
			t.Fatal(err)
		}
		wantRules(t, f.permanent, "public port 22/tcp")
	}
}

func TestStoppedFirewalldKeepsTheZoneOfAnInterface(t *testing.T) {
	f, m := newStoppedFirewalld(t)
	r := firewall.Ports{Tool: "firewalld", Interface: "eth1", Ports: []string{"2379/tcp"}}
	f.zone = "internal"
	f.start()
	resourcetest.Settled(t, r, m.Env(nil))
	f.running = false
	r.Ports = []string{"2379/tcp", "6443/tcp"}
	resourcetest.Settled(t, r, m.Env(nil))
	wantRules(t, f.permanent, "internal port 2379/tcp", "internal port 6443/tcp", "public port 22/tcp")
}

func TestStoppedFirewalldUsesTheZoneOfNetworkManager(t *testing.T) {
	f, m := newStoppedFirewalld(t)
	m.SetProgram("nmcli", func(_ context.Context, c resource.Command) (resource.Output, error) {
		answers := map[string]string{"eth1": "System eth1\n", "System eth1": "internal\n"}
		return resource.Output{Stdout: answers[c.Args[len(c.Args)-1]]}, nil
	})
	resourcetest.Settled(t, firewall.Ports{Tool: "firewalld", Interface: "eth1", Ports: []string{"2379/tcp"}},
		m.Env(nil))
	wantRules(t, f.permanent, "internal port 2379/tcp", "public port 22/tcp")
}

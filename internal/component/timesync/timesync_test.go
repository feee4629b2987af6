package timesync

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/plan/plantest"
)

const file = `apiVersion: kubewright.dev/v1alpha1
kind: Cluster
name: test
hosts:
- {name: cp1, address: 10.0.0.11, roles: [control-plane]}
- {name: cp2, address: 10.0.0.12, roles: [control-plane]}
- {name: cp3, address: 10.0.0.13, roles: [control-plane]}
- {name: w1, address: 10.0.0.21, roles: [worker]}
- {name: w2, address: 10.0.0.22, roles: [worker]}
`

func load(t *testing.T, more string) *cluster.Cluster {
	t.Helper()
	spec, err := v1alpha1.Parse("cluster.yaml", []byte(file+more))
	if err != nil {
		t.Fatal(err)
	}
	return &cluster.Cluster{Cluster: spec}
}

// mode makes the control plane nodes the time servers.
const mode = "timeSync: {mode: chrony}\n"

var (
	server    = facts.Host{SetClock: true, Packages: "apt", Clocks: []string{"systemd-timesyncd.service"}}
	rpm       = facts.Host{SetClock: true, Packages: "dnf"}
	container = facts.Host{Packages: "apt"}
)

// fleet returns the facts of each host, looked up by its name or by its name without trailing digits.
func fleet(c *cluster.Cluster, byRole map[string]facts.Host) map[string]facts.Host {
	hosts := map[string]facts.Host{}
	for _, h := range c.Hosts {
		if f, ok := byRole[h.Name]; ok {
			hosts[h.Name] = f
		} else if f, ok := byRole[strings.TrimRight(h.Name, "0123456789")]; ok {
			hosts[h.Name] = f
		}
	}
	return hosts
}

func TestSteps(t *testing.T) {
	for _, c := range []struct {
		name  string
		more  string
		hosts map[string]facts.Host
	}{
		{"alone", mode, map[string]facts.Host{"cp": server, "w": rpm}},
		{"servers-outside", "timeSync: {servers: [ntp.example.com, 10.9.9.9]}\n", map[string]facts.Host{"w": server}},
		{"server-hosts", "timeSync: {servers: [ntp.example.com], serverHosts: [\"w[1-2]\"]}\n",
			map[string]facts.Host{"cp1": server, "w": server}},
		{"containers", mode, map[string]facts.Host{"cp": container, "w": container}},
		{"some-containers", mode, map[string]facts.Host{"cp": container, "w": server}},
		{"host-image", mode, map[string]facts.Host{"cp1": rpm}},
		{"leave", "", map[string]facts.Host{"cp": server, "w": container}},
	} {
		t.Run(c.name, func(t *testing.T) {
			model := load(t, c.more)
			in := Input{Context: component.Context{Cluster: model, Hosts: fleet(model, c.hosts)}}
			if c.name == "host-image" {
				in.Bundle = bundle.NewSet(&bundle.Bundle{Parts: []bundle.Part{{Kind: bundle.Image,
					Name: "host-chrony", Digest: "d"}}})
			}
			steps, problems := Steps(in)
			if err := plan.Check(steps, nil); err != nil {
				t.Error(err)
			}
			plantest.Golden(t, c.name, steps, problems)

			for _, h := range model.Hosts {
				runs := false
				for _, s := range steps {
					runs = runs || s.Host == h.Name
				}
				if got := len(packages(in.Context, h)) > 0; got != runs {
					t.Errorf("%s has a step: %t; it has packages: %t", h.Name, runs, got)
				}
			}
		})
	}
}

func TestOneMoreWorkerTouchesNoOther(t *testing.T) {
	steps := func(more string) []plan.Step {
		c := load(t, more)
		s, _ := Steps(Input{Context: component.Context{Cluster: c,
			Hosts: fleet(c, map[string]facts.Host{"cp": server, "w": server})}})
		return s
	}
	before := steps(mode)
	after := steps("- {name: w3, address: 10.0.0.23, roles: [worker]}\n" + mode)
	if len(after) != 6 || !reflect.DeepEqual(before, after[:5]) {
		t.Errorf("before:\n%s\nafter:\n%s", plantest.Render(t, before, nil), plantest.Render(t, after, nil))
	}
}

func TestClocks(t *testing.T) {
	const outside = "timeSync: {servers: [10.9.9.9]}\n"
	const worker = "timeSync: {mode: chrony, serverHosts: [w1]}\n" // cp1 syncs from w1
	unkept := server
	installed := server
	unkept.Clocks = nil
	installed.Chrony = true
	for _, c := range []struct {
		name           string
		more           string
		cp1            facts.Host
		offset, answer time.Duration
		others         time.Duration // offset of the other hosts
		w1             time.Duration // additional offset of w1
		lacks          bool          // the bundle has no packages for the hosts
		blocks         bool
		right          bool   // the finding is about a clock that is currently correct
		says           string // expected message about cp1 or the cluster; empty for none
	}{
		{name: "correct", more: mode, cp1: server, offset: time.Second},
		{name: "skew within measurement error", more: mode, cp1: server, offset: 3 * time.Second,
			answer: 2 * time.Second},
		{name: "serves", more: mode, cp1: server, offset: 3 * time.Second, blocks: true,
			says: "the host's clock is 3s ahead of this workstation's, and the host would serve this time"},
		{name: "slow response", more: mode, cp1: server, offset: 3 * time.Second, answer: time.Second, blocks: true,
			says: "the host would serve this time"},
		{name: "behind", more: mode, cp1: server, offset: -time.Hour, blocks: true,
			says: "the host's clock is 1h0m0s behind this workstation's, and the host would serve this time"},
		{name: "external servers", more: outside, cp1: server, offset: -time.Hour,
			says: "the host's clock is 1h0m0s behind this workstation's; chrony will correct it"},
		{name: "follows", more: worker, cp1: server, offset: time.Hour,
			says: "the host's clock is 1h0m0s ahead of this workstation's; chrony will correct it"},
		{name: "the time server is skewed", more: worker, cp1: server, offset: time.Hour, w1: time.Minute, blocks: true,
			says: "no time server in the cluster is known to have the correct time"},
		{name: "unmanaged", cp1: server, offset: 3 * time.Second, blocks: true, says: "timeSync does not manage it"},
		{name: "unmanaged and correct", cp1: server},
		{name: "unmanaged container", cp1: container},
		{name: "unmanaged without a time daemon", cp1: unkept, right: true,
			says: "no time synchronization service is running"},
		{name: "newly managed", more: outside, cp1: unkept},
		{name: "container", more: mode, cp1: container, right: true,
			says: "the clock belongs to the machine that runs this host"},
		{name: "skewed container", more: mode, cp1: container, offset: -3 * time.Second, blocks: true,
			says: "3s behind this workstation's, and cannot be set from inside"},
		{name: "container with external servers", more: outside, cp1: container, right: true,
			says: "the clock belongs to the machine"},
		{name: "skewed workstation", more: mode, cp1: server, offset: 61 * time.Second, others: time.Minute,
			says: "the clocks of all hosts agree with each other, but are 1m0s ahead of this workstation's"},
		{name: "skewed workstation, unmanaged", cp1: server, offset: 61 * time.Second, others: time.Minute,
			says: "the clocks of all hosts agree"},
		{name: "all differ", cp1: server, offset: -time.Minute, others: time.Minute, blocks: true,
			says: "timeSync does not manage it"},
		{name: "no chrony", more: outside, cp1: server, lacks: true, blocks: true,
			says: "chrony is required but not installed"},
		{name: "no chrony, and none needed", cp1: server, lacks: true},
		{name: "chrony already installed", more: outside, cp1: installed, lacks: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			model := load(t, c.more)
			c.cp1.ClockOffset = c.offset
			c.cp1.ClockError = c.answer
			other := server
			other.ClockOffset = c.others
			w1 := other
			w1.ClockOffset += c.w1

			in := Input{Context: component.Context{Cluster: model,
				Hosts: fleet(model, map[string]facts.Host{"cp1": c.cp1, "cp": other, "w1": w1, "w": other})}}
			if c.lacks {
				in.Provided = func(string) bool { return false }
			}
			_, problems := Steps(in)
			var of []plan.Finding
			for _, p := range problems {
				if p.Host == "cp1" || p.Host == "" {
					of = append(of, p)
				}
			}

			reason := condition.ClockSkew
			if c.lacks {
				reason = "" // the finding is about packages
			} else if c.right {
				reason = condition.NoTimeSync
			}

			switch {
			case c.says == "" && len(of) > 0:
				t.Errorf("got findings %v; want none", of)
			case c.says != "" && len(of) == 1 && of[0].Reason != reason:
				t.Errorf("%q has reason %q; want %q", of[0].Message, of[0].Reason, reason)
			case c.says != "" && (len(of) != 1 || of[0].Blocks() != c.blocks ||
				!strings.Contains(of[0].Message, c.says)):
				t.Errorf("got findings %+v; want one that contains %q, blocking: %t", of, c.says, c.blocks)
			}
		})
	}
}

package run_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/kubewright/kubewright/internal/engine/plan"
)

// order returns the hosts on which the named step started, in order.
func (l *lab) order(step string) string {
	var hosts []string
	for _, line := range l.log {
		if words := strings.SplitN(line, " ", 4); words[1] == "begin" && words[3] == step {
			hosts = append(hosts, words[2])
		}
	}
	return strings.Join(hosts, " ")
}

// A minor upgrade restarts each etcd member twice. The etcd leader must change only once per round of restarts.
func TestLeaderGoesLast(t *testing.T) {
	planes := []string{"cp1", "cp2", "cp3"}
	for leads, want := range map[string][2]string{
		"":    {"cp1 cp2 cp3", "cp1 cp2 cp3"},
		"cp1": {"cp2 cp3 cp1", "cp1 cp3 cp2"},
		"cp2": {"cp1 cp3 cp2", "cp2 cp3 cp1"},
		"cp3": {"cp1 cp2 cp3", "cp2 cp3 cp1"},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := &lab{groups: []plan.Group{{Name: "planes", Members: planes, AtOnce: 1, MinHealthy: 2}}}
			for _, h := range planes {
				l.step(plan.Step{StepID: id(h, "etcd"),
					Disruption: plan.Disruption{Group: "planes", Leads: h == leads}}, disrupts)
				drain := plan.Step{StepID: id("cp1", "drain "+h), NodeKey: plan.DrainKey,
					Disruption: plan.Disruption{Group: "planes", Target: h, Until: id(h, "kubelet")},
					Order:      plan.Order{Requires: after(id("cp1", "etcd"), id("cp2", "etcd"), id("cp3", "etcd"))}}
				l.step(drain, disrupts)
				l.step(plan.Step{StepID: drain.Until, Disruption: plan.Disruption{Group: "planes", Leads: h == leads},
					Order: plan.Order{Requires: after(drain.StepID)}}, disrupts)
			}

			if r, err := l.run(t, t.Context()); err != nil || r.Done != 9 {
				t.Fatal(err, r)
			}
			if got := [2]string{l.order("etcd"), l.order("kubelet")}; got != want {
				t.Errorf("leader %q: restart order = %q, want %q", leads, got, want)
			}
		})
	}
}

func TestLeaderHoldsUpNothing(t *testing.T) {
	for name, c := range map[string]struct {
		leader plan.StepChange
		other  []plan.Prerequisite
	}{
		"the other member waits for the leader": {disrupts, after(id("cp1", "etcd"))},
		"the leader is unhealthy":               {repairs, nil},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := &lab{groups: []plan.Group{{Name: "planes", Members: []string{"cp1", "cp2"}, AtOnce: 1, MinHealthy: 1}}}
			l.step(plan.Step{StepID: id("cp1", "etcd"),
				Disruption: plan.Disruption{Group: "planes", Leads: true}}, c.leader)
			l.step(plan.Step{StepID: id("cp2", "etcd"), Disruption: plan.Disruption{Group: "planes"},
				Order: plan.Order{Requires: c.other}}, disrupts)
			if r, err := l.run(t, t.Context()); err != nil || r.Done != 2 || l.order("etcd") != "cp1 cp2" {
				t.Errorf("%s: Run() = %+v, %v, in the order %q; want 2 steps done, in the order \"cp1 cp2\"",
					name, r, err, l.order("etcd"))
			}
		})
	}
}

func TestLeaseHolderGoesLastUnlessEtcdLeadsElsewhere(t *testing.T) {
	planes := []string{"cp1", "cp2", "cp3"}
	for leads, want := range map[string]string{"": "cp2 cp3 cp1", "cp1": "cp2 cp3 cp1", "cp2": "cp3 cp1 cp2"} {
		synctest.Test(t, func(t *testing.T) {
			l := &lab{groups: []plan.Group{{Name: "planes", Members: planes, AtOnce: 1, MinHealthy: 2}}}
			l.options.LeaseHolders = func(context.Context) []string { return planes[:1] }
			for _, h := range planes {
				l.step(plan.Step{StepID: id(h, "restart"), Disruption: plan.Disruption{Group: "planes",
					Leads: h == leads, Outages: []plan.Outage{{Service: "API"}}}}, disrupts)
			}
			if r, err := l.run(t, t.Context()); err != nil || l.order("restart") != want {
				t.Errorf("etcd leader %q: restart order = %q, want %q: %v, %v", leads, l.order("restart"), want, r, err)
			}
		})
	}
}

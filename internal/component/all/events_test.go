package all_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/component/controlplane"
	"github.com/kubewright/kubewright/internal/component/etcd"
	"github.com/kubewright/kubewright/internal/component/keyring"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

const eventsAlone = `apiVersion: kubewright.dev/v1alpha1
kind: Cluster
name: test
hosts:
- {name: 'cp[1-3]', address: '10.0.0.[11-13]', roles: [control-plane, etcd]}
- {name: 'ev[1-3]', address: '10.0.0.[21-23]', roles: [control-plane]}
`

// withEvents returns the steps and findings for a cluster with the given etcd.events setting, in which all hosts have
// the same Kubernetes facts.
func withEvents(t *testing.T, events string, is facts.Kubernetes) ([]plan.Step, []plan.Finding) {
	t.Helper()
	c := clustertest.LoadCluster(t, eventsAlone+events)
	w := all.Input{Cluster: c, Hosts: map[string]facts.Host{}}
	for i, h := range c.Hosts {
		c.Hosts[i].InternalAddresses = []string{h.Address}
		f := clustertest.Debian(h)
		f.Kubernetes = is
		w.Hosts[h.Name] = f
	}

	w.Keys = keyring.New(clustertest.Machines{}.Fetch).Current(c, w.Hosts)
	steps, problems := all.Standard(clustertest.Everything())(w)
	if err := plan.Check(steps, all.Groups(c)); err != nil {
		t.Error(err)
	}
	return steps, problems
}

// Whether the etcd for events shares hosts with the main etcd or not, there are no cycles or missing steps, and API
// servers wait for its quorum.
func TestNewClusterWithEvents(t *testing.T) {
	for events, members := range map[string][]string{
		"etcd: {events: {hosts: ['cp[1-3]']}}\n": {"cp1", "cp2", "cp3"},
		"etcd: {events: {hosts: ['ev[1-3]']}}\n": {"ev1", "ev2", "ev3"},
	} {
		steps, problems := withEvents(t, events, facts.Kubernetes{})
		if list := clustertest.Blocking(problems); len(list) > 0 {
			t.Errorf("%s: unexpected blockers: %q", events, list)
		}

		var have []string
		waits := 0
		for _, s := range steps {
			if s.Name == facts.EventsEtcd {
				have = append(have, s.Host)
				if s.Group != cluster.EventsMembers {
					t.Errorf("%s is in group %q", s.StepID, s.Group)
				}
			}
			if s.Name == controlplane.Step &&
				slices.ContainsFunc(s.Requires, func(c plan.Prerequisite) bool {
					return c.Name == "quorum of etcd-events" && c.AtLeast == 2
				}) {
				waits++
			}
		}

		if !slices.Equal(have, members) || waits != 6 {
			t.Errorf("%s: members are on %q, and %d control planes wait for them", events, have, waits)
		}
	}
}

// The plan warns that Events are lost when they move to a separate etcd and when that etcd is removed. API servers that
// already use that etcd wait for one member, and only if no member responds.
func TestEventsMove(t *testing.T) {
	const on = "etcd: {events: {hosts: ['ev[1-3]']}}\n"
	lives := facts.Kubernetes{Formed: true, Settings: map[string]string{}}
	said := func(list []plan.Finding, part string) bool {
		return slices.ContainsFunc(list,
			func(p plan.Finding) bool { return p.Severity == plan.Risky && strings.Contains(p.Message, part) })
	}

	moves := func(events string, k facts.Kubernetes) []plan.Finding {
		c := component.Context{Cluster: clustertest.LoadCluster(t, eventsAlone+events), Hosts: map[string]facts.Host{}}
		for _, h := range c.Cluster.Hosts {
			c.Hosts[h.Name] = facts.Host{Kubernetes: k}
		}
		return etcd.MoveEvents(c)
	}

	told := lives
	told.Settings = map[string]string{facts.EtcdOverrides: "/events#https://10.0.0.21:2382"}
	told.Manifests = map[string]string{"etcd-events.yaml": "x", "kube-apiserver.yaml": "x"}
	if !said(moves(on, lives), "expire within an hour") || !said(moves("", told), "the events etcd will be removed") {
		t.Error("no warning about the loss of events")
	}
	if len(moves(on, told))+len(moves("", lives))+len(moves(on, facts.Kubernetes{})) > 0 {
		t.Error("got a warning although events do not move")
	}

	// waits returns how many members of the etcd for events the API server of cp1 waits for.
	waits := func(k facts.Kubernetes) (n int) {
		steps, _ := withEvents(t, on, k)
		i := slices.IndexFunc(steps,
			func(s plan.Step) bool { return s.StepID == plan.StepID{Host: "cp1", Name: controlplane.Step} })
		for _, c := range steps[i].Requires {
			if c.Of[0].Name == facts.EventsEtcd {
				n += c.Needed()
			}
		}
		return n
	}
	if n := waits(told); n != 1 {
		t.Errorf("with no responding member, API servers wait for %d", n)
	}

	answers := told
	answers.Events.ID = "1"
	if n := waits(answers); n != 0 {
		t.Errorf("with one responding member, API servers wait for %d", n)
	}
	steps, _ := withEvents(t, "", told)
	ends := slices.DeleteFunc(steps, func(s plan.Step) bool { return s.Name != "etcd-events ends" })
	if len(ends) != 6 || len(ends[0].Requires) != 1 || len(ends[0].Requires[0].Of) != 6 {
		t.Errorf("the steps that stop it are %+v", ends)
	}
}

// serving returns the facts of three running control planes with the main etcd, and of two workers.
func serving(t *testing.T) map[string]facts.Kubernetes {
	t.Helper()
	plane, worker := alltest.RunningHosts(t)
	plane.Settings = map[string]string{}
	is := map[string]facts.Kubernetes{"cp1": plane, "cp2": plane, "cp3": plane, "w1": worker, "w2": worker}
	alltest.WithEtcdMembers(is, map[string]string{"cp1": "10.0.0.11", "cp2": "10.0.0.12", "cp3": "10.0.0.13"})
	return is
}

const eventsFile = clustertest.PlanesFile + clustertest.WorkerFile +
	"- {name: w2, address: 10.0.0.22, roles: [worker]}\n"

// When the etcd for Events moves to another host, API servers switch to the new member once it is promoted, and the old
// member is removed after all API servers have switched.
func TestEventsMoveToAnotherHost(t *testing.T) {
	is := serving(t)
	alltest.EventsOn(is, map[string]string{"cp1": "10.0.0.11"})
	steps, problems := topology(t, eventsFile+"etcd: {events: {hosts: [cp2]}}\n", is)
	if got := clustertest.Blocking(problems); len(got) > 0 {
		t.Errorf("unexpected blockers: %q", got)
	}

	votes := plan.StepID{Host: "cp1", Name: "etcd-events member cp2 votes"}
	leaves := plan.StepID{Host: "cp1", Name: "etcd-events member cp1 leaves"}
	for _, plane := range []string{"cp1", "cp2", "cp3"} {
		serves := plan.StepID{Host: plane, Name: controlplane.Step}
		if !waitsFor(steps, serves, votes) {
			t.Errorf("%s does not wait for %s", serves, votes)
		}
		if !waitsFor(steps, leaves, serves) {
			t.Errorf("%s does not wait for %s", leaves, serves)
		}
	}

	if ends := (plan.StepID{Host: "cp1", Name: "etcd-events ends"}); !waitsFor(steps, ends, leaves) {
		t.Errorf("%s does not wait for %s", ends, leaves)
	}
}

// A new control plane with a member of the etcd for events waits for that member's promotion. The running control
// planes also wait for it before they use the member.
func TestEventsOnOneControlPlaneMore(t *testing.T) {
	is := serving(t)
	delete(is, "cp3")
	alltest.WithEtcdMembers(is, map[string]string{"cp1": "10.0.0.11", "cp2": "10.0.0.12"})
	alltest.EventsOn(is, map[string]string{"cp1": "10.0.0.11", "cp2": "10.0.0.12"})
	steps, problems := topology(t, eventsFile+"etcd: {events: {hosts: ['cp[1-3]']}}\n", is)
	if got := clustertest.Blocking(problems); len(got) > 0 {
		t.Errorf("unexpected blockers: %q", got)
	}

	for _, plane := range []string{"cp1", "cp2", "cp3"} {
		if serves, votes := (plan.StepID{Host: plane, Name: controlplane.Step}),
			(plan.StepID{Host: "cp1", Name: "etcd-events member cp3 votes"}); !waitsFor(steps, serves, votes) {
			t.Errorf("%s does not wait for %s", serves, votes)
		}
	}
}

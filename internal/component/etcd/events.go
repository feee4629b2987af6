package etcd

import (
	"maps"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/shared/transition"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
)

// restartWatchers is the advice after events move between etcd clusters. Each cluster counts its own revisions, so a
// watch that resumes at a revision that the new cluster has not reached stays open and receives nothing.
const restartWatchers = "Afterwards, restart anything that watches events, such as event exporters: their watches " +
	"may stop receiving events"

// MoveEvents returns a warning about existing events if they move between the main etcd and the events etcd. It returns
// nil for a new cluster.
func MoveEvents(c component.Context) []plan.Finding {
	wantsSeparate := c.Cluster.SeparatesEvents()
	for _, h := range c.With(v1alpha1.ControlPlane) {
		switch f := c.Hosts[h.Name]; {
		case !f.Kubernetes.Formed || component.SeparatesEvents(f) == wantsSeparate:
			// The host is new, or already stores events where the cluster file wants them.
		case wantsSeparate:
			return []plan.Finding{{Severity: plan.Risky,
				Message: "events move to a separate etcd: API servers switch to it one at a time; existing events " +
					"stay in the main etcd, are no longer visible, and expire within an hour",
				Remedy: restartWatchers}}
		default:
			return []plan.Finding{{Severity: plan.Risky,
				Message: "the events etcd will be removed: API servers switch back to the main etcd one at a time, " +
					"and existing events are lost",
				Remedy: restartWatchers}}
		}
	}
	return nil
}

// UnreachableEvents blocks new members of the events etcd while API servers still use a member on an unreachable host
// in the cluster file. That host may hold the only record of the existing cluster, and the new members would bootstrap
// a second one.
func UnreachableEvents(c component.Context) []plan.Finding {
	e := c.Cluster.EventsEtcd()
	if slices.ContainsFunc(slices.Collect(maps.Values(c.AllFacts())), func(f facts.Host) bool {
		return f.Kubernetes.EventsFormed
	}) {
		return nil // a reachable host knows of the existing cluster, so Guard protects it
	}

	var findings []plan.Finding
	for _, former := range c.Cluster.CoreHosts() {
		_, answered := c.Hosts[former.Name]
		// Guard already blocks a bootstrap while one of the wanted members is unreachable.
		if answered || e.HasHost(former.Name) || !usedForEvents(c, e.ClientURL(former)) {
			continue
		}
		for _, h := range c.Reachable(e.Hosts) {
			findings = append(findings, plan.Finding{Host: h.Name, Severity: plan.Error,
				Message: "cannot add a member of the events etcd: that etcd cluster runs on " + former.Name +
					", which is unreachable",
				Remedy: "Bring " + former.Name +
					" back online or, if it is permanently lost, remove it from the cluster file"})
		}
	}
	return findings
}

// usedForEvents reports whether an API server stores events at a client URL.
func usedForEvents(c component.Context, url string) bool {
	return slices.ContainsFunc(c.With(v1alpha1.ControlPlane), func(h v1alpha1.Host) bool {
		return strings.Contains(c.Hosts[h.Name].Kubernetes.Settings[facts.EtcdOverrides], url)
	})
}

// stopEventsSteps returns the steps that stop the events etcd members on hosts that should no longer run one. Each step
// waits until the member has been removed from its cluster and no API server uses it. The member's remaining files are
// then removed.
func stopEventsSteps(c component.Context) []plan.Step {
	e := c.Cluster.EventsEtcd()
	var list []plan.Step
	for _, name := range slices.Sorted(maps.Keys(c.Hosts)) {
		if e.HasHost(name) || c.Hosts[name].Kubernetes.Manifests[e.Name+".yaml"] == "" {
			continue
		}
		list = append(list, plan.Step{
			StepID: plan.StepID{Host: name, Name: e.Name + " ends"},
			Resources: append(transition.RetireMember(c, e, name, c.Hosts[name]),
				staticpod.Stopped{Names: []string{e.Name}, Dir: staticpod.Dir}),
			Order: plan.Order{Needs: []plan.Goal{component.MemberRemoved(e, name), component.RepointedEvents}},
		})
	}
	return list
}

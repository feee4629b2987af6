package etcd

import (
	"maps"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/plan"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/staticpod"
)

// restartWatchers is because each etcd counts its own revisions. A watch that resumes at one that the other etcd has
// yet to reach stays open, and gets nothing.
const restartWatchers = "Afterwards restart what watches events, such as event exporters: their watches may go silent"

// MoveEvents says what becomes of the events that there are when they are stored elsewhere from now on; a new cluster
// has none.
func MoveEvents(c component.Context) []plan.Finding {
	wanted := c.Cluster.Etcd.Events.Wanted()
	for _, h := range c.With(v1alpha1.ControlPlane) {
		switch f := c.Hosts[h.Name]; {
		case !f.Kubernetes.Formed || component.SeparatesEvents(f) == wanted:
		case wanted:
			return []plan.Finding{{Careful: true,
				Message: "events move to a separate etcd: API servers switch to it one after the other; existing " +
					"events stay in the main etcd, are no longer visible, and expire within an hour",
				Remedy: restartWatchers}}
		default:
			return []plan.Finding{{Careful: true,
				Message: "the etcd for events is removed: API servers store events in the main etcd again, one after " +
					"the other, and existing events are lost",
				Remedy: restartWatchers}}
		}
	}
	return nil
}

// UnreachableEvents blocks the members of a new etcd for events while API servers still use one on an unreachable host
// of the cluster file. Only that host may remember the cluster, and new members would bootstrap a second one.
func UnreachableEvents(c component.Context) []plan.Finding {
	e := c.Cluster.EventsEtcd()
	if slices.ContainsFunc(slices.Collect(maps.Values(c.Every())), func(f facts.Host) bool {
		return f.Kubernetes.EventsFormed
	}) {
		return nil
	}
	var findings []plan.Finding
	for _, former := range c.Cluster.CoreHosts() {
		_, answered := c.Hosts[former.Name]
		if answered || e.Carries(former.Name) || !usedForEvents(c, e.ClientURL(former)) {
			continue
		}
		for _, h := range c.Answered(e.Hosts) {
			findings = append(findings, plan.Finding{Host: h.Name, Blocks: true,
				Message: "cannot add its member of the etcd for events: that cluster runs on " + former.Name +
					", which is unreachable",
				Remedy: "Bring " + former.Name + " back or, if it is lost, take it out of the cluster file"})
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

// endEvents are the steps by which members of the etcd for events end where there are to be none: when no API server
// asks them any more, and when others have what they had. What they leave is removed then.
func endEvents(c component.Context) []plan.Step {
	e := c.Cluster.EventsEtcd()
	var list []plan.Step
	for _, name := range slices.Sorted(maps.Keys(c.Hosts)) {
		if e.Carries(name) || c.Hosts[name].Kubernetes.Manifests[e.Name+".yaml"] == "" {
			continue
		}
		list = append(list, plan.Step{
			StepID: plan.StepID{Host: name, Name: e.Name + " ends"},
			Resources: append(c.Retire(e, name, c.Hosts[name]),
				container.StaticPodsGone{Names: []string{e.Name}, Dir: staticpod.Dir}),
			Needs: []plan.Goal{component.MemberRemoved(e, name), component.RepointedEvents},
		})
	}
	return list
}

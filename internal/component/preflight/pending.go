package preflight

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/network"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// pendingOn is the one source of pending settings for the plan, status and "node reboot --needed".
func pendingOn(c *cluster.Cluster, hosts map[string]facts.Host, h v1alpha1.Host) []component.Pending {
	if !hosts[h.Name].Kubernetes.Joined {
		return nil
	}
	return network.Pending(component.Context{Cluster: c, Hosts: hosts}, h)
}

// NeedsReboot reports whether a reboot would put OS updates or settings into effect on a host.
func NeedsReboot(c *cluster.Cluster, hosts map[string]facts.Host, h v1alpha1.Host) bool {
	return hosts[h.Name].Reboot.Needed || slices.ContainsFunc(pendingOn(c, hosts, h),
		func(p component.Pending) bool { return p.Needs != condition.NeedsNewNode })
}

// PendingSettings returns a warning for each setting that needs more than an apply to take effect.
func PendingSettings(c *cluster.Cluster, hosts map[string]facts.Host) (list []plan.Finding) {
	var all []pendingSetting
	for _, h := range c.Hosts {
		for _, p := range pendingOn(c, hosts, h) {
			i := slices.IndexFunc(all, func(s pendingSetting) bool { return s.Field == p.Field && s.State == p.State })
			if i < 0 {
				i, all = len(all), append(all, pendingSetting{Pending: p})
			}
			s := &all[i]
			s.hosts, s.pods, s.count = append(s.hosts, h.Name), append(s.pods, p.Pods.Names...), s.count+p.Pods.Count
		}
	}
	for _, s := range all {
		list = append(list, s.finding())
	}
	return list
}

// pendingSetting collects the hosts and Pods on which a setting has the same state.
type pendingSetting struct {
	component.Pending
	hosts, pods []string
	count       int // of Pods, including those without an entry in pods
}

func (s pendingSetting) finding() plan.Finding {
	needs, remedy := "a reboot", `run "kubewright node reboot --needed"`
	switch s.Needs {
	case condition.NeedsNewPods:
		named := s.pods[:min(len(s.pods), facts.MaxNamedPods)]
		pods := strings.Join(named, ", ")
		if more := s.count - len(named); more > 0 {
			pods += fmt.Sprintf(" and %d more", more)
		}
		needs, remedy = "new Pods", "re-create "+pods+", or "+remedy
	case condition.NeedsNewNode:
		needs, remedy = "new Node objects", `renumber one node at a time: run "kubewright node drain NAME", `+
			`"kubectl delete node NAME" and "kubewright apply". The node loses labels that were set by hand`
	}
	return plan.Finding{Reason: s.Needs, Subject: s.Field, Remedy: "Once the cluster file is applied, " + remedy,
		Message: fmt.Sprintf("%s needs %s on %s: %s", s.Field, needs, words.Join(slices.Compact(s.hosts), 5), s.State)}
}

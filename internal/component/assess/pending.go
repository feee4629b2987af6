package assess

import (
	"fmt"
	"maps"
	"net/netip"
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
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
)

// pendingOn returns the settings that an apply alone does not put into effect on a host. It is the one source of
// pending settings for the plan, status and "node reboot --needed".
func pendingOn(c *cluster.Cluster, hosts map[string]facts.Host, h v1alpha1.Host) []component.Pending {
	if !hosts[h.Name].Kubernetes.Joined {
		return nil
	}

	list := network.Pending(component.Context{Cluster: c, Hosts: hosts}, h)
	state := hosts[h.Name].PodNetwork
	wantedLimits := strings.TrimSpace(cluster.LimitDirectives(c.PreparationOf(h)))
	for _, pods := range state.Pods {
		// Pods are outdated if they predate the host's setting, or if that setting is about to change. Empty Limits and
		// a nil Confines mean that the setting is unknown.
		if state.Limits != "" && (pods.OldLimits || state.Limits != wantedLimits) {
			list = append(list, component.Pending{Field: "hostPreparation.ulimits", Needs: condition.NeedsNewPods,
				Pods: pods, State: "Pods keep their previous ulimits and openFiles"})
		}
		if hosts[h.Name].SELinux != "" && state.Confines != nil &&
			(pods.OldLabels || *state.Confines != component.EnforcesSELinux(c, h)) {
			list = append(list, component.Pending{Field: "hostPreparation.selinux", Needs: condition.NeedsNewPods,
				Pods: pods, State: "Pods keep their previous SELinux labels"})
		}
	}
	return list
}

// NeedsReboot reports whether a reboot would put settings into effect on a host, once they are applied.
func NeedsReboot(c *cluster.Cluster, hosts map[string]facts.Host, h v1alpha1.Host) bool {
	return slices.ContainsFunc(pendingOn(c, hosts, h),
		func(p component.Pending) bool { return p.Needs != condition.NeedsNewNode })
}

// PendingSettings returns a warning for each setting that needs more than an apply to take effect.
func PendingSettings(c *cluster.Cluster, hosts map[string]facts.Host) (list []plan.Finding) {
	var settings []pendingSetting
	for _, h := range c.Hosts {
		for _, pending := range pendingOn(c, hosts, h) {
			i := slices.IndexFunc(settings, func(setting pendingSetting) bool {
				return setting.Field == pending.Field && setting.State == pending.State
			})
			if i < 0 {
				i = len(settings)
				settings = append(settings, pendingSetting{Pending: pending})
			}
			setting := &settings[i]
			setting.hosts = append(setting.hosts, h.Name)
			setting.pods = append(setting.pods, pending.Pods.Names...)
			setting.count += pending.Pods.Count
		}
	}

	for _, setting := range settings {
		list = append(list, setting.finding())
	}
	return list
}

// pendingSetting collects the hosts and Pods on which a setting has the same state.
type pendingSetting struct {
	component.Pending
	hosts, pods []string
	count       int // of Pods, including those without an entry in pods
}

// finding returns the warning about the setting, with the action that puts it into effect: a reboot, new Pods or new
// Node objects.
func (s pendingSetting) finding() plan.Finding {
	needs := "a reboot"
	remedy := `run "kubewright node reboot --needed"`
	switch s.Needs {
	case condition.NeedsNewPods:
		namedPods := s.pods[:min(len(s.pods), facts.MaxNamedPods)]
		pods := strings.Join(namedPods, ", ")
		if more := s.count - len(namedPods); more > 0 {
			pods += fmt.Sprintf(" and %d more", more)
		}
		needs = "new Pods"
		remedy = "re-create " + pods + ", or " + remedy
	case condition.NeedsNewNode:
		needs = "new Node objects"
		remedy = "renumber one node at a time: " + renumbering
	}
	return plan.Finding{Reason: s.Needs, Subject: s.Field, Remedy: "Once the cluster file is applied, " + remedy,
		Message: fmt.Sprintf("%s needs %s on %s: %s", s.Field, needs, words.Join(slices.Compact(s.hosts), 5), s.State)}
}

// renumbering gives a node a new Pod CIDR. The restart rebuilds the allocator from the remaining nodes.
const renumbering = `run "kubewright node drain NAME" and "kubectl delete node NAME", then ` +
	`"crictl stop $(crictl ps -q --name kube-controller-manager)" as root on every control plane node, then ` +
	`"kubewright apply". The node loses labels that were set by hand`

// OverlappingNodes returns an error for each Pod CIDR that lies within another node's, if the plugin uses them.
func OverlappingNodes(n v1alpha1.Network, nodes []kubenode.NodeFound) (list []plan.Finding) {
	if n.Plugin != v1alpha1.Flannel && n.Plugin != v1alpha1.Routed {
		return nil
	}
	owners := map[netip.Prefix][]string{}
	for _, node := range nodes {
		for _, cidr := range node.PodRanges {
			prefix, _ := netip.ParsePrefix(cidr) // an invalid prefix overlaps nothing
			owners[prefix] = append(owners[prefix], node.Name)
		}
	}

	// In sorted order, a CIDR precedes those within it, so each is compared only with the last outermost CIDR.
	var outer netip.Prefix
	for _, prefix := range slices.SortedFunc(maps.Keys(owners), netip.Prefix.Compare) {
		for _, name := range owners[prefix] {
			if !outer.Overlaps(prefix) {
				outer = prefix
				continue
			}
			list = append(list, plan.Finding{Host: name, Severity: plan.Error, Reason: condition.NeedsNewNode,
				Message: fmt.Sprintf("its Pod CIDR %s overlaps %s of %s", prefix, outer, owners[outer][0]),
				Remedy:  "Renumber the node: " + renumbering})
		}
	}
	return list
}

package status

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/workload"
	"github.com/kubewright/kubewright/internal/resource/probe/kubehealth"
)

func (c *checker) addAddonFindings() {
	for _, a := range c.parts.Addons {
		if a.State != Unhealthy {
			continue
		}
		if fault := a.about(a.Title(), a.Title()+": "); c.isHeldUpByNode(fault) {
			c.addHeldUpFinding(fault)
		} else {
			c.failWith("", fault, c.addonRemedy(a))
		}
	}
	if why := c.placement.Failed[workload.PlacementReport{}.ID().String()]; why != "" {
		c.unchecked.add(why, "where add-ons run")
	}
	c.addCSRFindings(c.parts.Requests)
	if why := c.api.Failed[kubeapi.RequestsReport{}.ID().String()]; why != "" && c.apiHost != "" {
		c.warn(condition.NotChecked, "", "could not check certificate signing requests: "+why,
			"Run \"kubectl get csr\" to see which requests are pending")
	}
}

// addonRemedy returns the remedy for an unhealthy add-on. It suggests "kubewright apply" only if no earlier finding
// shows that the apply would be blocked.
func (c *checker) addonRemedy(a AddonStatus) string {
	if slices.ContainsFunc(c.namespaces, func(n kubehealth.StuckNamespace) bool { return n.Name == a.Namespace }) {
		return "Let the deletion of namespace " + a.Namespace + " finish first, as its warning describes. " +
			"After that, \"kubewright apply\" creates the workload again"
	}
	if remedy := placementRemedy(a); remedy != "" {
		return remedy
	}
	if slices.ContainsFunc(c.withSeverity(plan.Error), func(earlier plan.Finding) bool {
		return earlier.Is(condition.NoLeader, condition.ElectionBlocked, condition.WebhookFailed,
			condition.WebhookUnavailable, condition.PolicyBroken, condition.DependencyMissing,
			condition.NotProcessed, condition.NoSchedulableNode)
	}) {
		return "Fix the problems above first: they keep new Pods from being created or scheduled"
	}
	if a.Reason == condition.NotFound {
		return "Run \"kubewright apply\" to create it"
	}
	return fmt.Sprintf("Check \"kubectl -n %s describe %s %s\". If its objects were edited or its image was removed "+
		"from a node, \"kubewright apply\" restores them", a.Namespace, strings.ToLower(a.Kind), a.Name)
}

// AddonStatus describes the state of a workload that Kubewright runs in the cluster.
type AddonStatus struct {
	Kind      string `json:"kind"`
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
	Result
}

// Title returns the subject of the add-on's finding.
func (a AddonStatus) Title() string { return a.Kind + " " + a.Namespace + "/" + a.Name }

// workloads returns the state of each workload that Kubewright runs in the cluster, such as CoreDNS.
func (v *statusData) workloads() []AddonStatus {
	list := []AddonStatus{}
	for _, w := range v.all.Rollouts(v.cluster, kubeapi.API{}) {
		addon := AddonStatus{Kind: w.Kind, Namespace: w.Namespace, Name: w.Name,
			Result: resultOf(v.addons[w.ID().String()])}
		addon.Why = strings.TrimPrefix(addon.Why, w.ID().Name+": ")
		if fault := v.placementFault(w); fault.Failed() {
			addon.Result = resultOf(fault)
		}
		if v.apiHost == "" {
			addon.Result = unknownResult(v.noAPI)
		}
		list = append(list, addon)
	}
	return list
}

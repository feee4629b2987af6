package preflight

import (
	"fmt"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
)

// Unenforced warns about NetworkPolicies that have no effect. The API accepts them with any network plugin.
func Unenforced(n v1alpha1.Network, found kubeapi.PodTargets) []plan.Finding {
	if len(found.Policies) == 0 || !n.IgnoresPolicies() {
		return nil
	}
	return []plan.Finding{{
		Reason: condition.PolicyUnenforced,
		Message: fmt.Sprintf("the cluster's NetworkPolicies, such as %s, are not enforced: network.plugin %s allows "+
			"all traffic", found.Policies[0], n.Plugin),
		Remedy: "Set network.policy: true in the cluster file and apply, unless you run your own policy controller",
	}}
}

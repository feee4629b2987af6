package converge

import (
	"context"
	"fmt"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
)

// checkNetworkPolicies warns about NetworkPolicies that are not enforced. It skips the query for the later plans of a
// run, which are never shown.
func (s *Session) checkNetworkPolicies(ctx context.Context) []plan.Finding {
	if s.agreed != nil || !s.o.Cluster.Network.IgnoresPolicies() {
		return nil
	}
	limited, cancel := context.WithTimeout(ctx, resource.AnswerTime)
	defer cancel()
	found, _ := s.queryPodTargets(limited) // ignore the error: the plan's steps report an unreachable API
	return unenforced(s.o.Cluster.Network, found)
}

// unenforced warns about NetworkPolicies that have no effect. The API accepts them with any network plugin.
func unenforced(n v1alpha1.Network, found kubeapi.PodTargets) []plan.Finding {
	if len(found.Policies) == 0 || !n.IgnoresPolicies() {
		return nil
	}
	return []plan.Finding{{
		Message: fmt.Sprintf("the cluster's NetworkPolicies, such as %s, are not enforced: network.plugin %s allows "+
			"all traffic", found.Policies[0], n.Plugin),
		Remedy: "Set network.policy: true in the cluster file and apply, unless you run your own policy controller",
	}}
}

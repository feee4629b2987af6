package converge

import (
	"context"
	"fmt"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
)

// lookForPolicies is the warning of a plan. Nobody sees the later plans of a run, so these do not ask.
func (s *Session) lookForPolicies(ctx context.Context) []plan.Finding {
	if s.agreed != nil || !s.o.Cluster.Network.IgnoresPolicies() {
		return nil
	}
	limited, cancel := context.WithTimeout(ctx, resource.AnswerTime)
	defer cancel()
	found, _ := s.askPodTargets(limited) // that the API does not answer, the steps say
	return unenforced(s.o.Cluster.Network, found)
}

// unenforced warns of NetworkPolicies without effect: the API accepts them with any network plugin.
func unenforced(n v1alpha1.Network, found kubeapi.PodTargets) []plan.Finding {
	if len(found.Policies) == 0 || !n.IgnoresPolicies() {
		return nil
	}
	return []plan.Finding{{
		Message: fmt.Sprintf("nothing enforces the cluster's NetworkPolicies, such as %s: network.plugin %s allows all "+
			"traffic", found.Policies[0], n.Plugin),
		Remedy: "Set network.policy: true in the cluster file and apply, unless you run a policy controller of your own",
	}}
}

package status

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kubehealth"
)

func (v *statusData) addAddonFindings(f *findingList, s Status) {
	for _, a := range s.Addons {
		if a.State == Unhealthy {
			f.fail("", fmt.Sprintf("%s %s/%s: %s", a.Kind, a.Namespace, a.Name, a.Why), v.addonRemedy(f, a))
		}
	}
	v.addCSRFindings(f, s.Requests)
	if why := v.api.Failed[kubeapi.RequestsReport{}.ID().String()]; why != "" && v.apiHost != "" {
		f.warnWithKind(plan.KindNotChecked, "", "could not check certificate signing requests: "+why,
			"Run \"kubectl get csr\" to see which requests are pending")
	}
}

// addonRemedy suggests apply only if none of the earlier findings would block it.
func (v *statusData) addonRemedy(f *findingList, a AddonStatus) string {
	var stuck []kubehealth.StuckNamespace
	_ = v.checks.Get(kubehealth.NamespacesReport{}.ID(), &stuck) // runChecks reports the error
	if slices.ContainsFunc(stuck, func(n kubehealth.StuckNamespace) bool { return n.Name == a.Namespace }) {
		return "Let the deletion of namespace " + a.Namespace + " finish first, as its warning describes. " +
			"After that, \"kubewright apply\" creates the workload again"
	}
	blocking := []plan.Kind{plan.KindLeaderLease, plan.KindAdmission, plan.KindScheduling, plan.KindWebhook}
	if slices.ContainsFunc(f.withSeverity(plan.SeverityError), func(earlier plan.Finding) bool {
		return slices.Contains(blocking, earlier.Kind)
	}) {
		return "Fix the problems above first: they keep new Pods from being created or scheduled"
	}
	if strings.Contains(a.Why, "does not exist") && !strings.Contains(a.Why, "Pod") {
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
	State     Health `json:"state"`
	Why       string `json:"why,omitempty"`
}

func (v *statusData) workloads() []AddonStatus {
	list := []AddonStatus{}
	for _, w := range v.all.Rollouts(v.cluster, kubeapi.API{}) {
		s := AddonStatus{Kind: w.Kind, Namespace: w.Namespace, Name: w.Name, State: Healthy}
		if v.apiHost == "" {
			s.State, s.Why = Unknown, v.noAPI
		} else if why := v.addons[w.ID().String()].Message; why != "" {
			s.State, s.Why = Unhealthy, strings.TrimPrefix(why, fmt.Sprintf("%s %s/%s: ", w.Kind, w.Namespace, w.Name))
		}
		list = append(list, s)
	}
	return list
}

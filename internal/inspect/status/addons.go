package status

import (
	"fmt"
	"strings"

	"github.com/kubewright/kubewright/internal/resource/kubeapi"
)

func (v *statusData) addAddonFindings(f *findingList, s Status) {
	for _, a := range s.Addons {
		if a.State == Unhealthy {
			f.fail("", fmt.Sprintf("%s %s/%s: %s", a.Kind, a.Namespace, a.Name, a.Why),
				fmt.Sprintf("Check \"kubectl -n %s describe %s %s\". %s",
					a.Namespace, strings.ToLower(a.Kind), a.Name, applyRepairs))
		}
	}
	v.addCSRFindings(f, s.Requests)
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
		} else if why := v.addons[w.ID().String()]; why != "" {
			s.State, s.Why = Unhealthy, strings.TrimPrefix(why, fmt.Sprintf("%s %s/%s: ", w.Kind, w.Namespace, w.Name))
		}
		list = append(list, s)
	}
	return list
}

package status

import (
	"slices"

	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/preflight"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kubenode"
)

// addPrerequisiteFindings reports the components, such as a network plugin, that the user still has to install. It
// returns the status without the node and add-on failures that their absence causes, which would bury that finding.
func (v *statusData) addPrerequisiteFindings(f *findingList, s Status) Status {
	missing := component.Prerequisites(v.cluster).Missing(v.apiNodes())
	if !missing.Any() {
		return s
	}
	for _, one := range preflight.ToInstall(v.cluster, v.hosts, missing) {
		f.fail("", one.Message,
			one.Remedy+"\nIf it is already installed, check that it is running with \"kubectl get pods -A\"")
	}
	s.Nodes, s.Addons = slices.Clone(s.Nodes), slices.Clone(s.Addons)
	for i, n := range s.Nodes {
		if missing.Plugin && (kubenode.NodeFound{Why: n.Why}).LacksPlugin() ||
			missing.CloudController && n.Why == uninitialized {
			s.Nodes[i].State = Unknown
		}
	}
	for i, r := range v.all.Rollouts(v.cluster, kubeapi.API{}) { // same order as s.Addons
		if r.After.Any() {
			s.Addons[i].State = Unknown
		}
	}
	return s
}

// uninitialized is the reason why no Pods are scheduled on a node that is ready.
const uninitialized = "the cloud controller manager has not initialized it"

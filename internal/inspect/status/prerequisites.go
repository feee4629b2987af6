package status

import (
	"slices"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/assess"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
)

// addPrerequisiteFindings reports the components, such as a network plugin, that the user still has to install. It
// hides from later checks the node and add-on failures that their absence causes, which would bury that finding.
func (c *checker) addPrerequisiteFindings() {
	missing := component.Prerequisites(c.cluster).Missing(c.apiNodes())
	if !missing.Any() {
		return
	}

	for _, finding := range assess.ToInstall(c.cluster, c.hosts, missing) {
		c.fail(condition.NotInstalled, "", finding.Message,
			finding.Remedy+"\nIf it is already installed, check that it is running with \"kubectl get pods -A\"")
	}

	// Hide a failure by setting its state to Unknown. Change copies, so that the Status keeps the real states.
	c.parts.Nodes = slices.Clone(c.parts.Nodes)
	c.parts.Addons = slices.Clone(c.parts.Addons)
	for i, n := range c.parts.Nodes {
		awaitsPlugin := missing.Plugin && kubenode.NodeFound{Why: n.Why}.LacksPlugin()
		awaitsCloudController := missing.CloudController && n.Reason == condition.NodeUninitialized
		if awaitsPlugin || awaitsCloudController {
			c.parts.Nodes[i].State = Unknown
		}
	}

	for i, r := range c.all.Rollouts(c.cluster, kubeapi.API{}) { // same order as c.parts.Addons
		if r.After.Any() { // the add-on needs a component that the user installs
			c.parts.Addons[i].State = Unknown
		}
	}
}

package all

import (
	"fmt"
	"slices"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/clusterobjects"
	"github.com/kubewright/kubewright/internal/component/kubelet"
	"github.com/kubewright/kubewright/internal/engine/inventory"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// clusterObjects returns the component for the API objects from which kubeadm reads the configuration of other
// components. It is assembled here because components do not import each other.
func clusterObjects() component.Component {
	return component.Component{Name: "cluster objects", Steps: clusterObjectSteps}
}

// clusterObjectSteps collects the configuration of other components, and returns the steps that publish it.
func clusterObjectSteps(c component.Context) ([]plan.Step, []plan.Finding) {
	blocks := func(err error) []plan.Finding { return []plan.Finding{{Blocks: true, Message: err.Error()}} }
	configuration, err := kubelet.Configuration(c.Cluster)
	if err != nil {
		return nil, blocks(fmt.Errorf("cannot generate the kubelet configuration: %w", err))
	}
	own, err := programs(c.Cluster)
	if err != nil {
		return nil, blocks(err)
	}
	return clusterobjects.Steps(clusterobjects.Input{Context: c, Programs: own, KubeletConfig: []byte(configuration),
		Left: notReset(c)})
}

// notReset returns the sorted names of the hosts that were, or are being, removed without a reset.
func notReset(c component.Context) []string {
	var names []string
	for name, h := range inventory.NotInFile(c.Cluster, c.Hosts, nil /* forget */) {
		// h.Left marks a host that was removed without a reset. If its machine is back under a new name, the host is
		// being removed again, now with a reset, and is omitted already. Otherwise the admission policy that keeps
		// the listed hosts out of the cluster would be deleted in a later round, without appearing in the plan.
		leavingAgain := slices.ContainsFunc(c.Leaving, func(l facts.Leaver) bool { return l.Name == name })
		if h.Left && !leavingAgain {
			names = append(names, name)
		}
	}

	for _, l := range c.Leaving {
		if l.Host == nil { // an unreachable host cannot be reset
			names = append(names, l.Name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

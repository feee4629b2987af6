package all

import (
	"fmt"

	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/clusterobjects"
	"github.com/kubewright/kubewright/internal/component/kubelet"
	"github.com/kubewright/kubewright/internal/engine/inventory"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// clusterObjects returns the component for the API objects from which kubeadm reads the configuration of other
// components. It is assembled here because components do not import each other.
func (in Input) clusterObjects() component.Component {
	return component.Component{Name: "cluster objects", Steps: in.clusterObjectSteps}
}

// clusterObjectSteps collects the configuration of other components, and returns the steps that publish it.
func (in Input) clusterObjectSteps(c component.Context) ([]plan.Step, []plan.Finding) {
	blocks := func(err error) []plan.Finding { return []plan.Finding{{Severity: plan.Error, Message: err.Error()}} }
	configuration, err := kubelet.Configuration(c.Cluster)
	if err != nil {
		return nil, blocks(fmt.Errorf("cannot generate the kubelet configuration: %w", err))
	}
	own, err := programs(c.Cluster)
	if err != nil {
		return nil, blocks(err)
	}
	return clusterobjects.Steps(clusterobjects.Input{Context: c, Programs: own, KubeletConfig: []byte(configuration),
		Removed: inventory.Barred(c.Cluster, c.Hosts, in.BackupInventory, c.Leaving)})
}

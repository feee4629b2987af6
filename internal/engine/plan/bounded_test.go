package plan_test

import (
	"maps"
	"testing"

	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/objectset"
)

func TestStepDeletesOnlyWhatThePlanShows(t *testing.T) {
	pruner := objectset.Pruned{Component: objectset.Component{Name: "dns"}}
	s := plan.StepChange{Step: plan.Step{Resources: []resource.Resource{pruner}},
		Changes: []plan.ResourceChange{{Resource: pruner.ID(), Changes: []resource.Change{
			{What: "ConfigMap a/old", Action: resource.Delete}, {What: "Namespace a", New: "left behind"}}}}}
	got := s.Planned().Resources[0].(objectset.Pruned).Planned
	if !maps.Equal(got, map[string]bool{"ConfigMap a/old": true}) {
		t.Errorf("the agent may delete %v", got)
	}
}

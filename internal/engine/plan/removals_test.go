package plan_test

import (
	"fmt"
	"testing"

	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
)

// pruningPlan returns a plan that removes a host, and two objects of an add-on.
func pruningPlan() *plan.Plan {
	r := plan.ResourceChange{Resource: resource.ID{Kind: "obsolete-objects", Name: "dns"}, Action: plan.Update}
	for _, name := range []string{"a", "b"} {
		r.Changes = append(r.Changes, resource.Change{What: name, Action: resource.Delete,
			Removes: []resource.Subject{{Kind: resource.SubjectAddon, Name: "dns"}}})
	}
	return &plan.Plan{Graph: []plan.Step{{StepID: id("m1", "drain m2"), Disruption: plan.Disruption{Leaves: "m2"}}},
		Steps: []plan.StepChange{{Step: plan.Step{StepID: id("m1", "dns")}, Changes: []plan.ResourceChange{r}}}}
}

func TestDeletionsOfComponentsAreCounted(t *testing.T) {
	p := pruningPlan()
	if n := p.Counts(); n.Remove != 2 || n.Update != 0 || !p.Steps[0].Removes() {
		t.Errorf("got %+v, want a step with two removals", n)
	}
	if got, want := fmt.Sprint(p.Removals()), "[add-on dns host m2]"; got != want {
		t.Errorf("got the removals %s, want %s", got, want)
	}
}

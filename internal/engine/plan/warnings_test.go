package plan_test

import (
	"slices"
	"testing"

	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
)

func TestNamesOfAllDrainsShareOneWarning(t *testing.T) {
	drain := func(node string, names ...string) plan.StepChange {
		return plan.StepChange{Changes: []plan.ResourceChange{{Resource: resource.ID{Kind: "drain", Name: node},
			Changes: []resource.Change{{Disturbs: true, Sentence: "these suffer", Names: names}}}}}
	}
	p := &plan.Plan{Steps: []plan.StepChange{drain("w1", "b", "c"), drain("w2", "a", "b")}}

	const message = "these suffer: a, b, c"
	want := []plan.Finding{{Host: "w1", Message: message}, {Host: "w2", Message: message}}
	if got := p.Warnings(); !slices.Equal(got, want) {
		t.Errorf("Warnings() = %v; want %v", got, want)
	}
}

package plan

import (
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
)

func TestJointChangeExcludesOnlyWorkersThatAreDown(t *testing.T) {
	link := resource.ID{Kind: "link", Name: "cni"}
	p := &Plan{Skipped: facts.Skipped{{Host: "m2", Reason: facts.SkipExcluded}}, Steps: []StepChange{{
		Step:    Step{StepID: StepID{Host: "m1", Name: "network"}, Disruption: Disruption{Together: link}},
		Changes: []ResourceChange{{Resource: link, Action: Update}}}}}
	for state, notReady := range map[string]map[string]bool{"unknown": nil, "up": {"m2": false}, "down": {"m2": true}} {
		if found := p.strandsExcluded(notReady); (found == nil) != (state == "down") {
			t.Errorf("with the excluded worker %s, got %v", state, found)
		}
	}
}

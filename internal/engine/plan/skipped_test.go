package plan

import (
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
)

func TestJointChangeSkipsOnlyWorkersThatAreDown(t *testing.T) {
	link := resource.ID{Kind: "link", Name: "cni"}
	p := &Plan{Steps: []StepChange{{
		Step:    Step{StepID: StepID{Host: "m1", Name: "network"}, Disruption: Disruption{Together: link}},
		Changes: []ResourceChange{{Resource: link, Action: Update}}}}}
	up, down := map[string]bool{"m2": false}, map[string]bool{"m2": true}
	for _, c := range []struct {
		reason   facts.SkipReason
		notReady map[string]bool
		blocked  bool
	}{
		{facts.SkipExcluded, nil, true}, {facts.SkipExcluded, up, true}, {facts.SkipExcluded, down, false},
		{facts.SkipUnreachable, nil, false}, {facts.SkipUnreachable, up, true}, {facts.SkipUnreachable, down, false},
		{facts.SkipNotReady, up, true}, // it recovered after the plan was saved
	} {
		p.Skipped = facts.Skipped{{Host: "m2", Reason: c.reason}}
		if found := p.strandsSkipped(c.notReady); (found != nil) != c.blocked {
			t.Errorf("%+v: got %v", c, found)
		}
	}
}

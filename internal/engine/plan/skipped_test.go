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
	up := map[string]bool{"m2": false}
	down := map[string]bool{"m2": true}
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
			t.Errorf("strandsSkipped(%v) with the skip reason %v = %v; want blocked: %t",
				c.notReady, c.reason, found, c.blocked)
		}
	}
}

func TestSkippedWorkerIsNotDisconnected(t *testing.T) {
	address := resource.ID{Kind: "block", Name: "endpoint"}
	for action, blocked := range map[Verb]bool{Update: true, Create: false} {
		p := &Plan{Skipped: facts.Skipped{{Host: "m2", Reason: facts.SkipExcluded}}, Steps: []StepChange{{
			Step:    Step{Disruption: Disruption{Disconnects: address}},
			Changes: []ResourceChange{{Resource: address, Action: action}}}}}
		if found := p.strandsSkipped(nil); (found != nil) != blocked {
			t.Errorf("strandsSkipped() with the action %s = %v; want blocked: %t", action, found, blocked)
		}
		p.Graph = []Step{{StepID: StepID{Host: "m3"}, Disruption: Disruption{Disconnects: address}}}
		if found := p.strandsSkipped(nil); found != nil {
			t.Errorf("%s beside a worker that has the address: got %v", action, found)
		}
	}
}

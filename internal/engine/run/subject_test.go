package run

import (
	"errors"
	"testing"

	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/workload"
)

func TestMessagesNameTheSubjectOfAStep(t *testing.T) {
	for _, c := range []struct {
		step                  plan.Step
		wantAwaited, wantSkip string
	}{
		{plan.Step{StepID: plan.StepID{Host: "m1", Name: "authorities"}},
			"m1 CA certificates", `step "CA certificates" failed on m1`},
		{plan.NodeStep("m1", plan.DrainKey, "m5"), "drain m5", `step "drain m5" failed`},
		{plan.Step{StepID: plan.StepID{Host: "m1", Name: "CoreDNS"}, Resources: []resource.Resource{kubeapi.Object{}}},
			"CoreDNS", `step "CoreDNS" failed`},
		{plan.Step{StepID: plan.StepID{Host: "m1", Name: "DNS check"},
			Health: plan.Health{Ensures: []resource.Probe{workload.Rollout{}}}},
			"DNS check", `step "DNS check" failed`},
	} {
		n := &task{Step: &c.step, state: failed, err: errors.New("no")}
		awaited := need{Prerequisite: plan.After(n.StepID), of: []*task{n}}.display()
		if skip := n.cause().Error(); awaited != c.wantAwaited || skip != c.wantSkip {
			t.Errorf("%s is awaited as %q, and skips others with %q; want %q and %q", n.StepID, awaited, skip,
				c.wantAwaited, c.wantSkip)
		}
	}
}

package plan_test

import (
	"testing"

	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

func TestRepairs(t *testing.T) {
	for _, c := range []struct {
		down, replaced []string
		want           bool
	}{
		{nil, []string{"scheduler"}, false},
		{[]string{"scheduler"}, []string{"scheduler"}, true},
		{[]string{"scheduler"}, []string{"controller"}, false},
		{[]string{"scheduler"}, []string{"scheduler", "api"}, false},
		{[]string{"api"}, []string{"api", "scheduler"}, true},
	} {
		var s plan.StepChange
		s.Outages = []plan.Outage{{Instance: plan.Instance{Probe: systemd.HTTPAnswers{Name: "api"}}}}
		for _, pod := range c.down {
			s.Unhealthy = append(s.Unhealthy, plan.Remark{Resource: systemd.HTTPAnswers{Name: pod}.ID()})
		}

		for _, pod := range c.replaced {
			runs := staticpod.Runs{Name: pod, Manifest: pod + ".yaml"}
			s.Ensures = append(s.Ensures, runs)
			s.Changes = append(s.Changes,
				plan.ResourceChange{Resource: runs.Follows(), Changes: []resource.Change{{Disturbs: true}}})
		}

		if got := s.Repairs(); got != c.want {
			t.Errorf("%v down, %v replaced: got %t", c.down, c.replaced, got)
		}
	}
}

package doctor

import (
	"slices"
	"testing"

	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
)

// Only plan and apply fetch charts, so a blocked chart is normal on a workstation that has run neither.
func TestBlockedApplicationsOnlyWarn(t *testing.T) {
	m := newMeasured(t)
	m.plan.Problems = []plan.Finding{{Application: "db", Severity: plan.Error,
		Message: "the chart has not been fetched"}}
	remark := []plan.Remark{{Resource: resource.ID{Kind: "manifest", Name: "web"}, Text: "rejected"}}
	m.plan.Steps = []plan.StepChange{{Blocked: remark, Unknown: remark,
		Step: plan.Step{StepID: plan.StepID{Host: "cp1", Name: "manifest web"}, Application: "web"}}}
	d := m.survey().diagnosis(recordedStatus(t, "well"))
	if !d.Healthy || !d.Checks.Ready || len(d.Causes)+len(d.Observations)+len(d.Unknown) > 0 {
		t.Errorf("with only blocked applications, the diagnosis is %+v; want it healthy, ready and empty", d)
	}

	var outcomes []Outcome
	for _, c := range d.Checks.Checks {
		if c.Name == checkPossible {
			outcomes = append(outcomes, c.Outcome)
		}
	}

	if !slices.Equal(outcomes, []Outcome{Warn, Warn, Warn}) {
		t.Errorf("got the outcomes %v, want three warnings", outcomes)
	}
}

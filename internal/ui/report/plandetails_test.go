package report

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/plan/plantest"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/drain"
)

func changeOf(s plan.Step, kind, name string, c resource.Change) plan.StepChange {
	return plan.StepChange{Step: s, Changes: []plan.ResourceChange{
		{Resource: resource.ID{Kind: kind, Name: name}, Action: plan.Update, Changes: []resource.Change{c}}}}
}

func TestPlanOfAFleetListsEachChangeOnce(t *testing.T) {
	p := &plan.Plan{Hosts: []string{"m1"}}
	for i := 4; i <= 50; i++ {
		host := fmt.Sprint("m", i)
		mode := "0600"
		if i == 7 {
			mode = "0777"
		}
		p.Hosts = append(p.Hosts, host)
		p.Steps = append(p.Steps,
			changeOf(plan.NodeStep("m1", plan.DrainKey, host), "drain", host,
				drain.Drain{Node: host, Returns: true}.Diff(plantest.Present().WithDetails(drain.Details{}))[0]),
			changeOf(plan.Step{StepID: id(host, "kubelet")}, "file", "/etc/a",
				resource.Change{What: "mode", Old: mode, New: "0644"}))
	}

	compareGolden(t, "plan-fleet.golden", planText(t, p, planOptions{}))
}

func TestPlanHidesBookkeeping(t *testing.T) {
	record := changeOf(plan.Step{StepID: id("m1", "reboot record")}, "file", "/a", resource.Change{What: "mode"})
	other := record
	blocked := record
	other.Name = "kubelet"
	blocked.Blocked = []plan.Remark{{Text: "read-only"}}
	for name, c := range map[string]struct {
		steps       []plan.StepChange
		full, shown bool
	}{
		"with other work": {[]plan.StepChange{record, other}, false, false},
		"with --full":     {[]plan.StepChange{record, other}, true, true},
		"blocked":         {[]plan.StepChange{blocked, other}, false, true},
		"alone":           {[]plan.StepChange{record}, false, true},
	} {
		got := planText(t, &plan.Plan{Steps: c.steps}, planOptions{Notes: c.full})
		if strings.Contains(got, "reboot record") != c.shown || strings.Contains(got, "1 internal record") == c.shown {
			t.Errorf("%s: want shown=%t, got\n%s", name, c.shown, got)
		}
	}
}

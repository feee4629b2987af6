package plan_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/files"
	"github.com/kubewright/kubewright/internal/resource/staticpod"
	"github.com/kubewright/kubewright/internal/resource/systemd"
)

// planWithProbe plans a step with one unit, whose probe fails for the given reason.
func planWithProbe(t *testing.T, unit resource.Observed, why condition.Reason) *plan.Plan {
	t.Helper()
	const name = "kubelet.service"
	steps := []plan.Step{{StepID: id("m1", "kubelet"),
		Health:    plan.Health{Ensures: []resource.Probe{systemd.UnitActive{Name: name}}},
		Resources: []resource.Resource{systemd.Unit{Name: name, Active: true, Enabled: true}}}}
	o := resource.Observation{Resources: map[string]resource.Observed{"unit " + name: unit}}
	if why != "" {
		o.Unhealthy = condition.Set{"unit-active " + name: condition.New(why, name, "it fails")}
	}
	p, err := plan.Make(plan.Input{Steps: steps, Hosts: []string{"m1"},
		Found: compared(steps, map[string]resource.Observation{"m1": o})})
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestPlanShowsEscalations(t *testing.T) {
	const restart = "if it is still unhealthy after 30s: restart kubelet.service"
	for name, c := range map[string]struct {
		unit       resource.Observed
		why        condition.Reason
		text, json string
	}{
		"it hangs": {runs(), condition.Suspended, restart,
			`"action":"restart kubelet.service","afterSeconds":30,"disturbs":true`},
		"it hangs, and has another change": {present("active", "active", "enabled", "disabled"),
			condition.Suspended, restart, `"disturbs":true`},
		"it crashes":         {runs(), condition.Crashed, "Correct the error", `"advice":"Correct the error`},
		"a change starts it": {present("active", "activating", "enabled", "enabled"), condition.Suspended, "", ""},
	} {
		p := planWithProbe(t, c.unit, c.why)
		encoded, err := json.Marshal(p)
		if got := text(t, p, plan.TextOptions{}); err != nil || !strings.Contains(got, c.text) ||
			!strings.Contains(string(encoded), c.json) || (c.text == "") != (len(p.Steps[0].Escalations) == 0) {
			t.Errorf("%s: %v\n%s\n%s", name, err, got, encoded)
		}
	}
}

// TestEscalationForAnotherStepsService covers a step that probes a service which an earlier step manages.
func TestEscalationForAnotherStepsService(t *testing.T) {
	unit := systemd.Unit{Name: "kubelet.service", Active: true, Enabled: true}
	probe := systemd.HTTPAnswers{Name: "kubelet", Recovery: systemd.Recovery{Restart: systemd.Restart(unit.Name)}}
	steps := []plan.Step{
		{StepID: id("m1", "kubelet"), Resources: []resource.Resource{unit}},
		{StepID: id("m1", "connection"), Health: plan.Health{Ensures: []resource.Probe{probe}}},
	}
	for name, c := range map[string]struct {
		unit     resource.Observed
		restarts bool
	}{
		"not installed yet":     {resource.Observed{State: resource.Absent}, false},
		"running":               {runs(), true},
		"running, but disabled": {present("active", "active", "enabled", "disabled"), true},
	} {
		o := resource.Observation{Resources: map[string]resource.Observed{unit.ID().String(): c.unit},
			Unhealthy: condition.Set{probe.ID().String(): {Message: "connection refused"}}}
		p, err := plan.Make(plan.Input{Steps: steps, Hosts: []string{"m1"},
			Found: compared(steps, map[string]resource.Observation{"m1": o})})
		if err != nil {
			t.Fatal(err)
		}
		got := text(t, p, plan.TextOptions{})
		if strings.Contains(got, "restart kubelet.service") != c.restarts ||
			!strings.Contains(got, "connection refused") {
			t.Errorf("%s: want a wait for the probe, and a restart: %t; got:\n%s", name, c.restarts, got)
		}
	}
}

func TestRestartsMustBeAnnounced(t *testing.T) {
	hung := func() *plan.Plan { return planWithProbe(t, runs(), condition.Suspended) }
	healthy := planWithProbe(t, runs(), "")
	if hung().Digest() == healthy.Digest() {
		t.Error("a plan that was saved without the restart would allow it")
	}
	for first, want := range map[*plan.Plan]int{hung(): 1, healthy: 0} {
		later := hung()
		if first.Announcement().Withhold(later); len(later.Steps[0].Escalations) != want {
			t.Errorf("the later plan has the escalations %v; want %d", later.Steps[0].Escalations, want)
		}
	}
	a, b := staticpod.Inputs{Name: "a"}, staticpod.Inputs{Name: "b"}
	s := plan.StepChange{Step: plan.Step{Resources: []resource.Resource{a, b, systemd.Unit{}}},
		Changes: []plan.ResourceChange{{Resource: b.ID()}}}
	if got := s.Planned().Resources; len(got) != 2 || got[0].ID() != b.ID() {
		t.Errorf("the step applies %v", got)
	}
}

func TestRestartsAfterOtherStepsArePredicted(t *testing.T) {
	const name = "kubelet.service"
	program := files.Program{Name: "kubernetes", Blob: "b"}
	steps := []plan.Step{{StepID: id("m1", "programs"), Resources: []resource.Resource{program}},
		{StepID: id("m1", "kubelet"), Resources: []resource.Resource{
			systemd.Unit{Name: name, Active: true, Enabled: true},
			systemd.Inputs{Unit: name, Writers: []resource.ID{program.ID()}}}}}
	for what, c := range map[string]struct {
		program, unit resource.Observed
		restarts      bool
	}{
		"the binary is replaced": {present("type", "file"), runs(), true},
		"only its mode changes":  {present("type", "file", "blob", "b"), runs(), false},
		"the unit starts anyway": {present("type", "file"), present("active", "failed", "enabled", "enabled"), false},
	} {
		o := resource.Observation{Resources: map[string]resource.Observed{program.ID().String(): c.program,
			"unit " + name: c.unit}}
		p, err := plan.Make(plan.Input{Steps: steps, Hosts: []string{"m1"},
			Found: compared(steps, map[string]resource.Observation{"m1": o})})
		if err != nil {
			t.Fatal(err)
		}
		last := p.Steps[len(p.Steps)-1]
		if got := last.Disturbs() && len(last.Planned().Resources) == 2; got != c.restarts {
			t.Errorf("%s: the plan is\n%s", what, text(t, p, plan.TextOptions{}))
		}
	}
}

package plantest

import (
	"slices"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// Secret is the content of Token, which no output may contain.
const Secret = "s3cret-t0ken"

// The resources of the service in Steps.
var (
	Config = files.NewFile("/etc/a.conf", "one\ntwo\nthree\n")
	Token  = files.File{Path: "/etc/token", Mode: 0o600, Secret: true, Digest: resource.DigestOf([]byte(Secret)),
		Content: []byte(Secret)}
	Unit = systemd.Unit{Name: "a.service", Active: true, Enabled: true, RestartOn: []resource.ID{Config.ID(),
		Token.ID()}}
	healthy = systemd.UnitActive{Name: "a.service"}
)

// Steps returns two steps for each of three hosts: a prerequisite and a service.
func Steps() []plan.Step {
	var all []plan.Step
	for _, h := range []string{"m1", "m2", "m3"} {
		all = append(all,
			plan.Step{StepID: id(h, "before"), Resources: []resource.Resource{kernel.Sysctl{Name: "a.b", Value: "1"}}},
			plan.Step{StepID: id(h, "service"), Disruption: plan.Disruption{Group: "members"},
				Resources: []resource.Resource{Config, Token, Unit},
				Health:    plan.Health{Ensures: []resource.Probe{healthy}},
				Order:     plan.Order{Requires: []plan.Prerequisite{plan.After(id(h, "before"))}}},
		)
	}
	return all
}

// Groups holds the disruption group of Steps.
var Groups = []plan.Group{{Name: "members", Members: []string{"m1", "m2", "m3"}, AtOnce: 1}}

// Present returns the observation of an existing resource, from pairs of names and values.
func Present(values ...string) resource.Observed {
	o := resource.Observed{State: resource.Present, Values: map[string]string{}}
	for i := 0; i < len(values); i += 2 {
		o.Values[values[i]] = values[i+1]
	}
	return o
}

// RunningUnit returns the observation of a systemd unit in the desired state. Agents report such units, because a
// changed file may require a restart.
func RunningUnit() resource.Observed { return Present("active", "active", "enabled", "enabled") }

// UpToDate returns the observation of a host that needs no change.
func UpToDate() resource.Observation {
	return resource.Observation{Resources: map[string]resource.Observed{"unit a.service": RunningUnit()}}
}

// bare returns the observation of a fresh host.
func bare() resource.Observation {
	absent := resource.Observed{State: resource.Absent}
	return resource.Observation{
		Resources: map[string]resource.Observed{"sysctl a.b": Present("value", "0"), "file /etc/a.conf": absent,
			"file /etc/token": absent, "unit a.service": absent},
		Unhealthy: condition.Set{"unit-active a.service": {Message: "systemd knows no unit a.service"}},
	}
}

// EditedConfig returns the observation of a file that was edited by hand.
func EditedConfig() resource.Observed {
	o := Present("type", "file", "mode", "0600", "owner", "root:root", "digest",
		resource.DigestOf([]byte("one\n2\nthree\n")))
	o.Text = "one\n2\nthree\n"
	return o
}

// Scenario is a state of the hosts of Steps.
type Scenario struct {
	Observed map[string]resource.Observation
	Missing  map[string]string
	Problems []plan.Finding
	Replaces resource.ID // a resource that the first step replaces (Step.Replaces)
}

// Plan returns the plan of the scenario.
func (w Scenario) Plan(t *testing.T) *plan.Plan {
	t.Helper()
	all := Steps()
	if w.Replaces != (resource.ID{}) {
		all[0].Replaces = []resource.ID{w.Replaces}
	}
	p, err := plan.Make(plan.Input{Steps: all, Groups: Groups, Hosts: []string{"m1", "m2", "m3"},
		Found: Compare(all, w.Observed), Missing: w.Missing, Problems: w.Problems})
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// Compare compares each host's steps with its observation.
func Compare(steps []plan.Step, observed map[string]resource.Observation) map[string]plan.Difference {
	var all plan.Comparison
	found := map[string]plan.Difference{}
	for host, o := range observed {
		found[host] = all.Compare(slices.DeleteFunc(slices.Clone(steps),
			func(s plan.Step) bool { return s.Host != host }), o)
	}
	return found
}

// With adds the state of one resource to an observation.
func With(o resource.Observation, name string, seen resource.Observed) resource.Observation {
	o.Resources[name] = seen
	return o
}

// Refusal is a blocking finding that --allow can override.
var Refusal = plan.Finding{Message: "9 of 12 hosts leave", Remedy: "Put them back in", Severity: plan.Error,
	Loss: "all that is on them is lost"}

// Scenarios returns the test scenarios by name.
func Scenarios() map[string]Scenario {
	drifted := With(UpToDate(), "file /etc/a.conf", EditedConfig())
	drifted.Removals = []resource.ID{{Kind: "file", Name: "/etc/old"}, {Kind: "unit", Name: "old.service"}}
	unobservable := With(UpToDate(), "file /etc/a.conf", resource.Observed{State: resource.Unknown,
		Reason: "input/output error"})
	blocked := With(UpToDate(), "sysctl a.b", resource.Observed{State: resource.Present,
		Blocked: "it is 0 and cannot be set to 1: mounted read-only"})
	noted := With(UpToDate(), "sysctl a.b", resource.Observed{State: resource.Absent,
		Note: "this kernel has no a.b; it is only faster"})
	unhealthy := UpToDate()
	unhealthy.Unhealthy = condition.Set{"unit-active a.service": {Reason: condition.Crashed,
		Message: "a.service is activating: cannot bind"}}

	pending := RunningUnit()
	pending.Pending = []resource.ID{Config.ID()}
	otherToken := Present("type", "file", "mode", "0644", "owner", "root:root", "digest",
		resource.DigestOf([]byte("old "+Secret)))
	return map[string]Scenario{
		"install": {Observed: map[string]resource.Observation{"m1": bare(), "m2": bare(), "m3": bare()}},
		"drift":   {Observed: map[string]resource.Observation{"m1": UpToDate(), "m2": drifted, "m3": UpToDate()}},
		"nothing": {Observed: map[string]resource.Observation{"m1": UpToDate(), "m2": UpToDate(),
			"m3": UpToDate()}},
		"trouble": {Observed: map[string]resource.Observation{"m1": unobservable, "m2": blocked},
			Missing: map[string]string{"m3": "m3: connecting: no route to host"},
			Problems: []plan.Finding{
				{Host: "m1", Message: "its clock is off", Remedy: "Set it", Severity: plan.Error},
				{Host: "m2", Message: "its clock is off", Remedy: "Set it", Severity: plan.Error},
				{Message: "m9 is left as it is", Remedy: "Reset it"}, {Host: "m1", Message: "it is a container"},
			}},
		"refused": {Observed: map[string]resource.Observation{"m1": UpToDate(), "m2": drifted, "m3": UpToDate()},
			Problems: []plan.Finding{Refusal}},
		"overridden": {Observed: map[string]resource.Observation{"m1": UpToDate(), "m2": drifted, "m3": UpToDate()},
			Problems: []plan.Finding{Refusal.Override()}},
		"unwell": {Observed: map[string]resource.Observation{"m1": unhealthy, "m2": noted,
			"m3": With(UpToDate(), "unit a.service", pending)}},
		"secret": {Observed: map[string]resource.Observation{"m1": With(UpToDate(), "file /etc/token", otherToken),
			"m2": UpToDate(), "m3": UpToDate()}},
	}
}

// WithFailingProbe plans a step with one unit, whose probe fails for the given reason. If the reason is empty, the
// probe passes. The argument unit is the observed state of the unit.
func WithFailingProbe(t *testing.T, unit resource.Observed, why condition.Reason) *plan.Plan {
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
		Found: Compare(steps, map[string]resource.Observation{"m1": o})})
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func id(host, name string) plan.StepID { return plan.StepID{Host: host, Name: name} }

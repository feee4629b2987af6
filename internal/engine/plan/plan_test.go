package plan_test

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/plan/plantest"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

func id(host, name string) plan.StepID { return plan.StepID{Host: host, Name: name} }

func TestCounts(t *testing.T) {
	want := map[string]plan.Counts{
		"install":    {Create: 9, Update: 3, Hosts: 3},
		"drift":      {Update: 2, Remove: 2, Disturb: 1, Hosts: 1},
		"refused":    {Update: 2, Remove: 2, Disturb: 1, Hosts: 1},
		"overridden": {Update: 2, Remove: 2, Disturb: 1, Hosts: 1},
		"nothing":    {},
		"trouble":    {Unknown: 1, Blocked: 1},
		"unwell":     {Update: 1, Disturb: 1, Unhealthy: 1, Hosts: 2},
		"secret":     {Update: 2, Disturb: 1, Hosts: 1},
	}

	scenarios := plantest.Scenarios()
	if len(scenarios) != len(want) {
		t.Errorf("plantest has %d scenarios; want %d", len(scenarios), len(want))
	}

	for name, w := range scenarios {
		p := w.Plan(t)
		if got := p.Counts(); got != want[name] {
			t.Errorf("%s: Counts = %+v, want %+v", name, got, want[name])
		}
		if p.Empty() != (name == "nothing") {
			t.Errorf("%s is empty: %t", name, p.Empty())
		}
	}
}

func TestAHostThatOnlySendsRequestsIsNotAffected(t *testing.T) {
	objects := plan.Step{StepID: id("cp1", "coredns"), Resources: []resource.Resource{kubeapi.Object{}}}
	kubelet := plan.Step{StepID: id("w1", "kubelet")}
	for _, c := range []struct {
		name  string
		steps []plan.Step
		want  int
	}{
		{"objects", []plan.Step{objects}, 0},
		{"objects and a worker", []plan.Step{objects, kubelet}, 1},
		{"a worker and its Node", []plan.Step{kubelet, plan.NodeStep("cp1", plan.DrainKey, "w1")}, 1},
	} {
		var p plan.Plan
		for _, s := range c.steps {
			p.Steps = append(p.Steps, plan.StepChange{Step: s, Changes: []plan.ResourceChange{{Action: plan.Update}}})
		}
		if got := p.AffectedHosts(); got != c.want {
			t.Errorf("%s: AffectedHosts() = %d; want %d", c.name, got, c.want)
		}
	}
}

// changesTo returns the planned changes of a resource as text.
func changesTo(p *plan.Plan, step plan.StepID, r resource.ID) (what []string) {
	for _, s := range p.Steps {
		for _, c := range s.Changes {
			if s.StepID == step && c.Resource == r {
				for _, change := range c.Changes {
					what = append(what, change.String())
				}
			}
		}
	}
	return what
}

func TestTriggers(t *testing.T) {
	pending := plantest.RunningUnit()
	pending.Pending = []resource.ID{plantest.Token.ID()}
	both := plantest.With(plantest.With(plantest.UpToDate(), "file /etc/a.conf", plantest.EditedConfig()),
		"unit a.service", pending)
	for _, c := range []struct {
		name     string
		observed resource.Observation
		want     string
	}{
		{"nothing changes", plantest.UpToDate(), ""},
		{"a file changes", plantest.With(plantest.UpToDate(), "file /etc/a.conf", plantest.EditedConfig()),
			"restart (because /etc/a.conf changes)"},
		{"a file changed before", plantest.With(plantest.UpToDate(), "unit a.service", pending),
			"restart (because /etc/token changed and the unit has not been restarted since)"},
		{"both", both,
			"restart (because /etc/a.conf changes, and because /etc/token changed and the unit has not been restarted since)"},
		{"the file is blocked", plantest.With(plantest.UpToDate(), "file /etc/a.conf",
			resource.Observed{Blocked: "it is a directory"}), ""},
		{"the file is unknown",
			plantest.With(plantest.UpToDate(), "file /etc/a.conf", resource.Observed{State: resource.Unknown}),
			""},
	} {
		p := plantest.Scenario{Observed: map[string]resource.Observation{"m1": c.observed}}.Plan(t)
		if got := strings.Join(changesTo(p, id("m1", "service"), plantest.Unit.ID()), "; "); got != c.want {
			t.Errorf("%s: the unit's changes = %q, want %q", c.name, got, c.want)
		}
	}
}

// quiet is a systemd unit that needs no restart when its files change.
type quiet struct{ systemd.Unit }

func (quiet) Trigger(resource.Observed, []resource.ID) resource.Change { return resource.Change{} }

func TestTriggerThatMeansNothing(t *testing.T) {
	s := plantest.Steps()[:2]
	s[1].Resources = []resource.Resource{plantest.Config, quiet{plantest.Unit}}
	p, err := plan.Make(plan.Input{Steps: s, Groups: plantest.Groups, Hosts: []string{"m1"},
		Found: plantest.Compare(s,
			map[string]resource.Observation{"m1": plantest.With(plantest.UpToDate(), "file /etc/a.conf",
				plantest.EditedConfig())})})
	if err != nil {
		t.Fatal(err)
	}
	if got := changesTo(p, id("m1", "service"), plantest.Unit.ID()); got != nil {
		t.Errorf("an ignored trigger is planned as %q", got)
	}
}

func TestCleanUpComesLast(t *testing.T) {
	p := plantest.Scenarios()["drift"].Plan(t)
	last := p.Graph[len(p.Graph)-1]
	if last.StepID != id("m2", plan.CleanUp) || len(last.Requires) != 2 {
		t.Errorf("the last step is %s and requires %v; want the cleanup", last.StepID, last.Requires)
	}

	w := plantest.Scenarios()["drift"]
	w.Replaces = resource.ID{Kind: "unit", Name: "old.service"}
	p = w.Plan(t)
	if last := p.Graph[len(p.Graph)-1]; len(last.Requires) != 3 || last.Requires[2].Of[0].Host != "m1" ||
		last.Requires[2].Name != "the replacement of unit old.service" {
		t.Errorf("the cleanup requires %v; want it to wait for m1", last.Requires)
	}
	if c := p.Steps[len(p.Steps)-1]; c.Changes[0].Resource.Name != "/etc/old" ||
		c.Changes[1].Resource.Name != "old.service" {
		t.Errorf("the removals are not in the agent's order: %v", c.Changes)
	}
}

func TestDigest(t *testing.T) {
	digest := func(change func(w *plantest.Scenario)) string {
		w := plantest.Scenarios()["drift"]
		change(&w)
		return w.Plan(t).Digest()
	}

	same := digest(func(*plantest.Scenario) {})
	for name, change := range map[string]func(w *plantest.Scenario){
		"a problem": func(w *plantest.Scenario) { w.Problems = []plan.Finding{{Message: "its clock is off"}} },
		"health": func(w *plantest.Scenario) {
			o := w.Observed["m1"]
			o.Unhealthy = condition.Set{"unit-active a.service": {Message: "no"}}
			w.Observed["m1"] = o
		},
		"a note": func(w *plantest.Scenario) {
			w.Observed["m1"] = plantest.With(plantest.UpToDate(), "sysctl a.b",
				resource.Observed{State: resource.Absent, Note: "no"})
		},
	} {
		if got := digest(change); got != same {
			t.Errorf("%s changes the digest of a plan", name)
		}
	}

	for name, change := range map[string]func(w *plantest.Scenario){
		"another edit": func(w *plantest.Scenario) {
			o := plantest.EditedConfig()
			o.Text = "1\n2\nthree\n"
			w.Observed["m2"] = plantest.With(w.Observed["m2"], "file /etc/a.conf", o)
		},
		"another host": func(w *plantest.Scenario) {
			w.Observed["m1"] = plantest.With(plantest.UpToDate(), "file /etc/a.conf", plantest.EditedConfig())
		},
		"less to remove": func(w *plantest.Scenario) {
			o := w.Observed["m2"]
			o.Removals = o.Removals[:1]
			w.Observed["m2"] = o
		},
	} {
		if got := digest(change); got == same {
			t.Errorf("%s does not change the digest of a plan", name)
		}
	}
}

func TestSave(t *testing.T) {
	for name, w := range plantest.Scenarios() {
		s, err := w.Plan(t).Save(plan.Saved{File: "/c.yaml", Content: []byte("x"), Made: time.Unix(0, 0).UTC()})
		if (err != nil) != (name == "trouble" || name == "refused") {
			t.Errorf("saving %s: %v", name, err)
		}
		if err != nil {
			continue
		}

		b, err := json.Marshal(s)
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(string(b), plantest.Secret) {
			t.Errorf("the saved plan of %s contains a secret: %s", name, b)
		}

		got, ok, err := plan.ParseSaved(b)
		if err != nil || !ok || got.Digest != w.Plan(t).Digest() || string(got.Content) != "x" ||
			got.Counts != w.Plan(t).Counts() {
			t.Errorf("ParseSaved of %s = %+v, %t, %v", name, got, ok, err)
		}
	}

	for content, want := range map[string]string{
		"kind: Cluster\n": "", `{"kind": "Cluster"}`: "", `{"kind": "SavedPlan", "version": 2}`: "version 2",
	} {
		_, ok, err := plan.ParseSaved([]byte(content))
		if ok != (want != "") || (ok && (err == nil || !strings.Contains(err.Error(), want))) {
			t.Errorf("ParseSaved(%s) = %t, %v", content, ok, err)
		}
	}
}

// Only blocking findings that state what would be lost can be overridden with --force. They then stop blocking and
// report that they were overridden.
func TestOverride(t *testing.T) {
	hard := plan.Finding{Host: "m1", Message: "it belongs to another cluster", Remedy: "Leave it", Severity: plan.Error}
	careful := plan.Finding{Host: "m1", Message: "left the cluster file", Severity: plan.Risky}
	for _, p := range []plan.Finding{hard, careful, {Message: "a note", Remedy: "Read it"}} {
		if got := p.Override(); got != p || got.Overridden() {
			t.Errorf("%+v becomes %+v", p, got)
		}
	}

	want := plan.Finding{Message: plantest.Refusal.Message, Severity: plan.Risky, Loss: plantest.Refusal.Loss}
	if got := plantest.Refusal.Override(); got != want || !got.Overridden() || plantest.Refusal.Overridden() ||
		got.Override() != got {
		t.Errorf("%+v becomes %+v", plantest.Refusal, got)
	}

	of := func(problems ...plan.Finding) *plan.Plan {
		return plantest.Scenario{Observed: map[string]resource.Observation{"m1": plantest.UpToDate(),
			"m2": plantest.UpToDate(),
			"m3": plantest.UpToDate()}, Problems: problems}.Plan(t)
	}
	if p := of(careful, plantest.Refusal); !p.Blocked() || len(p.Overridden()) > 0 || p.BlockedHosts()[""] == "" {
		t.Errorf("a plan with a refusal has the problems %+v; want the cluster blocked, and nothing overridden",
			p.Problems)
	}

	if p := of(careful, want); p.Blocked() || len(p.Overridden()) != 1 || p.Overridden()[0] != want ||
		len(p.BlockedHosts()) > 0 {
		t.Errorf("a plan with an overridden refusal has the problems %+v; want nothing blocked, and only %+v "+
			"overridden", p.Problems, want)
	}
	if p := of(hard, want); !p.Blocked() {
		t.Error("a finding that cannot be overridden no longer blocks")
	}
}

func TestCheckSeesMistakes(t *testing.T) {
	a := id("m1", "a")
	b := id("m1", "b")
	for want, steps := range map[string][]plan.Step{
		"duplicate step m1 a":         {{StepID: a}, {StepID: a}},
		`refers to unknown group "x"`: {{StepID: a, Disruption: plan.Disruption{Group: "x"}}},
		"waits for unknown step m1 b": {{StepID: a, Order: plan.Order{Requires: []plan.Prerequisite{plan.After(b)}}}},
		"m1 has a duplicate resource unit a.service": {{StepID: a, Resources: []resource.Resource{plantest.Unit}},
			{StepID: b, Resources: []resource.Resource{plantest.Unit}}},
		"dependency cycle: m1 a waits for m1 b waits for m1 a": {{StepID: a,
			Order: plan.Order{Requires: []plan.Prerequisite{plan.After(b)}}},
			{StepID: b, Order: plan.Order{Requires: []plan.Prerequisite{plan.After(a)}}}},
	} {
		if _, err := plan.Make(plan.Input{Steps: steps}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}

	if err := plan.Check(nil, []plan.Group{{Name: "g"}}); err == nil {
		t.Error("Check accepted a group with AtOnce 0")
	}
	if err := plan.Check(plantest.Steps(), plantest.Groups); err != nil {
		t.Error(err)
	}
}

// If a step needs only one of two prerequisites, the second prerequisite may depend on that step without forming a
// cycle.
func TestCheckKnowsHowManyAreNeeded(t *testing.T) {
	a := id("m1", "a")
	b := id("m2", "a")
	c := id("m2", "c")
	steps := func(atLeast int) []plan.Step {
		return []plan.Step{
			{StepID: a},
			{StepID: b, Order: plan.Order{Requires: []plan.Prerequisite{plan.After(c)}}},
			{StepID: c, Order: plan.Order{Requires: []plan.Prerequisite{{Of: []plan.StepID{a, b}, AtLeast: atLeast}}}},
		}
	}
	if err := plan.Check(steps(1), nil); err != nil {
		t.Error(err)
	}
	if err := plan.Check(steps(2), nil); err == nil ||
		!strings.Contains(err.Error(), "m2 a waits for m2 c waits for m2 a") {
		t.Errorf("got %v, want a cycle when both steps are needed", err)
	}
}

func TestNeeded(t *testing.T) {
	three := []plan.StepID{id("m1", "a"), id("m2", "a"), id("m3", "a")}
	for _, c := range []struct{ atLeast, want int }{{0, 3}, {1, 1}, {3, 3}, {5, 3}} {
		if got := (plan.Prerequisite{Of: three, AtLeast: c.atLeast}).Needed(); got != c.want {
			t.Errorf("AtLeast %d of three: Needed = %d", c.atLeast, got)
		}
	}
}

func TestDropInOfAUnitThatIsDownGoesFirst(t *testing.T) {
	steps := []plan.Step{{StepID: id("m1", "kubelet"),
		Resources: []resource.Resource{systemd.Unit{Name: "kubelet.service", Active: true}}}}
	for state, first := range map[string]bool{"activating": true, "active": false} {
		p, err := plan.Make(plan.Input{Steps: steps, Hosts: []string{"m1"},
			Found: plantest.Compare(steps, map[string]resource.Observation{"m1": {
				Resources: map[string]resource.Observed{"unit kubelet.service": plantest.Present("active", state)},
				Removals:  []resource.ID{{Kind: "file", Name: "/etc/default/kubelet"}}}})})
		if err != nil {
			t.Fatal(err)
		}
		if g := p.Graph; len(g) != 2 || len(g[0].Requires) > 0 != first || len(g[1].Requires) > 0 == first {
			t.Errorf("with a unit that is %s, the steps are %+v", state, g)
		}
	}
}

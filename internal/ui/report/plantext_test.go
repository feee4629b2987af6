package report

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/plan/plantest"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
	"github.com/kubewright/kubewright/internal/resource/kube/drain"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

func id(host, name string) plan.StepID { return plan.StepID{Host: host, Name: name} }

func planText(t *testing.T, p *plan.Plan, o planOptions) string {
	t.Helper()
	var b strings.Builder
	if err := writePlan(&b, p, o); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

func TestPlanText(t *testing.T) {
	for name, w := range plantest.Scenarios() {
		t.Run(name, func(t *testing.T) {
			p := w.Plan(t)
			got := "== short ==\n" + planText(t, p, planOptions{Lines: 2}) + "== full ==\n" +
				planText(t, p, planOptions{Notes: true})
			compareGolden(t, "plan-"+name+".golden", got)
			colored := planText(t, p, planOptions{Lines: 2, Color: true})
			for _, code := range []string{"\x1b[31m", "\x1b[32m", "\x1b[33m", "\x1b[1m", "\x1b[0m"} {
				colored = strings.ReplaceAll(colored, code, "")
			}
			if want := planText(t, p, planOptions{Lines: 2}); colored != want {
				t.Errorf("the colored output has different text:\n%s", strings.Join(resource.UnmaskedDiff(want, colored),
					"\n"))
			}
		})
	}
}

// Warnings describe the actual effect of a change, which is not always a restart.
func TestWarningsDescribeADrain(t *testing.T) {
	s := plan.Step{StepID: id("m1", "drain m3"), Resources: []resource.Resource{drain.Drain{Node: "m3"}}}
	drain := plantest.Present().WithDetails(drain.Details{
		Pods:    []drain.PodToEvict{{Name: "default/a", EmptyDir: true}, {Name: "default/b", Unmanaged: true}},
		Budgets: map[string]string{"default/web": "needs 2 healthy Pods and has 2"},
	})

	observed := resource.Observation{Resources: map[string]resource.Observed{"drain m3": drain}}
	p, err := plan.Make(plan.Input{Steps: []plan.Step{s}, Hosts: []string{"m1"}, Found: plantest.Compare([]plan.Step{s},
		map[string]resource.Observation{"m1": observed})})
	if err != nil {
		t.Fatal(err)
	}
	wantInJSON := plan.Finding{Host: "m3", Message: "the drain moves default/a to other nodes"}
	if got := p.Warnings()[0]; got != wantInJSON {
		t.Errorf("Warnings()[0] = %+v; want %+v", got, wantInJSON)
	}

	want := `
Warnings
  m3: the drain moves default/a to other nodes
  m3: Pod default/b is lost: it has no controller
  m3: the drain deletes the emptyDir data of default/a
  m3: the drain waits up to 10m0s for PodDisruptionBudget default/web, which needs 2 healthy Pods and has 2

cluster
  drain m3
    ~ drain m3
        cordoned: no → yes
`
	if got := planText(t, p, planOptions{}); !strings.Contains(got, want) {
		t.Errorf("the plan is\n%s\nwant it to contain\n%s", got, want)
	}
}

// Warnings use the terms that users know, and are red only for losses, not for Kubewright's own cleanup.
func TestWarningsInColor(t *testing.T) {
	change := func(kind, name string, action plan.Verb, c resource.Change) plan.ResourceChange {
		return plan.ResourceChange{Resource: resource.ID{Kind: kind, Name: name}, Action: action,
			Changes: []resource.Change{c}}
	}

	gone := resource.Change{What: "present", Old: "present", New: "as it was before"}
	var steps []plan.StepChange
	for _, host := range []string{"c1", "c2"} {
		steps = append(steps, plan.StepChange{Step: plan.Step{StepID: id(host, "control plane"),
			Disruption: plan.Disruption{Group: "control planes"}}, Changes: []plan.ResourceChange{
			change("file", "/etc/old", plan.Remove, gone),
			change("unit", "old.service", plan.Remove, gone),
			change("file", "/etc/kubernetes/manifests/kube-apiserver.yaml", plan.Update,
				resource.Change{What: "content", Disturbs: true}),
			change("pod-restart", "kube-scheduler", plan.Update, resource.Change{What: "restart",
				Why: "it reads scheduler.conf only when it starts", Disturbs: true}),
			change("unit", "kubelet.service", plan.Update, resource.Change{What: "restart", Disturbs: true}),
		}})
	}

	evict := drain.Drain{Node: "w1"}
	steps = append(steps,
		plan.StepChange{Step: plan.Step{StepID: id("w1", "no longer wanted")}, Changes: []plan.ResourceChange{
			change("unit-stopped", "haproxy.service", plan.Update, resource.Change{What: "state", Old: "active",
				New: "inactive", Action: resource.Stop, Disturbs: true}),
			change("static-pods-gone", "kube-apiserver,kube-scheduler", plan.Update,
				resource.Change{What: "kube-apiserver", Old: "active", New: "inactive", Action: resource.Delete,
					Disturbs: true}),
		}},
		plan.StepChange{Step: plan.Step{StepID: id("c1", "drain w1"), Resources: []resource.Resource{evict}},
			Changes: []plan.ResourceChange{
				change("drain", "w1", plan.Update, resource.Change{What: "data in emptyDir volumes", Old: "of a/b",
					New: "lost", Disturbs: true}),
			}},
		plan.StepChange{Step: plan.Step{StepID: id("w1", "reset")},
			Changes: []plan.ResourceChange{change("host", "w1", plan.Remove, resource.Change{Disturbs: true})}},
		plan.StepChange{Step: plan.Step{StepID: id("c1", "node w1 leaves"),
			Resources: []resource.Resource{drain.NodeAbsent{Name: "w1"}}}, Changes: []plan.ResourceChange{
			change("node-absent", "w1", plan.Update, resource.Change{What: "registered", Old: "yes", New: "no",
				Disturbs: true}),
		}},
	)

	for _, name := range []string{"DaemonSet kube-system/kube-proxy", "Deployment kube-system/coredns"} {
		kind, in, _ := strings.Cut(name, " ")
		namespace, called, _ := strings.Cut(in, "/")
		o, err := kubeapi.NewObject(kubeapi.API{}, map[string]any{"apiVersion": "apps/v1", "kind": kind,
			"metadata": map[string]any{"namespace": namespace, "name": called}})
		if err != nil {
			t.Fatal(err)
		}
		steps = append(steps, plan.StepChange{Step: plan.Step{StepID: id("c1", called),
			Resources: []resource.Resource{o}}, Changes: []plan.ResourceChange{{
			Resource: o.ID(), Action: plan.Update, Changes: []resource.Change{{What: "spec.template.spec.priority",
				Disturbs: true}, {What: "spec.template.spec.image", Disturbs: true}},
		}}})
	}

	p := &plan.Plan{Hosts: []string{"c1", "c2", "w1"}, Steps: steps,
		Groups: []plan.Group{{Name: "control planes", Members: []string{"c1", "c2"}, AtOnce: 1}}}
	const red, yellow, plain = "\x1b[31m", "\x1b[33m", "\x1b[0m"
	want := "Warnings" + plain + `
` + red + `  drain w1: data in emptyDir volumes: of a/b → lost` + plain + `
` + red + `  w1: all cluster data on the host is deleted` + plain + `
` + yellow + `  c1, c2: unit old.service is removed` + plain + `
` + yellow + `  c1, c2: static Pod kube-apiserver restarts, on 1 of the control planes at a time` + plain + `
` + yellow +
		`  c1, c2: static Pod kube-scheduler restarts (it reads scheduler.conf only when it starts), ` +
		`on 1 of the control planes at a time` + plain + `
` + yellow + `  c1, c2: unit kubelet.service restarts, on 1 of the control planes at a time` + plain + `
` + yellow + `  w1: unit haproxy.service stops` + plain + `
` + yellow + `  w1: static Pod kube-apiserver stops` + plain + `
` + yellow + `  Node w1 is deleted` + plain + `
` + yellow + `  Pods of DaemonSet kube-system/kube-proxy are replaced, node by node` + plain + `
` + yellow + `  Pods of Deployment kube-system/coredns are replaced by a rolling update` + plain + `
  c1, c2: file /etc/old is removed
`
	if got := planText(t, p, planOptions{Color: true}); !strings.Contains(got, want) {
		t.Errorf("got\n%q\nwant\n%q", got, want)
	}
}

// If a plan does not fit on the screen, users see only its end, so the warnings are repeated above the totals.
func TestWarningsAtTheEnd(t *testing.T) {
	p := plantest.Scenarios()["drift"].Plan(t)
	for _, c := range []struct {
		name          string
		columns, rows int
		want          int
	}{
		{"no screen", 0, 0, 1}, {"it fits", 200, 25, 1}, {"too few rows", 200, 24, 2},
		{"narrow, so that lines wrap", 80, 25, 2},
	} {
		got := planText(t, p, planOptions{Columns: c.columns, Rows: c.rows})
		n := strings.Count(got, "\nWarnings\n")
		if n != c.want || (n == 2 && !strings.Contains(got, "\n  m2: file /etc/old is removed\n\nPlan: ")) {
			t.Errorf("%s: the warnings appear %d times, want %d:\n%s", c.name, n, c.want, got)
		}
	}

	for i := range 20 {
		p.Problems = append(p.Problems, plan.Finding{Message: fmt.Sprintf("loss %d", i), Severity: plan.Risky})
	}

	got := planText(t, p, planOptions{Notes: true, Columns: 80, Rows: 24})
	if strings.Count(got, "loss 19\n") != 1 ||
		!strings.Contains(got, "loss 11\n  11 more; see the full list above\n\nPlan: ") {
		t.Errorf("with Notes set, got\n%s", got)
	}
}

func TestMessagesAreWrappedAtSpaces(t *testing.T) {
	p, err := plan.Make(plan.Input{Hosts: []string{"m1", "m2"},
		Missing: map[string]string{"m2": "the connection was refused by the host"},
		Problems: []plan.Finding{
			{Message: "the clock is far behind", Remedy: `Run "chronyc makestep" there`, Severity: plan.Error},
			{Message: "the load balancer does not respond at all", Severity: plan.Risky},
		}})
	if err != nil {
		t.Fatal(err)
	}

	want := `Problem: m2: the connection was refused
  by the host
Problem: the clock is far behind. Run
  "chronyc makestep" there

Warnings
  the load balancer does not respond at
    all
`
	if got := planText(t, p, planOptions{Columns: 40, Wrap: true}); !strings.HasPrefix(got, want) {
		t.Errorf("got\n%s\nwant it to start with\n%s", got, want)
	}
	if got := planText(t, p, planOptions{Columns: 40}); !strings.Contains(got, "does not respond at all\n") {
		t.Errorf("a log must keep whole lines, but has\n%s", got)
	}
}

// A problem that no step can fix is reported even if there is nothing to do.
func TestEmptyPlanShowsWarnings(t *testing.T) {
	problem := plan.Finding{Message: "the load balancer does not respond", Remedy: "Start it", Severity: plan.Risky}
	p, err := plan.Make(plan.Input{Hosts: []string{"m1"}, Problems: []plan.Finding{problem}})
	if err != nil {
		t.Fatal(err)
	}
	const want = "\nWarnings\n  the load balancer does not respond. Start it\n1 host: nothing to do.\n"
	if got := planText(t, p, planOptions{}); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestSecretsAreNowhere(t *testing.T) {
	for name, w := range plantest.Scenarios() {
		p := w.Plan(t)
		asJSON, err := json.Marshal(p)
		if err != nil {
			t.Fatal(err)
		}
		for form, s := range map[string]string{"text": planText(t, p, planOptions{Notes: true}),
			"JSON": string(asJSON)} {
			if strings.Contains(s, plantest.Secret) ||
				strings.Contains(s, resource.DigestOf([]byte(plantest.Secret))[:20]) {
				t.Errorf("%s as %s shows a secret:\n%s", name, form, s)
			}
		}
	}
}

func TestWarningOfResource(t *testing.T) {
	seen := plantest.With(plantest.UpToDate(), "sysctl a.b", resource.Observed{State: resource.Absent,
		Warning: "mind it", Remedy: "Do"})
	p := plantest.Scenario{Observed: map[string]resource.Observation{"m2": seen}}.Plan(t)
	if got := planText(t, p, planOptions{}); !strings.Contains(got, "m2: mind it") {
		t.Errorf("the plan lacks the warning:\n%s", got)
	}
}

func TestPlanShowsEscalations(t *testing.T) {
	const restart = "if it is still unhealthy after 30s: restart kubelet.service"
	for name, c := range map[string]struct {
		unit       resource.Observed
		why        condition.Reason
		text, json string
	}{
		"it hangs": {plantest.RunningUnit(), condition.Suspended, restart,
			`"action":"restart kubelet.service","afterSeconds":30,"disturbs":true`},
		"it hangs, and has another change": {plantest.Present("active", "active", "enabled", "disabled"),
			condition.Suspended, restart, `"disturbs":true`},
		"it crashes": {plantest.RunningUnit(), condition.Crashed, "Correct the error",
			`"advice":"Correct the error`},
		"a change starts it": {plantest.Present("active", "activating", "enabled", "enabled"), condition.Suspended, "",
			""},
	} {
		p := plantest.WithFailingProbe(t, c.unit, c.why)
		encoded, err := json.Marshal(p)
		if got := planText(t, p, planOptions{}); err != nil || !strings.Contains(got, c.text) ||
			!strings.Contains(string(encoded), c.json) || (c.text == "") != (len(p.Steps[0].Escalations) == 0) {
			t.Errorf("%s: the plan is\n%s\n%s (%v)\nwant the text %q and the JSON %q, with escalations only if there "+
				"is text", name, got, encoded, err, c.text, c.json)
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
		"running":               {plantest.RunningUnit(), true},
		"running, but disabled": {plantest.Present("active", "active", "enabled", "disabled"), true},
	} {
		o := resource.Observation{Resources: map[string]resource.Observed{unit.ID().String(): c.unit},
			Unhealthy: condition.Set{probe.ID().String(): {Message: "connection refused"}}}
		p, err := plan.Make(plan.Input{Steps: steps, Hosts: []string{"m1"},
			Found: plantest.Compare(steps, map[string]resource.Observation{"m1": o})})
		if err != nil {
			t.Fatal(err)
		}
		got := planText(t, p, planOptions{})
		if strings.Contains(got, "restart kubelet.service") != c.restarts ||
			!strings.Contains(got, "connection refused") {
			t.Errorf("%s: want a wait for the probe, and a restart: %t; got:\n%s", name, c.restarts, got)
		}
	}
}

func TestRemovalsRollUnlessTheyAreBookkeeping(t *testing.T) {
	planOf := func(rollout string, orphan resource.ID) *plan.Plan {
		in := plan.Input{Hosts: []string{"w1", "w2"}, Groups: []plan.Group{{Name: "workers", AtOnce: 1}}}
		observed := map[string]resource.Observation{}
		for _, h := range in.Hosts {
			in.Steps = append(in.Steps, plan.Step{StepID: id(h, "a"), Disruption: plan.Disruption{Rollout: rollout}})
			observed[h] = resource.Observation{Removals: []resource.ID{orphan}}
		}
		in.Found = plantest.Compare(in.Steps, observed)
		p, err := plan.Make(in)
		if err != nil {
			t.Fatal(err)
		}
		return p
	}

	const says = "2 to remove, rolling\n  Rolling changes reach one host first, then 1 of the workers at a time.\n"
	for orphan, rolls := range map[resource.ID]bool{
		files.File{Path: "/etc/ssh/sshd_config.d/a.conf"}.ID(): true,
		files.File{Path: resource.Dir + "/record"}.ID():        false,
		files.OwnProgram{Path: "/usr/local/bin/a"}.ID():        false,
	} {
		p := planOf("workers", orphan)
		parallel := planOf("", orphan)
		if got := planText(t, p, planOptions{}); strings.Contains(got, says) != rolls {
			t.Errorf("%s rolls: want %t, got\n%s", orphan, rolls, got)
		}
		if p.Digest() != parallel.Digest() || p.Counts() != parallel.Counts() {
			t.Errorf("%s: rolling changes the digest or the counts", orphan)
		}
	}
}

func TestManyObjectsAreSummarized(t *testing.T) {
	r := plan.ResourceChange{Resource: resource.ID{Kind: "manifest", Name: "web"}, Action: plan.Update}
	for i := range 200 {
		r.Changes = append(r.Changes,
			resource.Change{What: fmt.Sprint("ConfigMap c", i), Old: "absent", New: "present", Action: resource.Create})
	}

	r.Changes = append(r.Changes, resource.Change{What: "Service old", Old: "present", New: "absent",
		Action: resource.Delete})
	step := plan.Step{StepID: plan.StepID{Host: "m1", Name: "manifest web"}, Application: "web"}
	p := &plan.Plan{Hosts: []string{"m1"}, Steps: []plan.StepChange{{Step: step, Changes: []plan.ResourceChange{r}}}}
	for lines, objects := range map[int]int{12: maxApplicationChanges, 0: 200} {
		var out strings.Builder
		if err := writePlan(&out, p, planOptions{Lines: lines}); err != nil {
			t.Fatal(err)
		}
		text := out.String()
		if strings.Count(text, "ConfigMap c") != objects || strings.Contains(text, "190 more changes") != (lines > 0) {
			t.Errorf("want %d objects in:\n%s", objects, text)
		}

		for _, want := range []string{"Service old: present → absent", "manifest web: deletes Service old",
			"200 to create, 0 to change, 1 to remove"} {
			if !strings.Contains(text, want) {
				t.Errorf("want %q in:\n%s", want, text)
			}
		}
	}
}

func TestEmptyPlanWithStandingNotesIsOneLine(t *testing.T) {
	note := plan.Finding{Message: "cgroup v1 is deprecated", Remedy: "Use v2", Standing: plan.StandingNew}
	p, err := plan.Make(plan.Input{Hosts: []string{"m1"}, Problems: []plan.Finding{note}})
	if err != nil {
		t.Fatal(err)
	}
	const want = "1 host: nothing to do, everything matches the cluster file.\n"
	if got := planText(t, p, planOptions{}); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	if got := planText(t, p, planOptions{Notes: true}); !strings.Contains(got, note.Message) {
		t.Errorf("--full omits the note:\n%s", got)
	}
	if got := p.Warnings(); len(got) > 0 {
		t.Errorf("the warnings for JSON are %v; want none", got)
	}
}

package plan_test

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/drain"
	"github.com/kubewright/kubewright/internal/resource/files"
	"github.com/kubewright/kubewright/internal/resource/kernel"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/systemd"
)

var update = flag.Bool("update", false, "rewrite the golden files")

const secret = "s3cret-t0ken"

var (
	config = files.NewFile("/etc/a.conf", "one\ntwo\nthree\n")
	token  = files.File{Path: "/etc/token", Mode: 0o600, Secret: true, Digest: resource.DigestOf([]byte(secret)),
		Content: []byte(secret)}
	unit = systemd.Unit{Name: "a.service", Active: true, Enabled: true, RestartOn: []resource.ID{config.ID(),
		token.ID()}}
	healthy = systemd.UnitActive{Name: "a.service"}
)

func id(host, name string) plan.StepID { return plan.StepID{Host: host, Name: name} }

// steps returns two steps for each of three hosts: a prerequisite and a service.
func steps() []plan.Step {
	var all []plan.Step
	for _, h := range []string{"m1", "m2", "m3"} {
		all = append(all,
			plan.Step{StepID: id(h, "before"), Resources: []resource.Resource{kernel.Sysctl{Name: "a.b", Value: "1"}}},
			plan.Step{StepID: id(h, "service"), Disruption: plan.Disruption{Group: "members"},
				Resources: []resource.Resource{config, token, unit},
				Health:    plan.Health{Ensures: []resource.Probe{healthy}},
				Order:     plan.Order{Requires: []plan.Prerequisite{plan.After(id(h, "before"))}}},
		)
	}
	return all
}

var members = []plan.Group{{Name: "members", Members: []string{"m1", "m2", "m3"}, AtOnce: 1}}

func present(values ...string) resource.Observed {
	o := resource.Observed{State: resource.Present, Values: map[string]string{}}
	for i := 0; i < len(values); i += 2 {
		o.Values[values[i]] = values[i+1]
	}
	return o
}

// runs returns the observation of a systemd unit in the desired state. Agents report such units, because a changed file
// may require a restart.
func runs() resource.Observed { return present("active", "active", "enabled", "enabled") }

func upToDate() resource.Observation {
	return resource.Observation{Resources: map[string]resource.Observed{"unit a.service": runs()}}
}

// bare returns the observation of a fresh host.
func bare() resource.Observation {
	absent := resource.Observed{State: resource.Absent}
	return resource.Observation{
		Resources: map[string]resource.Observed{"sysctl a.b": present("value", "0"), "file /etc/a.conf": absent,
			"file /etc/token": absent, "unit a.service": absent},
		Unhealthy: condition.Set{"unit-active a.service": {Message: "systemd knows no unit a.service"}},
	}
}

// edited returns the observation of a file that was edited by hand.
func edited() resource.Observed {
	o := present("type", "file", "mode", "0600", "owner", "root:root", "digest",
		resource.DigestOf([]byte("one\n2\nthree\n")))
	o.Text = "one\n2\nthree\n"
	return o
}

type world struct {
	observed map[string]resource.Observation
	missing  map[string]string
	problems []plan.Finding
	replaces resource.ID // a resource that the first step replaces (Step.Replaces)
}

func (w world) plan(t *testing.T) *plan.Plan {
	t.Helper()
	steps := steps
	if w.replaces != (resource.ID{}) {
		list := steps()
		list[0].Replaces = []resource.ID{w.replaces}
		steps = func() []plan.Step { return list }
	}
	p, err := plan.Make(plan.Input{Steps: steps(), Groups: members, Hosts: []string{"m1", "m2", "m3"},
		Found: compared(steps(), w.observed), Missing: w.missing, Problems: w.problems})
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// compared compares each host's steps with its observation.
func compared(steps []plan.Step, observed map[string]resource.Observation) map[string]plan.Difference {
	var all plan.Comparison
	found := map[string]plan.Difference{}
	for host, o := range observed {
		found[host] = all.Compare(slices.DeleteFunc(slices.Clone(steps),
			func(s plan.Step) bool { return s.Host != host }), o)
	}
	return found
}

func with(o resource.Observation, name string, seen resource.Observed) resource.Observation {
	o.Resources[name] = seen
	return o
}

// refused is a blocking finding that --force can override.
var refused = plan.Finding{Message: "9 of 12 hosts leave", Remedy: "Put them back in", Blocks: true,
	Loss: "all that is on them is lost"}

// worlds returns the test scenarios. Each has a golden file of the same name.
func worlds() map[string]world {
	drifted := with(upToDate(), "file /etc/a.conf", edited())
	drifted.Removals = []resource.ID{{Kind: "file", Name: "/etc/old"}, {Kind: "unit", Name: "old.service"}}
	odd := with(upToDate(), "file /etc/a.conf", resource.Observed{State: resource.Unknown,
		Reason: "input/output error"})
	blocked := with(upToDate(), "sysctl a.b", resource.Observed{State: resource.Present,
		Blocked: "it is 0 and cannot be set to 1: mounted read-only"})
	noted := with(upToDate(), "sysctl a.b", resource.Observed{State: resource.Absent,
		Note: "this kernel has no a.b; it is only faster"})
	unhealthy := upToDate()
	unhealthy.Unhealthy = condition.Set{"unit-active a.service": {Reason: condition.Crashed,
		Message: "a.service is activating: cannot bind"}}
	pending := runs()
	pending.Pending = []resource.ID{config.ID()}
	otherToken := present("type", "file", "mode", "0644", "owner", "root:root", "digest",
		resource.DigestOf([]byte("old "+secret)))
	return map[string]world{
		"install": {observed: map[string]resource.Observation{"m1": bare(), "m2": bare(), "m3": bare()}},
		"drift":   {observed: map[string]resource.Observation{"m1": upToDate(), "m2": drifted, "m3": upToDate()}},
		"nothing": {observed: map[string]resource.Observation{"m1": upToDate(), "m2": upToDate(),
			"m3": upToDate()}},
		"trouble": {observed: map[string]resource.Observation{"m1": odd, "m2": blocked},
			missing: map[string]string{"m3": "m3: connecting: no route to host"},
			problems: []plan.Finding{
				{Host: "m1", Message: "its clock is off", Remedy: "Set it", Blocks: true},
				{Host: "m2", Message: "its clock is off", Remedy: "Set it", Blocks: true},
				{Message: "m9 is left as it is", Remedy: "Reset it"}, {Host: "m1", Message: "it is a container"},
			}},
		"refused": {observed: map[string]resource.Observation{"m1": upToDate(), "m2": drifted, "m3": upToDate()},
			problems: []plan.Finding{refused}},
		"overridden": {observed: map[string]resource.Observation{"m1": upToDate(), "m2": drifted, "m3": upToDate()},
			problems: []plan.Finding{refused.Override()}},
		"unwell": {observed: map[string]resource.Observation{"m1": unhealthy, "m2": noted,
			"m3": with(upToDate(), "unit a.service", pending)}},
		"secret": {observed: map[string]resource.Observation{"m1": with(upToDate(), "file /etc/token", otherToken),
			"m2": upToDate(), "m3": upToDate()}},
	}
}

func text(t *testing.T, p *plan.Plan, o plan.TextOptions) string {
	t.Helper()
	var b strings.Builder
	if err := p.Text(&b, o); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

func TestText(t *testing.T) {
	for name, w := range worlds() {
		t.Run(name, func(t *testing.T) {
			file := filepath.Join("testdata", name+".golden")
			p := w.plan(t)
			got := "== short ==\n" + text(t, p, plan.TextOptions{Lines: 2}) + "== full ==\n" +
				text(t, p, plan.TextOptions{Notes: true})
			if *update {
				if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
					t.Fatal(err)
				}
			}
			want, err := os.ReadFile(file)
			if err != nil {
				t.Fatalf("%v; go test -update writes it", err)
			}
			if got != string(want) {
				t.Errorf("%s differs; go test -update rewrites it:\n%s", file,
					strings.Join(resource.DiffLines(string(want), got), "\n"))
			}
			colored := text(t, p, plan.TextOptions{Lines: 2, Color: true})
			for _, code := range []string{"\x1b[31m", "\x1b[32m", "\x1b[33m", "\x1b[1m", "\x1b[0m"} {
				colored = strings.ReplaceAll(colored, code, "")
			}
			if want := text(t, p, plan.TextOptions{Lines: 2}); colored != want {
				t.Errorf("the colored output has different text:\n%s", strings.Join(resource.DiffLines(want, colored),
					"\n"))
			}
		})
	}
}

// Warnings describe the actual effect of a change, which is not always a restart.
func TestLookTwice(t *testing.T) {
	s := plan.Step{StepID: id("m1", "drain m3"), Resources: []resource.Resource{drain.Drain{Node: "m3"}}}
	drain := present().WithDetails(drain.Details{
		Pods:    []drain.PodToEvict{{Name: "default/a", EmptyDir: true}, {Name: "default/b", Unmanaged: true}},
		Budgets: map[string]string{"default/web": "needs 2 healthy Pods and has 2"},
	})
	observed := resource.Observation{Resources: map[string]resource.Observed{"drain m3": drain}}
	p, err := plan.Make(plan.Input{Steps: []plan.Step{s}, Hosts: []string{"m1"}, Found: compared([]plan.Step{s},
		map[string]resource.Observation{"m1": observed})})
	if err != nil {
		t.Fatal(err)
	}
	want := `
Warnings
  drain m3: Pods: 1 (default/a) → moved to other nodes
  drain m3: Pod default/b: present → lost: it has no controller
  drain m3: data in emptyDir volumes: used by default/a → lost
  drain m3: PodDisruptionBudget default/web: blocks eviction: it needs 2 healthy Pods and has 2 → wait up to 10m0s

m1
  drain m3
    ~ drain m3
        cordoned: no → yes
`
	if got := text(t, p, plan.TextOptions{}); !strings.Contains(got, want) {
		t.Errorf("got\n%s", got)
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
		`  c1, c2: static Pod kube-scheduler restarts (it reads scheduler.conf only when it starts), on 1 of the control planes at a time` + plain + `
` + yellow + `  c1, c2: unit kubelet.service restarts, on 1 of the control planes at a time` + plain + `
` + yellow + `  w1: unit haproxy.service stops` + plain + `
` + yellow + `  w1: static Pod kube-apiserver stops` + plain + `
` + yellow + `  Node w1 is deleted` + plain + `
` + yellow + `  Pods of DaemonSet kube-system/kube-proxy are replaced, node by node` + plain + `
` + yellow + `  Pods of Deployment kube-system/coredns are replaced by a rolling update` + plain + `
  c1, c2: file /etc/old is removed
`
	if got := text(t, p, plan.TextOptions{Color: true}); !strings.Contains(got, want) {
		t.Errorf("got\n%q\nwant\n%q", got, want)
	}
}

// If a plan does not fit on the screen, users see only its end, so the warnings are repeated above the totals.
func TestWarningsAtTheEnd(t *testing.T) {
	p := worlds()["drift"].plan(t)
	for _, c := range []struct {
		name          string
		columns, rows int
		want          int
	}{
		{"no screen", 0, 0, 1}, {"it fits", 200, 25, 1}, {"too few rows", 200, 24, 2},
		{"narrow, so that lines wrap", 80, 25, 2},
	} {
		got := text(t, p, plan.TextOptions{Columns: c.columns, Rows: c.rows})
		n := strings.Count(got, "\nWarnings\n")
		if n != c.want || n == 2 && !strings.Contains(got, "\n  m2: file /etc/old is removed\n\nPlan: ") {
			t.Errorf("%s: the warnings appear %d times, want %d:\n%s", c.name, n, c.want, got)
		}
	}
	for i := range 20 {
		p.Problems = append(p.Problems, plan.Finding{Message: fmt.Sprintf("loss %d", i), Warning: true})
	}
	got := text(t, p, plan.TextOptions{Notes: true, Columns: 80, Rows: 24})
	if strings.Count(got, "loss 19\n") != 1 || !strings.Contains(got, "loss 11\n  11 more; see the full list above\n\nPlan: ") {
		t.Errorf("with Notes set, got\n%s", got)
	}
}

// A problem that no step can fix is reported even if there is nothing to do.
func TestLookTwiceAtWhatIsNotOurs(t *testing.T) {
	problem := plan.Finding{Message: "nobody answers at your load balancer", Remedy: "See that it runs", Warning: true}
	p, err := plan.Make(plan.Input{Hosts: []string{"m1"}, Problems: []plan.Finding{problem}})
	if err != nil {
		t.Fatal(err)
	}
	const want = "\nWarnings\n  nobody answers at your load balancer. See that it runs\n1 host: nothing to do.\n"
	if got := text(t, p, plan.TextOptions{}); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestSecretsAreNowhere(t *testing.T) {
	for name, w := range worlds() {
		p := w.plan(t)
		asJSON, err := json.Marshal(p)
		if err != nil {
			t.Fatal(err)
		}
		for form, s := range map[string]string{"text": text(t, p, plan.TextOptions{Notes: true}),
			"JSON": string(asJSON)} {
			if strings.Contains(s, secret) || strings.Contains(s, resource.DigestOf([]byte(secret))[:20]) {
				t.Errorf("%s as %s shows a secret:\n%s", name, form, s)
			}
		}
	}
}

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
	for name, w := range worlds() {
		p := w.plan(t)
		if got := p.Counts(); got != want[name] {
			t.Errorf("%s: Counts = %+v, want %+v", name, got, want[name])
		}
		if p.Empty() != (name == "nothing") {
			t.Errorf("%s is empty: %t", name, p.Empty())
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
	pending := runs()
	pending.Pending = []resource.ID{token.ID()}
	both := with(with(upToDate(), "file /etc/a.conf", edited()), "unit a.service", pending)
	for _, c := range []struct {
		name     string
		observed resource.Observation
		want     string
	}{
		{"nothing changes", upToDate(), ""},
		{"a file changes", with(upToDate(), "file /etc/a.conf", edited()), "restart (because /etc/a.conf changes)"},
		{"a file changed before", with(upToDate(), "unit a.service", pending),
			"restart (because /etc/token changed and the unit has not been restarted since)"},
		{"both", both,
			"restart (because /etc/a.conf changes, and because /etc/token changed and the unit has not been restarted since)"},
		{"the file is blocked", with(upToDate(), "file /etc/a.conf",
			resource.Observed{Blocked: "it is a directory"}), ""},
		{"the file is unknown", with(upToDate(), "file /etc/a.conf", resource.Observed{State: resource.Unknown}),
			""},
	} {
		p := world{observed: map[string]resource.Observation{"m1": c.observed}}.plan(t)
		if got := strings.Join(changesTo(p, id("m1", "service"), unit.ID()), "; "); got != c.want {
			t.Errorf("%s: the unit's changes = %q, want %q", c.name, got, c.want)
		}
	}
}

// quiet is a systemd unit that needs no restart when its files change.
type quiet struct{ systemd.Unit }

func (quiet) Trigger(resource.Observed, []resource.ID) resource.Change { return resource.Change{} }

func TestTriggerThatMeansNothing(t *testing.T) {
	s := steps()[:2]
	s[1].Resources = []resource.Resource{config, quiet{unit}}
	p, err := plan.Make(plan.Input{Steps: s, Groups: members, Hosts: []string{"m1"},
		Found: compared(s, map[string]resource.Observation{"m1": with(upToDate(), "file /etc/a.conf", edited())})})
	if err != nil {
		t.Fatal(err)
	}
	if got := changesTo(p, id("m1", "service"), unit.ID()); got != nil {
		t.Errorf("an ignored trigger is planned as %q", got)
	}
}

func TestCleanUpComesLast(t *testing.T) {
	p := worlds()["drift"].plan(t)
	last := p.Graph[len(p.Graph)-1]
	if last.StepID != id("m2", plan.CleanUp) || len(last.Requires) != 2 {
		t.Errorf("the last step is %s and requires %v; want the cleanup", last.StepID, last.Requires)
	}
	w := worlds()["drift"]
	w.replaces = resource.ID{Kind: "unit", Name: "old.service"}
	p = w.plan(t)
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
	digest := func(change func(w *world)) string {
		w := worlds()["drift"]
		change(&w)
		return w.plan(t).Digest()
	}
	same := digest(func(*world) {})
	for name, change := range map[string]func(w *world){
		"a problem": func(w *world) { w.problems = []plan.Finding{{Message: "its clock is off"}} },
		"health": func(w *world) {
			o := w.observed["m1"]
			o.Unhealthy = condition.Set{"unit-active a.service": {Message: "no"}}
			w.observed["m1"] = o
		},
		"a note": func(w *world) {
			w.observed["m1"] = with(upToDate(), "sysctl a.b", resource.Observed{State: resource.Absent, Note: "no"})
		},
	} {
		if got := digest(change); got != same {
			t.Errorf("%s changes the digest of a plan", name)
		}
	}
	for name, change := range map[string]func(w *world){
		"another edit": func(w *world) {
			o := edited()
			o.Text = "1\n2\nthree\n"
			w.observed["m2"] = with(w.observed["m2"], "file /etc/a.conf", o)
		},
		"another host":   func(w *world) { w.observed["m1"] = with(upToDate(), "file /etc/a.conf", edited()) },
		"less to remove": func(w *world) { o := w.observed["m2"]; o.Removals = o.Removals[:1]; w.observed["m2"] = o },
	} {
		if got := digest(change); got == same {
			t.Errorf("%s does not change the digest of a plan", name)
		}
	}
}

func TestSave(t *testing.T) {
	for name, w := range worlds() {
		s, err := w.plan(t).Save(plan.Saved{File: "/c.yaml", Content: []byte("x"), Made: time.Unix(0, 0).UTC()})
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
		if strings.Contains(string(b), secret) {
			t.Errorf("the saved plan of %s contains a secret: %s", name, b)
		}
		got, ok, err := plan.ParseSaved(b)
		if err != nil || !ok || got.Digest != w.plan(t).Digest() || string(got.Content) != "x" ||
			got.Counts != w.plan(t).Counts() {
			t.Errorf("ParseSaved of %s = %+v, %t, %v", name, got, ok, err)
		}
	}
	for content, want := range map[string]string{
		"kind: Cluster\n": "", `{"kind": "Cluster"}`: "", `{"kind": "SavedPlan", "version": 2}`: "version 2",
	} {
		_, ok, err := plan.ParseSaved([]byte(content))
		if ok != (want != "") || ok && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("ParseSaved(%s) = %t, %v", content, ok, err)
		}
	}
}

// Only blocking findings that state what would be lost can be overridden with --force. They then stop blocking and
// report that they were overridden.
func TestOverride(t *testing.T) {
	hard := plan.Finding{Host: "m1", Message: "it belongs to another cluster", Remedy: "Leave it", Blocks: true}
	careful := plan.Finding{Host: "m1", Message: "left the cluster file", Warning: true}
	for _, p := range []plan.Finding{hard, careful, {Message: "a note", Remedy: "Read it"}} {
		if got := p.Override(); got != p || got.Overridden() {
			t.Errorf("%+v becomes %+v", p, got)
		}
	}
	want := plan.Finding{Message: refused.Message, Warning: true, Loss: refused.Loss}
	if got := refused.Override(); got != want || !got.Overridden() || refused.Overridden() || got.Override() != got {
		t.Errorf("%+v becomes %+v", refused, got)
	}
	of := func(problems ...plan.Finding) *plan.Plan {
		return world{observed: map[string]resource.Observation{"m1": upToDate(), "m2": upToDate(),
			"m3": upToDate()}, problems: problems}.plan(t)
	}
	if p := of(careful, refused); !p.Blocked() || len(p.Overridden()) > 0 || p.BlockedHosts()[""] == "" {
		t.Errorf("%+v", p.Problems)
	}
	if p := of(careful, want); p.Blocked() || len(p.Overridden()) != 1 || p.Overridden()[0] != want ||
		len(p.BlockedHosts()) > 0 {
		t.Errorf("%+v", p.Problems)
	}
	if p := of(hard, want); !p.Blocked() {
		t.Error("a finding that cannot be overridden no longer blocks")
	}
}

func TestCheckSeesMistakes(t *testing.T) {
	a, b := id("m1", "a"), id("m1", "b")
	for want, steps := range map[string][]plan.Step{
		"duplicate step m1 a":         {{StepID: a}, {StepID: a}},
		`refers to unknown group "x"`: {{StepID: a, Disruption: plan.Disruption{Group: "x"}}},
		"waits for unknown step m1 b": {{StepID: a, Order: plan.Order{Requires: []plan.Prerequisite{plan.After(b)}}}},
		"m1 has a duplicate resource unit a.service": {{StepID: a, Resources: []resource.Resource{unit}},
			{StepID: b, Resources: []resource.Resource{unit}}},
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
	if err := plan.Check(steps(), members); err != nil {
		t.Error(err)
	}
}

// If a step needs only one of two prerequisites, the second prerequisite may depend on that step without forming a
// cycle.
func TestCheckKnowsHowManyAreNeeded(t *testing.T) {
	a, b, c := id("m1", "a"), id("m2", "a"), id("m2", "c")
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
			Found: compared(steps, map[string]resource.Observation{"m1": {
				Resources: map[string]resource.Observed{"unit kubelet.service": present("active", state)},
				Removals:  []resource.ID{{Kind: "file", Name: "/etc/default/kubelet"}}}})})
		if err != nil {
			t.Fatal(err)
		}
		if g := p.Graph; len(g) != 2 || len(g[0].Requires) > 0 != first || len(g[1].Requires) > 0 == first {
			t.Errorf("with a unit that is %s, the steps are %+v", state, g)
		}
	}
}

func TestWarningOfResource(t *testing.T) {
	seen := with(upToDate(), "sysctl a.b", resource.Observed{State: resource.Absent,
		Warning: "mind it", Remedy: "Do"})
	p := world{observed: map[string]resource.Observation{"m2": seen}}.plan(t)
	var text strings.Builder
	if err := p.Text(&text, plan.TextOptions{}); err != nil || !strings.Contains(text.String(), "m2: mind it") {
		t.Errorf("%v: the plan lacks the warning:\n%s", err, &text)
	}
}

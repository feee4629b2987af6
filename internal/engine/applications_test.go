package engine_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/run"
	"github.com/kubewright/kubewright/internal/resource"
)

// stepResource is the only resource of a test step. Its observed details are its changes.
type stepResource struct {
	resource.Resource
	name string
}

func (r stepResource) ID() resource.ID { return resource.ID{Kind: "test", Name: r.name} }

func (stepResource) Diff(o resource.Observed) []resource.Change {
	return resource.DetailsOf[[]resource.Change](o)
}

const userTimeout = 20 * time.Second

// neverReady is the probe of an application that does not start.
type neverReady struct{ resource.Probe }

func (neverReady) Escalation(condition.Condition) resource.Escalation { return resource.Escalation{} }

func (neverReady) ID() resource.ID { return resource.ID{Kind: "ready", Name: "never"} }

func (neverReady) Takes() time.Duration { return userTimeout }

// stagedCluster is both an operation and its target. The cluster takes two rounds, "one" and "two", and records its
// success in "last". The application "b" comes after "a", and "c" stands alone. All three need the step "one".
type stagedCluster struct {
	authorized []plan.Step
	findings   []plan.Finding
	skip       bool
	// program adds a step that serves several applications.
	program bool
	// provider adds the cluster's step "pods", which needs "b", and which "c" needs. With drains, a drain follows it.
	provider, drains bool
	// extra is the number of further applications.
	extra int
	// fails, hangs and loses name a step that fails, that never becomes ready, and whose host is lost while it runs.
	fails, hangs, loses string
	// observe may replace the observation of a step that has not succeeded.
	observe func(c *stagedCluster, ctx context.Context, step string, o *resource.Observed) error
	// owned lists the resources that m1 reports as orphans unless a step mentions them.
	owned []string

	mu        sync.Mutex
	lost      string
	done, log []string
}

func (*stagedCluster) Needs() engine.Needs { return engine.Needs{} }

func (c *stagedCluster) Next(engine.Snapshot) (engine.Round, error) {
	host := "m1"
	if c.lost == host {
		host = "m2"
	}

	step := func(name, application string, after ...string) plan.Step {
		s := plan.Step{StepID: plan.StepID{Host: host, Name: name}, Application: application,
			Shared: application == name, Resources: []resource.Resource{stepResource{name: name}}}
		for _, other := range after {
			s.Requires = append(s.Requires, plan.After(plan.StepID{Host: host, Name: other}))
		}
		if name == c.hangs {
			s.Ensures = []resource.Probe{neverReady{}}
			s.Timeout = userTimeout
		}
		return s
	}

	steps := []plan.Step{step("one", ""), step("last", ""), step("manifest a", "a", "one"),
		step("manifest b", "b", "one", "manifest a"), step("manifest c", "c", "one")}
	steps[1].Phase = plan.SuccessPhase
	if c.program {
		steps = append(steps, step("program", "program"))
	}

	if c.provider {
		pods := step("pods", "", "manifest b")
		steps[4].Requires = append(steps[4].Requires,
			plan.Prerequisite{Of: []plan.StepID{pods.StepID}, ToInstall: true})
		steps = append(steps, pods)
	}
	if c.drains {
		drain := step("drain", "", "pods")
		uncordon := step("uncordon", "", "drain")
		drain.Until = uncordon.StepID
		steps = append(steps, drain, uncordon)
	}

	for i := range c.extra {
		steps = append(steps, step(fmt.Sprint("manifest extra", i), fmt.Sprint("extra", i)))
	}

	steps[4].Replaces = []resource.ID{stepResource{name: "tool"}.ID()}
	if c.finished("one") {
		steps = append(steps, step("two", ""))
	}
	whole := &engine.Complete{Hosts: []string{"m1", "m2"}}
	if !c.skip {
		whole.Applications = true
	}
	return engine.Round{Steps: steps, Findings: c.findings, Complete: whole}, nil
}

func (c *stagedCluster) finished(step string) bool { return slices.Contains(c.done, step) }

func (*stagedCluster) Snapshot(context.Context, engine.Needs) (engine.Snapshot, error) {
	return engine.Snapshot{}, nil
}

func (c *stagedCluster) Authorize(steps []plan.Step) { c.authorized = steps }

func (*stagedCluster) Refresh(context.Context) error { return nil }

func (c *stagedCluster) Observe(ctx context.Context, steps []plan.Step, hosts []string,
	report func(string, resource.Observation, error)) error {
	for _, host := range hosts {
		o := resource.Observation{Resources: map[string]resource.Observed{}}
		err := c.reach(host)
		for _, s := range steps {
			if s.Host != host || c.finished(s.Name) {
				continue
			}
			seen := resource.Observed{State: resource.Present}.WithDetails([]resource.Change{{What: "field"}})
			if c.observe != nil {
				err = errors.Join(err, c.observe(c, ctx, s.Name, &seen))
			}
			o.Resources[s.Resources[0].ID().String()] = seen
		}

		for _, name := range c.owned {
			if host == "m1" && !slices.ContainsFunc(steps, func(s plan.Step) bool { return s.Name == name }) {
				o.Removals = append(o.Removals, stepResource{name: name}.ID())
			}
		}
		report(host, o, err)
	}
	return nil
}

func (c *stagedCluster) reach(host string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if host == c.lost {
		return &agent.LostError{Host: host, Err: errors.New("no route to host")}
	}
	return nil
}

type stagedHost struct {
	run.Host
	c *stagedCluster
}

func (c *stagedCluster) Host(_ context.Context, name string) (run.Host, error) {
	return stagedHost{c: c}, c.reach(name)
}

func (h stagedHost) Apply(_ context.Context, s plan.Step, _ func(agent.Progress)) error {
	if known := plan.NewGraph(h.c.authorized)[s.StepID]; known == nil || len(known.Resources) == 0 {
		return errors.New("the step may not request its secrets")
	}
	if s.Application == "c" || s.Application == "program" { // fix the order of concurrent steps
		time.Sleep(time.Second)
	}
	c := h.c
	name := strings.TrimPrefix(s.Name, "manifest ")
	c.mu.Lock()
	defer c.mu.Unlock()

	switch {
	case s.Name == c.fails:
		c.log = append(c.log, name+" fails")
		return errors.New("rejected")
	case s.Name == c.loses && c.lost == "":
		c.lost = s.Host
		c.log = append(c.log, s.Host+" is lost")
		return &agent.LostError{Host: s.Host, Err: errors.New("connection reset")}
	}

	c.done = append(c.done, s.Name)
	c.log = append(c.log, name)
	return nil
}

func (h stagedHost) Remove(_ context.Context, ids []resource.ID, _ func(agent.Progress)) error {
	time.Sleep(time.Second)
	h.c.mu.Lock()
	defer h.c.mu.Unlock()
	for _, id := range ids {
		h.c.owned = slices.DeleteFunc(h.c.owned, func(name string) bool { return name == id.Name })
		h.c.log = append(h.c.log, "remove "+id.Name)
	}
	return nil
}

func (stagedHost) Check(context.Context, []resource.Probe) (condition.Set, error) {
	return condition.Set{neverReady{}.ID().String(): {Message: "crash-looping"}}, nil
}

// observing returns a function for stagedCluster.observe that concerns one step.
func observing(step string, do func(*stagedCluster, context.Context, *resource.Observed) error,
) func(*stagedCluster, context.Context, string, *resource.Observed) error {
	return func(c *stagedCluster, ctx context.Context, name string, o *resource.Observed) error {
		if name != step {
			return nil
		}
		return do(c, ctx, o)
	}
}

func TestApplicationsNeverBlockTheCluster(t *testing.T) {
	type cluster = stagedCluster
	const (
		settled  = "one, two, verify"
		upToDate = "the cluster is up to date, but these manifests and charts failed:\n  "
		skipsB   = "\n  manifest b: not started because manifest a was not applied"
	)
	deletes := func(first, later []string) func(*cluster, context.Context, string, *resource.Observed) error {
		return observing("manifest a", func(c *cluster, _ context.Context, o *resource.Observed) error {
			names := first
			if c.finished("one") {
				names = later
			}
			var changes []resource.Change
			for _, name := range names {
				changes = append(changes, resource.Change{What: name, Action: resource.Delete})
			}
			*o = o.WithDetails(changes)
			return nil
		})
	}

	for name, c := range map[string]struct {
		cluster       *cluster
		verify        error
		want, wantErr string
		// within limits the time of the run, if it is not zero.
		within time.Duration
	}{
		"applications follow the cluster": {cluster: &cluster{}, want: settled + ", a, c, b, last"},
		"a restore skips them": {cluster: &cluster{skip: true, fails: "manifest a"},
			want: settled + ", last"},
		"shared steps go first": {cluster: &cluster{program: true},
			want: settled + ", program, a, c, b, last"},
		"a failed shared step names its host": {cluster: &cluster{program: true, fails: "program"},
			want: settled + ", program fails, a, c, b", wantErr: upToDate + "m1: program: rejected"},
		"a failed step": {cluster: &cluster{fails: "manifest a"}, want: settled + ", a fails, c",
			wantErr: upToDate + "manifest a: rejected" + skipsB},
		"a blocking finding": {
			cluster: &cluster{findings: []plan.Finding{{Application: "a", Severity: plan.Error,
				Message: "a.yaml:3: bad"}}},
			want: settled + ", c", wantErr: upToDate + "manifest a: a.yaml:3: bad" + skipsB},
		"a blocking finding without a step": {
			cluster: &cluster{findings: []plan.Finding{{Application: "d", Host: "m1", Severity: plan.Error,
				Message: "bad"}}}, want: settled + ", a, c, b", wantErr: upToDate + "d: m1: bad"},
		"a blocked resource": {want: settled + ", c",
			wantErr: upToDate + "manifest a: test manifest a: invalid" + skipsB,
			cluster: &cluster{observe: observing("manifest a",
				func(_ *cluster, _ context.Context, o *resource.Observed) error {
					o.Blocked = "invalid"
					return nil
				})}},
		"a failed observation": {want: settled + ", c", wantErr: "too large" + skipsB,
			cluster: &cluster{observe: observing("manifest a",
				func(*cluster, context.Context, *resource.Observed) error { return errors.New("too large") })}},
		"an observation that hangs": {want: settled + ", c", wantErr: "no result within",
			cluster: &cluster{observe: observing("manifest a",
				func(_ *cluster, ctx context.Context, _ *resource.Observed) error {
					<-ctx.Done()
					return ctx.Err()
				})}},
		"a probe that never passes is awaited once": {cluster: &cluster{hangs: "manifest a"}, want: settled + ", a, c",
			wantErr: "still unhealthy after 20s: ready never: crash-looping" + skipsB, within: userTimeout + 5*time.Second},
		"a change that could not be previewed": {want: settled + ", c, a, b, last",
			cluster: &cluster{observe: observing("manifest a",
				func(c *cluster, _ context.Context, o *resource.Observed) error {
					if !c.finished("manifest c") {
						*o = resource.Observed{State: resource.Unknown, Reason: "no such kind"}
					}
					return nil
				})}},

		"an announced deletion": {cluster: &cluster{observe: deletes([]string{"x", "y"}, []string{"x"})},
			want: settled + ", a, c, b, last"},
		"an unannounced deletion": {cluster: &cluster{observe: deletes([]string{"x"}, []string{"x", "y"})},
			want: settled + ", c", wantErr: upToDate + "manifest a: stopped before deletions that were not in the plan: y."},

		"the resources of applications are no orphans": {cluster: &cluster{owned: []string{"manifest a", "junk"}},
			want: "one, remove junk, two, verify, a, c, b, last"},
		"a replaced resource stays until its step is done": {cluster: &cluster{owned: []string{"tool"}},
			want: settled + ", a, c, b, remove tool, last"},

		"a provider precedes the steps that need it": {cluster: &cluster{provider: true},
			want: "one, two, a, b, pods, verify, c, last"},
		"a failed provider": {cluster: &cluster{provider: true, fails: "manifest b"}, want: "one, two, a, b fails",
			wantErr: "not started because manifest b failed: pods (m1)"},
		"a provider runs despite an unrelated failure": {cluster: &cluster{provider: true, fails: "two"},
			want: "one, two fails, a, b", wantErr: "m1: two: rejected"},
		"a ready provider that breaks Pods": {cluster: &cluster{provider: true}, verify: errors.New("no Pod network"),
			want: "one, two, a, b, pods, verify", wantErr: "no Pod network"},
		"no drain follows such a provider": {cluster: &cluster{provider: true, drains: true},
			verify: errors.New("no Pod network"), want: "one, two, a, b, pods, verify", wantErr: "before it drained"},
		"an unreadable provider of a working network": {want: "one, two, a, verify, c",
			wantErr: upToDate + "manifest b: bad",
			cluster: &cluster{provider: true, done: []string{"pods"},
				findings: []plan.Finding{{Application: "b", Severity: plan.Error, Message: "bad"}}}},

		"an unrelated failure": {cluster: &cluster{fails: "two"}, want: "one, two fails, a, c, b",
			wantErr: "m1: two: rejected"},
		"an unreachable host": {cluster: &cluster{lost: "m2"}, want: settled + ", a, c, b, last",
			wantErr: "no route to host"},
		"a failed verification": {cluster: &cluster{}, verify: errors.New("no Pod network"),
			want: "one, two, verify, a, c, b, verify", wantErr: "no Pod network"},
		"a failed prerequisite": {cluster: &cluster{fails: "one"}, want: "one fails",
			wantErr: "failed too:\n  manifest a: not started because step \"one\" is not done on m1"},
		"a blocked cluster": {cluster: &cluster{findings: []plan.Finding{{Severity: plan.Error,
			Message: "wrong file"}}}, wantErr: "wrong file"},
		"a lost executor": {cluster: &cluster{loses: "manifest b"}, want: settled + ", a, c, m1 is lost, b",
			wantErr: "no route to host"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				start := time.Now()
				shown := 0
				_, err := engine.Loop{Target: c.cluster, Events: func(event.Event) {}, Hooks: engine.Hooks{
					Confirm: func(p *plan.Plan) error {
						shown = len(p.Steps) - len(p.WithoutApplications().Steps)
						return nil
					},
					Verify: func(context.Context, map[string]bool) error {
						c.cluster.log = append(c.cluster.log, "verify")
						return c.verify
					},
				}}.Run(t.Context(), c.cluster)

				if got := strings.Join(c.cluster.log, ", "); got != c.want {
					t.Errorf("got %q, want %q", got, c.want)
				}
				if (err == nil) != (c.wantErr == "") || (err != nil && !strings.Contains(err.Error(), c.wantErr)) {
					t.Errorf("got the error %v, want %q", err, c.wantErr)
				}
				if (shown >= 3) == c.cluster.skip {
					t.Errorf("the first plan shows %d application steps", shown)
				}
				if took := time.Since(start); c.within > 0 && took > c.within {
					t.Errorf("the run took %s, want at most %s", took, c.within)
				}
			})
		})
	}
}

// A plan without work is not confirmed by the user, so nothing may change after it.
func TestUnconfirmedApplicationsDoNotRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		observations := 0
		c := &stagedCluster{done: []string{"one", "two", "last", "manifest b", "manifest c"},
			observe: observing("manifest a", func(*stagedCluster, context.Context, *resource.Observed) error {
				observations++
				if observations == 1 {
					return errors.New("try again")
				}
				return nil
			})}
		_, err := engine.Loop{Target: c, Events: func(event.Event) {}}.Run(t.Context(), c)
		if _, failed := errors.AsType[*engine.ApplicationsError](err); !failed || len(c.log) > 0 {
			t.Errorf("got %v and the error %v, want no changes and a failed application", c.log, err)
		}
	})
}

func TestDeclinedPlanRunsNoApplications(t *testing.T) {
	c := &stagedCluster{done: []string{"one", "two", "last"}}
	decline := engine.Hooks{Confirm: func(*plan.Plan) error { return engine.ErrDeclined }}
	_, err := engine.Loop{Target: c, Events: func(event.Event) {}, Hooks: decline}.Run(t.Context(), c)
	if !errors.Is(err, engine.ErrDeclined) || len(c.log) > 0 {
		t.Errorf("got %v and the error %v", c.log, err)
	}
}

func TestBrokenApplicationDoesNotPreventSaving(t *testing.T) {
	c := &stagedCluster{findings: []plan.Finding{{Application: "a", Severity: plan.Error, Message: "bad"}}}
	p, err := engine.Loop{Target: c}.Plan(t.Context(), c)
	if err != nil || !p.Blocked() {
		t.Fatalf("got the plan %+v and the error %v, want a blocking finding", p, err)
	}
	if saved, err := p.Save(plan.Saved{}); err != nil || saved.Digest == p.WithoutApplications().Digest() {
		t.Errorf("got the error %v, or a digest that ignores the applications", err)
	}
}

// A webhook that does not respond delays every dry run. The delay of a repair must not grow with the number of entries.
func TestPreviewOfApplicationsIsLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hang := func(_ *stagedCluster, ctx context.Context, step string, _ *resource.Observed) error {
			if strings.HasPrefix(step, "manifest ") {
				<-ctx.Done()
			}
			return ctx.Err()
		}

		start := time.Now()
		c := &stagedCluster{extra: 40, observe: hang}
		p, err := engine.Loop{Target: c}.Plan(t.Context(), c)
		if err != nil {
			t.Fatal(err)
		}

		if took, own := time.Since(start), p.WithoutApplications().Counts(); took > 5*time.Minute ||
			p.Counts().Unknown != 43 || own.Unknown > 0 || own.Update == 0 {
			t.Errorf("the plan took %s, and has %+v, of which %+v concern the cluster", took, p.Counts(), own)
		}
	})
}

func (*stagedCluster) Skip(context.Context, facts.Skipped) error { return errors.ErrUnsupported }

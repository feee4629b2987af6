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
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// loopTarget is a cluster of one host, on which a step has work until it has succeeded.
type loopTarget struct {
	// failures holds how often each step fails before it succeeds.
	failures     map[string]int
	orphans      []resource.ID
	unobservable error
	// interrupt is called when the step named interruptIn starts.
	interrupt   func()
	interruptIn string

	mu   sync.Mutex
	done []string
	log  []string
}

// loopHost is the host of a loopTarget. Its embedded run.Host is nil, because the tests need no resets and no probes.
type loopHost struct {
	run.Host
	*loopTarget
}

func (l *loopTarget) Host(context.Context, string) (run.Host, error) {
	return loopHost{loopTarget: l}, nil
}

func (*loopTarget) Snapshot(ctx context.Context, _ engine.Needs) (engine.Snapshot, error) {
	return engine.Snapshot{}, ctx.Err()
}

func (*loopTarget) Authorize([]plan.Step) {}

func (*loopTarget) Refresh(context.Context) error { return nil }

func (l *loopTarget) Observe(_ context.Context, steps []plan.Step, hosts []string,
	report func(string, resource.Observation, error)) error {
	o := resource.Observation{Resources: map[string]resource.Observed{}, Removals: l.orphans}
	for _, s := range steps {
		if !s.Resets() && !slices.Contains(l.done, s.Name) {
			o.Resources[s.Resources[0].ID().String()] = resource.Observed{State: resource.Absent,
				Values: map[string]string{"runs " + s.Name: "yes"}}
		}
	}
	for _, host := range hosts {
		report(host, o, l.unobservable)
	}
	return nil
}

func (l loopHost) Apply(_ context.Context, s plan.Step, _ func(agent.Progress)) error {
	if s.Name == l.interruptIn {
		l.interrupt()
	}
	time.Sleep(time.Second)
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.failures[s.Name] > 0 {
		l.failures[s.Name]--
		l.log = append(l.log, s.Name+" fails")
		return errors.New(s.Name + " is broken")
	}
	l.done = append(l.done, s.Name)
	l.log = append(l.log, s.Name)
	return nil
}

func (l loopHost) Remove(context.Context, []resource.ID, func(agent.Progress)) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.orphans = nil
	l.log = append(l.log, "remove orphans")
	return nil
}

func (loopHost) Finish() {}

// scriptedOperation returns its rounds in order, and then repeats the last.
type scriptedOperation struct {
	rounds []engine.Round
	// failed holds Snapshot.Failed of the latest call.
	failed []plan.StepID
}

func scripted(rounds ...engine.Round) *scriptedOperation { return &scriptedOperation{rounds: rounds} }

func (*scriptedOperation) Needs() engine.Needs { return engine.Needs{} }

func (o *scriptedOperation) Next(v engine.Snapshot) (engine.Round, error) {
	r := o.rounds[0]
	o.failed = v.Failed
	if len(o.rounds) > 1 {
		o.rounds = o.rounds[1:]
	}
	return r, nil
}

// loopSteps returns steps that run in order. Those whose names start with "destroy" are destructive.
func loopSteps(names ...string) (steps []plan.Step) {
	for i, name := range names {
		s := plan.Step{StepID: plan.StepID{Host: "m1", Name: name},
			Resources: []resource.Resource{files.NewFile("/"+name, name)}}
		if strings.HasPrefix(name, "destroy") {
			s.Resources = []resource.Resource{staticpod.Stopped{Names: []string{name}}}
		}
		if name == "last" {
			s.Phase = plan.SuccessPhase
		}
		if i > 0 {
			s.Requires = []plan.Prerequisite{plan.After(steps[i-1].StepID)}
		}
		steps = append(steps, s)
	}
	return steps
}

// completeRound returns a complete round in which the step named "last" records success.
func completeRound(steps []plan.Step, findings ...plan.Finding) engine.Round {
	return engine.Round{Steps: steps, Findings: findings,
		Complete: &engine.Complete{Hosts: []string{"m1"}}}
}

func TestLoopRules(t *testing.T) {
	type round = engine.Round
	orphans := []resource.ID{{Kind: "file", Name: "/orphan"}}
	loss := func(what string) plan.Finding {
		return plan.Finding{Severity: plan.Error, Message: "this loses " + what, Loss: what}
	}
	then := func(names ...string) engine.Operation { return scripted(round{Steps: loopSteps(names...)}) }
	withLast := slices.Concat(loopSteps("last"), loopSteps("a"))
	refused := []run.Failure{{Step: plan.StepID{Host: "m2", Name: "a"}, Err: errors.New("m2 is refused")}}
	for name, c := range map[string]struct {
		op          engine.Operation
		failures    map[string]int
		orphans     []resource.ID
		interruptIn string
		force       bool
		// confirm and verify are the results of the hooks.
		confirm, verify error
		// want lists what happens after the confirmation, and wantErr is part of the error.
		want, wantErr string
	}{
		"a complete round removes orphans": {op: scripted(completeRound(loopSteps("a"))), orphans: orphans,
			want: "a, remove orphans, verify"},
		"a partial round keeps orphans": {op: then("a"), orphans: orphans, want: "a"},
		"a declined plan changes nothing": {op: then("a"), confirm: engine.ErrDeclined,
			wantErr: engine.ErrDeclined.Error()},

		"a failure ends the run": {op: scripted(round{Steps: loopSteps("a", "b"), Then: then("c")}),
			failures: map[string]int{"a": 1}, want: "a fails", wantErr: "m1: a: a is broken"},
		"a retry repeats only what is left": {
			op:       scripted(round{Steps: loopSteps("a", "b"), Partial: engine.Partial{Retries: 2}, Then: then("c")}),
			failures: map[string]int{"b": 2}, want: "a, b fails, b fails, b, c"},
		"retries are limited": {op: scripted(round{Steps: loopSteps("a"), Partial: engine.Partial{Retries: 1},
			Then: then("b")}),
			failures: map[string]int{"a": 2}, want: "a fails, a fails", wantErr: "a is broken"},
		"a failure is explained": {op: scripted(round{Steps: loopSteps("a"),
			Partial: engine.Partial{Explain: func(err error) error { return fmt.Errorf("%w; try again", err) }}}),
			failures: map[string]int{"a": 1}, want: "a fails", wantErr: "a is broken; try again"},

		"keep going reports the failure": {op: scripted(round{Steps: loopSteps("a"),
			Partial: engine.Partial{KeepGoing: true}, Then: then("b")}),
			failures: map[string]int{"a": 1}, want: "a fails, b", wantErr: "a is broken"},
		"keep going reports all failures": {
			op:       scripted(round{Steps: loopSteps("a"), Partial: engine.Partial{KeepGoing: true}, Then: then("b")}),
			failures: map[string]int{"a": 1, "b": 1}, want: "a fails, b fails",
			wantErr: "a is broken\nm1: b: b is broken"},
		"keep going obeys an interrupt": {
			op: scripted(round{Steps: loopSteps("a", "b"), Partial: engine.Partial{KeepGoing: true},
				Then: then("c")}),
			interruptIn: "a", want: "a", wantErr: "interrupted"},

		"an interrupt ends the run": {op: scripted(round{Steps: loopSteps("a"), Then: then("b", "c")}),
			interruptIn: "b", want: "a, b", wantErr: "interrupted"},
		"an interrupt after an irreversible round is ignored": {
			op: scripted(round{Steps: loopSteps("a"), Partial: engine.Partial{Irreversible: true},
				Then: then("b", "c")}),
			interruptIn: "b", want: "a, b, c"},
		"an irreversible round can itself be interrupted": {
			op: scripted(round{Steps: loopSteps("a", "b"), Partial: engine.Partial{Irreversible: true},
				Then: then("c")}),
			interruptIn: "a", want: "a", wantErr: "interrupted"},

		"a refused step fails the round": {
			op:   scripted(round{Steps: loopSteps("a"), Partial: engine.Partial{Refused: refused}, Then: then("b")}),
			want: "a", wantErr: "m2 is refused"},
		"a refused step fails a round without work": {op: scripted(round{
			Partial: engine.Partial{Refused: refused}}), wantErr: "m2 is refused"},

		"the last step follows the verification": {op: scripted(completeRound(withLast)), want: "a, verify, last"},
		"a failed verification records no success": {op: scripted(completeRound(withLast)),
			verify: errors.New("no Pod network"), want: "a, verify", wantErr: "no Pod network"},
		"a failed step records no success": {op: scripted(completeRound(withLast)),
			failures: map[string]int{"a": 1}, want: "a fails", wantErr: "a is broken"},

		"a loss blocks": {op: scripted(completeRound(loopSteps("a"), loss("data"))), wantErr: "this loses data"},
		"a loss blocks a partial round": {
			op:      scripted(round{Steps: loopSteps("a"), Findings: []plan.Finding{loss("data")}}),
			wantErr: "this loses data"},
		"force overrides a confirmed loss in every round": {force: true, want: "a, b, verify",
			op: scripted(completeRound(loopSteps("a"), loss("data")), completeRound(loopSteps("b"), loss("data")))},
		"force does not override a later loss": {force: true, want: "a", wantErr: "this loses keys",
			op: scripted(completeRound(loopSteps("a"), loss("data")), completeRound(loopSteps("b"), loss("keys")))},
		"force does not override other findings": {force: true, wantErr: "impossible",
			op: scripted(completeRound(loopSteps("a"), plan.Finding{Severity: plan.Error, Message: "impossible"}))},

		"an announced destructive change is retried": {op: scripted(round{Steps: loopSteps("destroy"),
			Partial: engine.Partial{Retries: 1}}),
			failures: map[string]int{"destroy": 1}, want: "destroy fails, destroy"},
		"an unannounced destructive change stops the run": {want: "a", wantErr: "not in the plan",
			op: scripted(completeRound(loopSteps("a")), completeRound(loopSteps("b", "destroy")))},
		"a retry neither drops nor adds steps": {want: "a fails, a, b",
			op: scripted(round{Steps: loopSteps("a", "b"),
				Partial: engine.Partial{Retries: 2}}, round{Steps: loopSteps("b", "destroy")}),
			failures: map[string]int{"a": 1}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()

				target := &loopTarget{failures: c.failures, orphans: c.orphans, interrupt: cancel,
					interruptIn: c.interruptIn}
				confirmations := 0
				_, err := engine.Loop{Target: target, Events: func(event.Event) {},
					Allow: condition.Allowed{All: c.force},
					Hooks: engine.Hooks{
						Confirm: func(*plan.Plan) error {
							confirmations++
							return c.confirm
						},
						Verify: func(context.Context, map[string]bool) error {
							target.log = append(target.log, "verify")
							return c.verify
						},
					}}.Run(ctx, c.op)
				if got := strings.Join(target.log, ", "); got != c.want || confirmations != 1 {
					t.Errorf("got %q after %d confirmations, want %q after one", got, confirmations, c.want)
				}
				if (err == nil) != (c.wantErr == "") || (err != nil && !strings.Contains(err.Error(), c.wantErr)) {
					t.Errorf("got the error %v, want %q", err, c.wantErr)
				}
			})
		})
	}
}

func TestResetWithDataNeedsNoObservation(t *testing.T) {
	step := plan.Step{StepID: plan.StepID{Host: "m1", Name: "reset"}, Action: plan.Reset{WithData: true}}
	target := &loopTarget{unobservable: errors.New("the records are damaged")}
	p, err := engine.Loop{Target: target}.Plan(t.Context(), scripted(engine.Round{Steps: []plan.Step{step}}))
	if err != nil || p.Counts().Remove != 1 {
		t.Errorf("got the plan %+v and the error %v, want a reset", p, err)
	}
	_, err = engine.Loop{Target: target}.Plan(t.Context(), scripted(engine.Round{Steps: loopSteps("a")}))
	if !errors.Is(err, target.unobservable) {
		t.Errorf("another step is planned without an observation: %v", err)
	}
}

func TestNextOperationLearnsWhichStepsFailed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		next := scripted(engine.Round{})
		steps := loopSteps("succeeds", "fails", "is skipped")
		refused := run.Failure{Step: plan.StepID{Host: "m2", Name: "is refused"}, Err: errors.New("no")}
		loop := engine.Loop{Target: &loopTarget{failures: map[string]int{"fails": 1}},
			Events: func(event.Event) {}}
		_, err := loop.Run(t.Context(),
			scripted(engine.Round{Steps: steps,
				Partial: engine.Partial{Refused: []run.Failure{refused}, KeepGoing: true}, Then: next}))
		want := []plan.StepID{refused.Step, steps[1].StepID, steps[2].StepID}
		if err == nil || !slices.Equal(next.failed, want) {
			t.Errorf("got the failed steps %v and the error %v, want %v and an error", next.failed, err, want)
		}
	})
}

// countingProver counts the final tests of the cluster.
type countingProver struct{ tests int }

func (*countingProver) BeginCluster(context.Context, engine.ClusterRound, []plan.StepChange) {}

func (c *countingProver) SettleCluster(context.Context, engine.ClusterRound) error {
	c.tests++
	return nil
}

func TestClusterIsTestedAlthoughAHostIsMissing(t *testing.T) {
	prover := &countingProver{}
	_, err := engine.Loop{Target: &loopTarget{unobservable: errors.New("down")}, Events: func(event.Event) {},
		Hooks: engine.Hooks{Cluster: prover}}.Run(t.Context(), scripted(completeRound(loopSteps("a"))))
	if err == nil || prover.tests != 1 {
		t.Errorf("got the error %v after %d tests, want an error after one", err, prover.tests)
	}
}

func (*loopTarget) Skip(context.Context, facts.Skipped) error { return errors.ErrUnsupported }

package operation_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/run"
	"github.com/kubewright/kubewright/internal/inspect/logs"
	"github.com/kubewright/kubewright/internal/inspect/status"
	"github.com/kubewright/kubewright/internal/operation"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
)

// calm runs a test function with a simulated cluster that has no random faults.
func calm(t *testing.T, do func(f *simFleet)) {
	synctest.Test(t, func(t *testing.T) {
		// seed 5 gives a cluster with three control planes
		f := newSimFleet(t, 5, files.NewFile("/usr/local/slow", "x"))
		f.faulty = false
		do(f)
		f.running.Wait()
	})
}

func (f *simFleet) operator(id string) *simOperator { return &simOperator{fleet: f, id: id} }

// with returns session options that use the given components.
func (o *simOperator) with(components all.Components) options {
	p := o.options(1)
	p.Components = components
	return p
}

func apply(p options) error {
	s, err := open(context.Background(), p)
	if err != nil {
		return err
	}
	defer s.Close()
	return s.Apply(context.Background(), func(*plan.Plan) error { return nil })
}

// TestRounds checks that apply plans and runs repeatedly. Its component makes one more change each time, as real
// components do when the host facts change.
func TestRounds(t *testing.T) {
	calm(t, func(f *simFleet) {
		rounds := 0
		stage := func(w all.Input) ([]plan.Step, []plan.Finding) {
			rounds++
			s := plan.Step{StepID: plan.StepID{Host: "c0", Name: "stage"}, Order: plan.Order{Requires: first(w, "c0")}}
			for i := range min(rounds, 4) {
				s.Resources = append(s.Resources, files.NewFile(fmt.Sprintf("/etc/stage%d", i), "x"))
			}
			return []plan.Step{s}, nil
		}
		// four plans make changes, and the fifth is empty
		if err := apply(f.operator("a").with(stage)); err != nil || rounds != 5 {
			t.Errorf("after %d rounds: %v", rounds, err)
		}
	})
}

// TestKeptUntilItIsGone removes a load balancer. Its dependencies stay as long as it exists, and are removed by a later
// plan of the same apply.
func TestKeptUntilItIsGone(t *testing.T) {
	calm(t, func(f *simFleet) {
		wanted := true
		var seen []bool // whether the load balancer existed, for each plan
		component := func(w all.Input) ([]plan.Step, []plan.Finding) {
			has := w.Hosts["c0"].EndpointServices.Balancer
			seen = append(seen, has)
			prepare := plan.Step{StepID: plan.StepID{Host: "c0", Name: "prepare"},
				Order: plan.Order{Requires: first(w, "c0")}}
			if wanted || has {
				prepare.Resources = []resource.Resource{files.NewFile("/usr/sbin/haproxy", "x")}
			}
			endpoint := plan.Step{StepID: plan.StepID{Host: "c0", Name: "endpoint"},
				Order: plan.Order{Requires: []plan.Prerequisite{plan.After(prepare.StepID)}}}
			if wanted {
				endpoint.Resources = []resource.Resource{files.NewFile(facts.UnitDir+"/"+facts.BalancerUnit,
					"[Unit]\n")}
			}
			return []plan.Step{prepare, endpoint}, nil
		}
		if err := apply(f.operator("a").with(component)); err != nil {
			t.Fatal(err)
		}

		wanted = false
		seen = nil
		if err := apply(f.operator("b").with(component)); err != nil ||
			!slices.Equal(seen, []bool{true, false, false}) {
			t.Errorf("the load balancer existed in rounds %v; %v", seen, err)
		}

		for name := range f.hosts["c0"].state() {
			if strings.Contains(name, "haproxy") || strings.Contains(name, facts.BalancerUnit) {
				t.Errorf("%s is still there", name)
			}
		}

		s, err := open(context.Background(), f.operator("c").with(component))
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		if p, err := s.Plan(context.Background()); err != nil || !p.Empty() {
			t.Errorf("the next plan is %+v, %v", p.Counts(), err)
		}
	})
}

// Apply stops when running a plan makes no progress, and reports what blocks it.
func TestNoProgress(t *testing.T) {
	calm(t, func(f *simFleet) {
		broken := func(w all.Input) ([]plan.Step, []plan.Finding) {
			s := plan.Step{StepID: plan.StepID{Host: "c0", Name: "broken"}, Order: plan.Order{Requires: first(w, "c0")},
				Resources: []resource.Resource{kernel.Sysctl{Name: "none", Value: "1"}}}
			next := plan.Step{StepID: plan.StepID{Host: "c1", Name: "next"},
				Order:     plan.Order{Requires: []plan.Prerequisite{plan.After(s.StepID)}},
				Resources: []resource.Resource{files.NewFile("/etc/next", "x")}}
			return []plan.Step{s, next}, []plan.Finding{{Host: "c2", Message: "its disk is old", Remedy: "Buy one",
				Severity: plan.Error}}
		}

		err := apply(f.operator("a").with(broken))
		incomplete, ok := errors.AsType[*engine.IncompleteError](err)
		if !ok || len(incomplete.Result.Failed) != 1 || len(incomplete.Result.Skipped) != 1 {
			t.Fatal(err)
		}

		for _, want := range []string{"c2: its disk is old. Buy one",
			"c0: broken: sysctl none: this kernel has no parameter none",
			`not started because step "broken" failed on c0: next (c1)`} {
			if !strings.Contains(err.Error(), want) {
				t.Errorf("%v\nwant %q in it", err, want)
			}
		}
	})
}

// A host is permanently lost while another host waits for it. Apply plans again and does all the work that is possible
// without the lost host.
func TestRoundsGoOnWithoutALostHost(t *testing.T) {
	calm(t, func(f *simFleet) {
		f.hosts["c1"].machine.Before = func(op string) error {
			if strings.HasSuffix(op, "/etc/last") {
				f.hosts["c1"].die()
			}
			return nil
		}

		f.hosts["c0"].machine.Before = func(op string) error {
			if strings.HasSuffix(op, "/etc/slow") {
				time.Sleep(time.Hour)
			}
			return nil
		}

		file := func(host, name string, requires ...plan.StepID) plan.Step {
			return plan.Step{StepID: plan.StepID{Host: host, Name: name},
				Resources: []resource.Resource{files.NewFile("/etc/"+name, "x")},
				Order:     plan.Order{Requires: []plan.Prerequisite{plan.After(requires...)}}}
		}

		component := func(w all.Input) ([]plan.Step, []plan.Finding) {
			slow := file("c0", "slow")
			rest := file("c2", "rest")
			steps := []plan.Step{slow}
			if _, answers := w.Hosts["c1"]; answers {
				last := file("c1", "last")
				about := file("c0", "about", slow.StepID)
				about.Target = "c1"
				rest.Requires = []plan.Prerequisite{plan.After(last.StepID)}
				steps = append(steps, last, about)
			}
			return append(steps, rest), nil
		}

		err := apply(f.operator("a").with(component))
		if incomplete, ok := errors.AsType[*engine.IncompleteError](err); !ok ||
			incomplete.Plan.Missing["c1"] == "" || len(incomplete.Result.Failed) > 0 {
			t.Errorf("the apply returned %v; want an IncompleteError with c1 missing and no failed step", err)
		}
		if _, there := f.hosts["c2"].state()["path /etc/rest"]; !there {
			t.Errorf("the step that no longer needs the lost host did not run: %v", err)
		}
	})
}

func TestDeclined(t *testing.T) {
	calm(t, func(f *simFleet) {
		before := f.hosts["c0"].state()
		s, err := open(context.Background(), f.operator("a").options(1))
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()

		err = s.Apply(context.Background(), func(p *plan.Plan) error {
			if p.Empty() {
				t.Error("a new cluster has an empty plan")
			}
			return engine.ErrDeclined
		})

		n, _ := f.written()
		if !errors.Is(err, engine.ErrDeclined) || n > 0 || len(before) != len(f.hosts["c0"].state()) {
			t.Errorf("%v after %d writes", err, n)
		}
	})
}

// Plan works while another run holds the locks.
func TestPlanTakesNoLock(t *testing.T) {
	calm(t, func(f *simFleet) {
		holder, err := open(context.Background(), f.operator("holder").options(1))
		if err != nil {
			t.Fatal(err)
		}
		defer holder.Close()

		if err := holder.Lock(context.Background()); err != nil {
			t.Fatal(err)
		}
		s, err := open(context.Background(), f.operator("looks").options(1))
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()

		if p, err := s.Plan(context.Background()); err != nil || p.Counts().Hosts != len(f.names) {
			t.Errorf("while another run holds the locks, Plan() = %+v, %v; want changes on %d hosts", p, err,
				len(f.names))
		}
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		if err := s.Lock(ctx); err == nil ||
			!strings.Contains(err.Error(), "another run holds the lock on c0: somebody on somewhere") {
			t.Errorf("Lock() = %v; want an error that names the holder of the lock on c0", err)
		} else if busy, ok := errors.AsType[*run.BusyError](err); !ok || busy.Holder.Run != "holder" {
			t.Errorf("Lock() = %#v; want a BusyError for the run \"holder\"", err)
		}
	})
}

// A session that opened before another run created the cluster sees that run's changes once it has the locks.
func TestWaitingRunSeesWhatTheOtherDid(t *testing.T) {
	calm(t, func(f *simFleet) {
		waits, err := open(context.Background(), f.operator("waits").options(1))
		if err != nil {
			t.Fatal(err)
		}
		defer waits.Close()
		if err := f.operator("first").apply(context.Background(), 1); err != nil {
			t.Fatal(err)
		}

		n, _ := f.written()
		var shown *plan.Plan
		err = waits.Apply(context.Background(), func(p *plan.Plan) error {
			shown = p
			return nil
		})
		if err != nil || shown == nil || !shown.Empty() {
			t.Errorf("the waiting run showed the plan %+v and returned %v; want an empty plan", shown, err)
		}
		if m, last := f.written(); m != n {
			t.Errorf("the run made %d changes, the last to %s", m-n, last)
		}
	})
}

// A host that is removed from the file stays in the inventory, and can be reset on request.
func TestLeftHost(t *testing.T) {
	calm(t, func(f *simFleet) {
		left := f.names[len(f.names)-1]
		before := f.hosts[left].state()
		if err := f.operator("a").apply(context.Background(), 1); err != nil {
			t.Fatal(err)
		}

		f.spec.Hosts = slices.DeleteFunc(slices.Clone(f.spec.Hosts), func(h v1alpha1.Host) bool {
			return h.Name == left
		})
		s, err := open(context.Background(), f.operator("b").options(1))
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()

		p, err := s.Plan(context.Background())
		if err != nil || !p.Empty() || !slices.ContainsFunc(p.Problems, func(q plan.Finding) bool {
			return strings.Contains(q.Message, left+" is no longer in the cluster file")
		}) {
			t.Errorf("Plan() = %+v, %v; want an empty plan with a finding that %s left the cluster file", p, err, left)
		}
		if !slices.Contains(operation.ResettableHosts(s.Session), left) {
			t.Errorf("%s is not among %q", left, operation.ResettableHosts(s.Session))
		}

		if err := s.Reset(context.Background(), []string{"nobody"}); err == nil ||
			!strings.Contains(err.Error(), "unknown host nobody") {
			t.Errorf("Reset(nobody) = %v; want an error about an unknown host", err)
		}
		if err := s.Reset(context.Background(), []string{left}); err != nil {
			t.Error(err)
		}

		after := f.hosts[left].state()
		for key := range after {
			if after[key] != before[key] {
				t.Errorf("%s is %q, was %q", key, after[key], before[key])
			}
		}

		s, err = open(context.Background(), f.operator("c").options(1))
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()

		if p, err := s.Plan(context.Background()); err != nil || !p.Empty() || len(p.Problems) > 0 ||
			slices.Contains(operation.ResettableHosts(s.Session), left) {
			t.Errorf("after the reset: %+v, %v", p, err)
		}
	})
}

// A cluster file that removes all workers at once changes nothing unless --force is given. A destructive effect that
// first appears after the confirmation still blocks.
func TestForce(t *testing.T) {
	calm(t, func(f *simFleet) {
		if err := f.operator("a").apply(context.Background(), 1); err != nil {
			t.Fatal(err)
		}
		var workers []string
		for _, name := range f.names {
			if name[0] == 'w' {
				workers = append(workers, name)
				f.leave(name)
			}
		}

		const message, loss = "(0 of 3 control planes, 3 of 3 workers): it is probably the wrong file",
			"the cluster's data on these hosts is deleted"
		rounds := 0
		leaves := func(w all.Input) (steps []plan.Step, problems []plan.Finding) {
			rounds++
			if rounds > 1 {
				problems = append(problems, plan.Finding{Message: "a key goes", Severity: plan.Error, Loss: "Secrets"})
			}
			steps, _ = leavesBy(w)
			return steps, problems
		}

		left := func() (n int) {
			for name := range f.hosts["c0"].state() {
				if strings.Contains(name, "/etc/left/w") {
					n++
				}
			}
			return n
		}

		// Dropping one worker from the inventory (reset --forget) is allowed, and does not remove the other workers.
		s, err := open(context.Background(), f.operator("forgets").with(leaves))
		if err != nil {
			t.Fatal(err)
		}
		if err := s.Forget(context.Background(), workers[3:]); err != nil {
			t.Error(err)
		}

		s.Close()
		workers = workers[:3]
		if left() > 0 {
			t.Errorf("forgetting one host removed %d", left())
		}

		for _, force := range []bool{false, true} {
			p := f.operator(fmt.Sprint("force ", force)).with(leaves)
			p.Allow.All = force
			rounds = 0
			s, err := open(context.Background(), p)
			if err != nil {
				t.Fatal(err)
			}

			var overridden []plan.Finding
			err = s.Apply(context.Background(), func(p *plan.Plan) error {
				overridden = p.Overridden()
				return nil
			})

			s.Close()
			incomplete, ok := errors.AsType[*engine.IncompleteError](err)
			switch {
			case !ok:
				t.Errorf("with force %t: %v", force, err)
			case !force && (!strings.Contains(err.Error(), message) || len(overridden) > 0 || left() > 0 ||
				!strings.Contains(err.Error(), `"kubewright apply --allow MassRemoval" overrides this: `+loss)):
				t.Errorf("without force, %d hosts were removed: %v", left(), err)
			case force && (len(overridden) != 1 || !strings.Contains(overridden[0].Message, message) ||
				left() != len(workers)):
				t.Errorf("with force, %d hosts were removed and the plan showed the overrides %+v: %v", left(),
					overridden, err)
			case force && (strings.Contains(err.Error(), message) || !strings.Contains(err.Error(), "a key goes") ||
				!incomplete.Plan.Blocked()):
				t.Errorf("the unconfirmed loss of the key does not block: %v", err)
			}
		}
	})
}

// A host that belongs to another cluster is left unchanged.
func TestForeignHostIsNotReset(t *testing.T) {
	calm(t, func(f *simFleet) {
		w := f.names[len(f.names)-1]
		foreign := `{"machine": "m", "cluster": "other", "clusterName": "theirs"}`
		f.hosts[w].must(f.hosts[w].machine.Env(nil).Files.Write(files.IdentityPath, resource.Attributes{},
			strings.NewReader(foreign)))
		err := f.operator("a").apply(context.Background(), 1)
		if err == nil || !strings.Contains(err.Error(), w+": the host belongs to another cluster, theirs (other)") {
			t.Errorf("the apply returned %v; want an error that %s belongs to another cluster", err, w)
		}

		before := f.hosts[w].state()
		err = f.operator("b").reset(context.Background())
		if err == nil || !strings.Contains(err.Error(),
			w+" was not reset: it belongs to another cluster, theirs (other)") ||
			len(before) != len(f.hosts[w].state()) {
			t.Errorf("the reset returned %v; want it to refuse %s and leave that host unchanged", err, w)
		}
	})
}

// listener records events, and can run a callback for each.
type listener struct {
	mu     sync.Mutex
	events []event.Event
	at     func(event.Event)
}

func (h *listener) record(v event.Event) {
	h.mu.Lock()
	h.events = append(h.events, v)
	h.mu.Unlock()
	if h.at != nil {
		h.at(v)
	}
}

// index returns the index of the first matching event, or -1.
func (h *listener) index(matches func(event.Event) bool) int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.IndexFunc(h.events, matches)
}

func (h *listener) count(kind event.Kind, host string) (n int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, v := range h.events {
		if v.Kind == kind && v.Host == host {
			n++
		}
	}
	return n
}

// open opens a session whose events go to the listener.
func (h *listener) open(t *testing.T, o *simOperator) *session {
	t.Helper()
	p := o.options(1)
	p.Events = h.record
	s, err := open(context.Background(), p)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// states returns the state of all machines.
func (f *simFleet) states() map[string]map[string]string {
	all := map[string]map[string]string{}
	for name, h := range f.hosts {
		all[name] = h.state()
	}
	return all
}

// leave removes a host from the cluster file.
func (f *simFleet) leave(name string) {
	spec := *f.spec
	spec.Hosts = slices.DeleteFunc(slices.Clone(spec.Hosts), func(h v1alpha1.Host) bool { return h.Name == name })
	f.spec = &spec
}

// TestResetAll resets all hosts, including one that was removed from the cluster file. Control-plane and etcd hosts are
// reset last. Nothing is written to a control plane after its reset.
func TestResetAll(t *testing.T) {
	calm(t, func(f *simFleet) {
		before := f.states()
		if err := f.operator("a").apply(context.Background(), 1); err != nil {
			t.Fatal(err)
		}

		f.leave(f.names[len(f.names)-1])
		var h listener
		var shown []string // the hosts that are waiting or awaited in the first report
		p := f.operator("b").options(1)
		p.Events = h.record
		p.Options.Run.Waits = func(list []run.Wait) {
			first := shown == nil
			for _, w := range list {
				if !strings.Contains(w.For, "last") || w.Step.Host[0] != 'c' ||
					slices.ContainsFunc(w.Of, func(id plan.StepID) bool { return id.Host[0] == 'c' }) {
					t.Errorf("%s waits for %s: %v", w.Step, w.For, w.Of)
				}
				if first {
					shown = append(shown, w.Step.Host)
					for _, id := range w.Of {
						shown = append(shown, id.Host)
					}
				}
			}
		}

		s, err := open(context.Background(), p)
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()

		known := operation.ResettableHosts(s.Session)
		if err := s.Reset(context.Background(), known); err != nil {
			t.Error(err)
		}
		if slices.Sort(shown); !slices.Equal(slices.Compact(shown), slices.Sorted(slices.Values(known))) {
			t.Errorf("the hosts reported as waiting or awaited are %q; want %q", shown, known)
		}

		for name, after := range f.states() {
			if !maps.Equal(after, before[name]) {
				t.Errorf("%s was not restored: %v, was %v", name, after, before[name])
			}
		}

		first := h.index(func(v event.Event) bool { return v.Kind == event.StepStarted && v.Host[0] == 'c' })
		for _, name := range f.names {
			done := h.index(func(v event.Event) bool { return v.Kind == event.StepDone && v.Host == name })
			if done < 0 || (name[0] != 'c' && done > first) {
				t.Errorf("%s is done at event %d, the first control plane begins at %d", name, done, first)
			}
		}
	})
}

// An interrupted reset finishes the work in progress and reports the interrupt once.
func TestInterruptedReset(t *testing.T) {
	calm(t, func(f *simFleet) {
		before := f.states()
		if err := f.operator("a").apply(context.Background(), 1); err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(context.Background())
		defer cancel()

		h := listener{at: func(v event.Event) {
			if v.Kind == event.ResourceStarted {
				cancel()
			}
		}}
		s := h.open(t, f.operator("b"))
		err := s.Reset(ctx, f.names)
		s.Close()
		if !errors.Is(err, engine.ErrInterrupted) || h.count(event.RunInterrupted, "") != 1 {
			t.Errorf("%v, reported %d times", err, h.count(event.RunInterrupted, ""))
		}

		if h.index(func(v event.Event) bool {
			return (v.Kind == event.StepStarted && v.Host[0] == 'c') || v.Kind == event.StepFailed
		}) >= 0 {
			t.Errorf("another reset started, or a step failed: %+v", h.events)
		}
		if maps.Equal(f.hosts["w3"].state(), before["w3"]) {
			t.Error("an interrupted host was reset completely")
		}
		if err := f.operator("c").reset(context.Background()); err != nil {
			t.Error(err)
		}

		for name, after := range f.states() {
			if !maps.Equal(after, before[name]) {
				t.Errorf("%s was not restored: %v, was %v", name, after, before[name])
			}
		}
	})
}

// Forget drops a removed host from the inventory even if the host is dead or its address now belongs to another
// machine.
func TestForget(t *testing.T) {
	calm(t, func(f *simFleet) {
		if err := f.operator("a").apply(context.Background(), 1); err != nil {
			t.Fatal(err)
		}

		left := f.names[len(f.names)-1]
		f.leave(left)
		other := newSimHost(f, "other")
		old := f.hosts[left]
		f.hosts[left] = other
		before := other.state()
		var h listener
		s := h.open(t, f.operator("b"))
		if err := s.Reset(context.Background(), []string{left}); err == nil ||
			!strings.Contains(err.Error(), "is not the "+left+" that was removed") || !maps.Equal(before,
			other.state()) {
			t.Errorf("another machine: %v", err)
		}

		s.Close()
		f.hosts[left] = old
		old.die()
		s = h.open(t, f.operator("c"))
		if err := s.Reset(context.Background(), []string{left}); err == nil ||
			strings.Contains(err.Error(), "lost the connection to the agent") || !strings.Contains(err.Error(),
			"no route to host") {
			t.Errorf("a dead host: %v", err)
		}

		s.Close()
		s = h.open(t, f.operator("d"))
		if err := s.Forget(context.Background(), []string{"c0"}); err == nil ||
			!strings.Contains(err.Error(), "cannot forget c0") {
			t.Errorf("a host in the file: %v", err)
		}
		if err := s.Forget(context.Background(), []string{left}); err != nil {
			t.Error(err)
		}

		s.Close()
		s = h.open(t, f.operator("e"))
		defer s.Close()
		if p, err := s.Plan(context.Background()); err != nil || !p.Empty() || len(p.Problems) > 0 ||
			slices.Contains(operation.ResettableHosts(s.Session), left) {
			t.Errorf("after Forget: %+v, %v", p, err)
		}
	})
}

// leavesBy is a component that simulates the removal of a host by writing a file on control plane c0.
func leavesBy(w all.Input) (steps []plan.Step, _ []plan.Finding) {
	for _, l := range w.Leaving {
		steps = append(steps, plan.Step{StepID: plan.StepID{Host: "c0", Name: l.Name + " leaves"},
			Disruption: plan.Disruption{Leaves: l.Name}, Order: plan.Order{Requires: first(w, "c0")},
			Resources: []resource.Resource{files.NewFile("/etc/left/"+l.Name, "x")}})
	}
	return steps, nil
}

// TestForgetKeepsOthers drops one of two hosts that await removal from the inventory. The second host must stay in the
// inventory, or it would never be removed.
func TestForgetKeepsOthers(t *testing.T) {
	calm(t, func(f *simFleet) {
		if err := f.operator("a").apply(context.Background(), 1); err != nil {
			t.Fatal(err)
		}

		last := f.names[len(f.names)-2:]
		f.leave(last[0])
		f.leave(last[1])
		s, err := open(context.Background(), f.operator("b").with(leavesBy))
		if err != nil {
			t.Fatal(err)
		}
		if err := s.Forget(context.Background(), last[:1]); err != nil {
			t.Error(err)
		}

		s.Close()
		if s, err = open(context.Background(), f.operator("c").with(leavesBy)); err != nil {
			t.Fatal(err)
		}
		defer s.Close()

		known := operation.ResettableHosts(s.Session)
		if slices.Contains(known, last[0]) || !slices.Contains(known, last[1]) {
			t.Errorf("after forgetting %s, the known hosts are %q", last[0], known)
		}
	})
}

// A host that is never reachable is dialed only once, even if apply plans and runs several times.
func TestDeadHostIsDialledOnce(t *testing.T) {
	calm(t, func(f *simFleet) {
		dead := f.names[len(f.names)-1]
		f.hosts[dead].die()
		var h listener
		s := h.open(t, f.operator("a"))
		err := s.Apply(context.Background(), func(*plan.Plan) error { return nil })
		s.Close()
		if err == nil || strings.Contains(err.Error(), "lost the connection to the agent") ||
			!strings.Contains(err.Error(), dead+": no route to host") {
			t.Errorf("the apply returned %v; want the dial error of %s, and no lost connection", err, dead)
		}
		if n := f.hosts[dead].connections; n != 1 || h.count(event.HostFailed, dead) != 1 {
			t.Errorf("the host was dialed %d times and reported %d times", n, h.count(event.HostFailed, dead))
		}
	})
}

// A skipped worker has no facts, so key rotations wait for it as for any unreachable host.
func TestSkippedWorkerCountsAsUnreachable(t *testing.T) {
	calm(t, func(f *simFleet) {
		worker := f.names[len(f.names)-1]
		var planned, confirmed bool
		s, err := open(context.Background(), f.operator("a").with(func(in all.Input) ([]plan.Step, []plan.Finding) {
			planned = true
			if _, reachable := in.Hosts[worker]; reachable {
				t.Errorf("the components get the facts of %s", worker)
			}
			return nil, nil
		}))
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()

		err = errors.Join(s.Skip(context.Background(), facts.Skipped{{Host: worker, Reason: facts.SkipNotReady}}),
			s.Apply(context.Background(), func(p *plan.Plan) error {
				confirmed = true
				saved, err := p.Save(plan.Saved{})
				if !saved.Skipped.Has(worker) {
					t.Errorf("the saved plan skips %q", saved.Skipped)
				}
				return err
			}))
		if n := f.hosts[worker].connections; err != nil || n != 1 {
			t.Errorf("the apply returned %v after %d connections to %s; want success after 1", err, n, worker)
		}
		if !planned || !confirmed {
			t.Errorf("the apply called the components: %t, and showed its plan: %t; want both", planned, confirmed)
		}
	})
}

func TestExcludedWorkerIsNotDialled(t *testing.T) {
	calm(t, func(f *simFleet) {
		// Only the creation of a cluster queries the excluded workers.
		f.hosts["c0"].must(f.hosts["c0"].machine.Env(nil).Files.Write(facts.FormedFile, resource.Attributes{},
			strings.NewReader("formed\n")))
		worker, o := f.names[len(f.names)-1], f.operator("a").with(nil)
		o.LockFirst = true
		o.Skipped = facts.Skipped{{Host: worker, Reason: facts.SkipExcluded}}
		if err := apply(o); err != nil || f.hosts[worker].connections > 0 {
			t.Errorf("got %v after %d connections", err, f.hosts[worker].connections)
		}
	})
}

// logs.Read explains why a host is unreachable. It reports a lost agent only for a host that was connected before.
func TestLogOfDeadHost(t *testing.T) {
	for _, c := range []struct {
		name     string
		answered bool // whether the host was connected before it died
		says     string
	}{
		{"never reachable", false, "c0: no route to host"},
		{"reachable at first", true, "c0: lost the connection to the agent: "},
	} {
		t.Run(c.name, func(t *testing.T) {
			calm(t, func(f *simFleet) {
				if !c.answered {
					f.hosts["c0"].die()
				}
				var h listener
				s := h.open(t, f.operator("a"))
				defer s.Close()

				if c.answered {
					f.hosts["c0"].die()
				}
				if _, err := logs.Read(context.Background(), s.Session, logs.Request{Host: "c0", Component: "kubelet",
					Lines: 1}); err == nil || !strings.HasPrefix(err.Error(), c.says) {
					t.Errorf("got error %v; want %q", err, c.says)
				}
				if !c.answered {
					return
				}

				f.hosts["c0"].rise(true)
				_, err := logs.Read(context.Background(), s.Session,
					logs.Request{Host: "c0", Component: "kubelet", Lines: 1})
				if _, lost := errors.AsType[*agent.LostError](err); lost {
					t.Errorf("after the host is back, Log returns %v", err)
				}
			})
		})
	}
}

// A reset fails with a remedy if no majority of the control-plane and etcd hosts is reachable.
func TestResetWithoutMostCoreHosts(t *testing.T) {
	calm(t, func(f *simFleet) {
		f.hosts["c0"].die()
		f.hosts["c1"].die()
		if err := f.operator("a").reset(context.Background()); err == nil ||
			!strings.Contains(err.Error(), "remove the permanently lost ones from the cluster file") {
			t.Errorf("without c0 and c1, the reset returned %v; want the advice to remove the lost hosts", err)
		}
	})
}

// LockTimeout limits the wait for another run, and nothing else.
func TestLockTimeout(t *testing.T) {
	for _, c := range []struct {
		name string
		ends time.Duration // when the other run ends
		want string
	}{
		{"the other ends", 30 * time.Second, ""},
		{"the other does not", 5 * time.Minute, "gave up after 1m0s (--lock-timeout)"},
	} {
		calm(t, func(f *simFleet) {
			holder, err := open(context.Background(), f.operator("holder").options(1))
			if err != nil {
				t.Fatal(err)
			}
			if err := holder.Lock(context.Background()); err != nil {
				t.Fatal(err)
			}

			time.AfterFunc(c.ends, holder.Close)
			p := f.operator("waits").options(1)
			p.LockTimeout = time.Minute
			s, err := open(context.Background(), p)
			if err != nil {
				t.Fatal(err)
			}

			asked := false
			err = s.Apply(context.Background(), func(*plan.Plan) error {
				asked = true
				time.Sleep(time.Hour) // the user takes a long time to confirm
				return nil
			})

			s.Close()
			time.Sleep(c.ends)
			if (err == nil) != (c.want == "") ||
				(err != nil && !strings.Contains(err.Error(), c.want)) ||
				asked != (c.want == "") {
				t.Errorf("%s: %v, asked: %v", c.name, err, asked)
			}
		})
	}
}

// An interrupt that arrives after one plan has run and before the next starts is also reported as an interrupt.
func TestInterruptBetweenRounds(t *testing.T) {
	calm(t, func(f *simFleet) {
		ctx, cancel := context.WithCancel(context.Background())
		defer cancel()

		o := f.operator("a")
		rounds := 0
		p := o.with(func(w all.Input) ([]plan.Step, []plan.Finding) {
			rounds++
			if rounds == 2 {
				cancel()
			}
			return o.components(1)(w)
		})

		var h listener
		p.Events = h.record
		s, err := open(context.Background(), p)
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()

		err = s.Apply(ctx, func(*plan.Plan) error { return nil })
		if !errors.Is(err, engine.ErrInterrupted) || h.count(event.RunInterrupted, "") != 1 {
			t.Errorf("%v, reported %d times", err, h.count(event.RunInterrupted, ""))
		}
	})
}

// killAgents kills the agents on the control-plane and etcd hosts.
func (f *simFleet) killAgents() {
	for _, name := range f.names {
		h := f.hosts[name]
		h.mu.Lock()
		var agents []*simAgent
		for a := range h.agents {
			agents = append(agents, a)
		}
		h.mu.Unlock()
		for _, a := range agents {
			if name[0] == 'c' {
				a.kill()
			}
		}
	}
}

// A run loses the locks of all control-plane and etcd hosts before its first step. It takes the locks again, unless
// another run has taken them.
func TestLostLocks(t *testing.T) {
	for _, taken := range []bool{false, true} {
		t.Run(fmt.Sprintf("taken by another=%t", taken), func(t *testing.T) {
			calm(t, func(f *simFleet) {
				loses, err := open(context.Background(), f.operator("loses").options(1))
				if err != nil {
					t.Fatal(err)
				}
				defer loses.Close()

				var others []*session
				start := time.Now()
				err = loses.Apply(context.Background(), func(*plan.Plan) error {
					f.killAgents() // the run has to reconnect to these hosts
					if !taken {
						return nil
					}
					fresh, err := open(context.Background(), f.operator("fresh").options(1))
					if err != nil {
						return err
					}

					others = append(others, fresh)
					ctx, cancel := context.WithTimeout(context.Background(), time.Second)
					defer cancel()
					// The new run gets the locks of the control-plane and etcd hosts, then times out waiting for a
					// worker's lock.
					if err := fresh.Lock(ctx); err == nil || strings.Contains(err.Error(), "another run") {
						return fmt.Errorf("cannot take the locks: %w", err)
					}
					return nil
				})

				for _, o := range others {
					o.Close()
				}

				n, _ := f.written()
				if !taken && err != nil {
					t.Error(err)
				}
				if taken && (err == nil || !strings.Contains(err.Error(), "another run holds the lock on c0") ||
					n > 0) {
					t.Errorf("after %d writes: %v", n, err)
				}

				// The run must not assume that the other run has ended and wait for its agents.
				if took := time.Since(start); took > time.Minute {
					t.Errorf("detecting the other run took %v", took)
				}
			})
		})
	}
}

// The control planes store an exact copy of the cluster file and return it on request.
func TestClusterFileIsRemembered(t *testing.T) {
	calm(t, func(f *simFleet) {
		file := []byte("# ours\nkind: Cluster # \xff\r\n")
		with := func(id string, content []byte) options {
			o := f.operator(id).options(1)
			o.File = content
			return o
		}
		if err := apply(with("a", file)); err != nil {
			t.Fatal(err)
		}

		changes := func(content []byte) (hosts []string) {
			s, err := open(context.Background(), with("b", content))
			if err != nil {
				t.Fatal(err)
			}
			defer s.Close()

			for _, name := range f.names {
				r, err := operation.ReadStoredConfig(context.Background(), s.Session, name, false)
				if plane := strings.HasPrefix(name, "c"); plane && (err != nil || string(r.File) != string(file) ||
					len(r.Inventory.Hosts) != len(f.names)) {
					t.Errorf("%s stores %q, %+v, %v", name, r.File, r.Inventory, err)
				} else if !plane && err == nil {
					t.Errorf("%s stores %q", name, r.File)
				}
			}

			p, err := s.Plan(context.Background())
			if err != nil {
				t.Fatal(err)
			}

			for _, c := range p.Steps {
				if c.HasWork() {
					hosts = append(hosts, c.Host+" "+c.Name)
				}
			}
			return hosts
		}

		if got := changes(file); len(got) > 0 {
			t.Errorf("the stored file still causes changes: %q", got)
		}
		if got := changes(append(file, '\n')); !slices.Equal(got, []string{"c0 cluster file", "c1 cluster file",
			"c2 cluster file"}) {
			t.Errorf("with another file: %q", got)
		}
	})
}

// If no API server can list Pods, the cluster file is not stored as healthy. Hosts without a cluster skip the Pod
// network check.
func TestUnknownPodNetwork(t *testing.T) {
	calm(t, func(f *simFleet) {
		try := func(id string) (healthy bool, err error) {
			o := f.operator(id).options(1)
			o.File = []byte("kind: Cluster\n")
			err = apply(o)
			return f.hosts["c0"].state()["path "+files.HealthyFilePath] != "", err
		}

		f.manifests = map[string]string{"kube-apiserver.yaml": "registry.k8s.io/kube-apiserver:v1.37.1"}
		healthy, err := try("a")
		unknown, ok := errors.AsType[*status.PodNetworkError](err)
		if !ok || unknown.Why != "no API server is ready" || healthy {
			t.Errorf("without a ready API server, got error %v and file stored as healthy: %t", err,
				healthy)
		}
		f.manifests = nil
		if healthy, err := try("b"); err != nil || !healthy {
			t.Errorf("without a cluster, got error %v and file stored as healthy: %t", err, healthy)
		}
	})
}

// options holds the settings of a session and of the apply that it runs.
type options struct {
	engine.Options
	operation.Apply
}

// session runs operations as the commands do.
type session struct {
	*engine.Session
	apply operation.Apply
}

func open(ctx context.Context, o options) (*session, error) {
	s, err := operation.Open(ctx, o.Options)
	return &session{s, o.Apply}, err
}

func (s *session) Plan(ctx context.Context) (*plan.Plan, error) { return s.Session.Plan(ctx, s.apply) }

func (s *session) Apply(ctx context.Context, ask func(*plan.Plan) error) error {
	_, err := s.apply.Run(ctx, s.Session, ask)
	return err
}

func (s *session) Reset(ctx context.Context, names []string) error {
	return operation.Reset{Hosts: names}.Run(ctx, s.Session)
}

func (s *session) Forget(ctx context.Context, names []string) error {
	return operation.Forget{Hosts: names}.Run(ctx, s.Session)
}

// first returns the conditions of a component's first step on a host.
func first(w all.Input, host string) []plan.Prerequisite {
	return component.Context{FirstStep: w.FirstStep}.First(host)
}

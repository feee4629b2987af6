package run_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/run"
	"github.com/kubewright/kubewright/internal/resource"
)

// lab executes plans on fake hosts that the test controls, in fake time.
type lab struct {
	steps   []plan.Step
	changes []plan.StepChange
	groups  []plan.Group
	pacing  plan.Pacing
	missing map[string]string
	skipped facts.Skipped
	blocked []plan.Finding
	options run.Options

	// apply is called to execute each step. If it is nil, each step takes one second.
	apply func(ctx context.Context, step plan.StepID) error
	// inVain makes steps succeed without changing anything.
	inVain bool
	// partly, if not nil, returns a resource that a step changes before it fails.
	partly func() resource.ID
	// check, if not nil, returns the failing probes of a step.
	check func(step plan.StepID) (map[string]string, error)
	// progress and crash are the Progress and the Crash of those probes.
	progress int
	crash    condition.Crash
	// connect, if not nil, returns the error of connecting to a host.
	connect func(host string) error
	// waits names a host for which connecting blocks until the context is done.
	waits string
	// finishing, if not nil, is called when a host is told to finish.
	finishing func(host string)

	mu      sync.Mutex
	start   time.Time
	log     []string // lines such as "3 begin m1 a", each starting with its time in seconds
	busy    map[string]bool
	most    int // maximum number of hosts worked on at once
	removed []resource.ID
	failed  []string // steps with a StepFailed event, such as "m1 a"
	finish  map[string]chan struct{}
}

func id(host, name string) plan.StepID { return plan.StepID{Host: host, Name: name} }

// step adds a step that has work to do.
func (l *lab) step(s plan.Step, change plan.StepChange) {
	l.steps = append(l.steps, s)
	change.Step, change.ID = s, s.StepID
	l.changes = append(l.changes, change)
}

var (
	file = resource.ID{Kind: "file", Name: "/a"}
	adds = plan.StepChange{Changes: []plan.ResourceChange{{Resource: file, Action: plan.Create,
		Changes: []resource.Change{{What: "present"}}}}}
	disrupts = plan.StepChange{Changes: []plan.ResourceChange{{Resource: file, Action: plan.Update,
		Changes: []resource.Change{{What: "restart", Disturbs: true}}}}}
	// repairs is a disruptive change on a host that is already unhealthy.
	repairs = plan.StepChange{Changes: disrupts.Changes,
		Unhealthy: []plan.Remark{{Resource: file, Text: "it fell over"}}}
)

func after(ids ...plan.StepID) []plan.Prerequisite { return []plan.Prerequisite{plan.After(ids...)} }

// run executes the plan. It must be called in a synctest bubble.
func (l *lab) run(t *testing.T, ctx context.Context) (r run.Result, err error) {
	t.Helper()
	l.start = time.Now()
	l.busy = map[string]bool{}
	l.finish = map[string]chan struct{}{}
	hosts := map[string]bool{}
	for _, s := range l.steps {
		hosts[s.Host] = true
	}

	p := &plan.Plan{Steps: l.changes, Graph: l.steps, Groups: l.groups, Missing: l.missing, Problems: l.blocked,
		Hosts: slices.Sorted(maps.Keys(hosts)), Pacing: l.pacing, Skipped: l.skipped}
	o := l.options

	// tests that need a longer healthy period set it themselves
	o.HealthyFor = cmp.Or(o.HealthyFor, time.Nanosecond)
	o.Host = func(ctx context.Context, name string) (run.Host, error) {
		if l.waits == name {
			<-ctx.Done()
			return nil, &agent.LostError{Host: name, Err: errors.New("the handshake was cut")}
		}
		if l.connect != nil {
			if err := l.connect(name); err != nil {
				return nil, err
			}
		}

		l.mu.Lock()
		defer l.mu.Unlock()
		if l.finish[name] == nil {
			l.finish[name] = make(chan struct{})
		}
		return &host{l, name, l.finish[name]}, nil
	}

	var events []event.Event
	o.Events = func(v event.Event) {
		l.mu.Lock()
		defer l.mu.Unlock()
		events = append(events, v)
	}

	r, err = run.Run(ctx, p, o)
	for _, v := range events {
		if v.Time.IsZero() {
			t.Errorf("event without a time: %+v", v)
		}
	}

	begun := map[string]int{}
	for _, v := range events {
		switch v.Kind {
		case event.StepStarted:
			begun[v.Host+" "+v.Step]++
		case event.StepDone:
			if begun[v.Host+" "+v.Step] != 1 {
				t.Errorf("%s %s finished but started %d times", v.Host, v.Step, begun[v.Host+" "+v.Step])
			}
		case event.StepFailed:
			l.failed = append(l.failed, v.Host+" "+v.Step)
		case event.StepRetried, event.StepWaiting, event.RunInterrupted:
			l.log = append(l.log, fmt.Sprintf("%d %s %s: %s", int(v.Time.Sub(l.start).Seconds()), v.Kind, v.Host,
				v.Message))
		}
	}
	return r, err
}

func (l *lab) record(what string, s plan.StepID) {
	l.log = append(l.log, fmt.Sprintf("%d %s %s", int(time.Since(l.start).Seconds()), what, s))
}

// at returns the time of a log line in seconds after the start, or -1 if there is no such line.
func (l *lab) at(what string) int {
	for _, line := range l.log {
		var n int
		if _, rest, _ := strings.Cut(line, " "); rest == what {
			_, _ = fmt.Sscan(line, &n)
			return n
		}
	}
	return -1
}

type host struct {
	l      *lab
	name   string
	finish chan struct{}
}

func (h *host) Apply(ctx context.Context, s plan.Step, progress func(agent.Progress)) error {
	l := h.l
	l.mu.Lock()
	l.record("begin", s.StepID)
	l.busy[h.name] = true
	l.most = max(l.most, len(l.busy))
	l.mu.Unlock()
	did := file
	progress(agent.Progress{Resource: did, Phase: agent.Begin})
	err := error(nil)

	if l.apply != nil {
		err = l.apply(ctx, s.StepID)
	} else {
		time.Sleep(time.Second)
	}
	if err != nil && l.partly != nil {
		did = l.partly()
	}
	if err == nil || l.partly != nil {
		progress(agent.Progress{Resource: did, Phase: agent.End, Changed: !l.inVain})
	}
	l.mu.Lock()
	defer l.mu.Unlock()

	delete(l.busy, h.name)
	l.record("end", s.StepID)
	select {
	case <-h.finish:
		return context.Canceled
	default:
		return err
	}
}

func (h *host) Remove(_ context.Context, ids []resource.ID, _ func(agent.Progress)) error {
	h.l.mu.Lock()
	defer h.l.mu.Unlock()
	h.l.removed = append(h.l.removed, ids...)
	return nil
}

func (h *host) Reset(context.Context, func(agent.Progress)) error {
	h.l.mu.Lock()
	defer h.l.mu.Unlock()
	h.l.record("reset", id(h.name, ""))
	return nil
}

func (h *host) ResetWithData(context.Context, func(agent.Progress)) error {
	h.l.mu.Lock()
	defer h.l.mu.Unlock()
	h.l.record("reset with data", id(h.name, ""))
	return nil
}

func (h *host) Check(_ context.Context, probes []resource.Probe) (condition.Set, error) {
	if h.l.check == nil {
		return nil, nil
	}
	messages, err := h.l.check(id(h.name, probes[0].ID().Name))
	failing := condition.Set{}
	for probe, message := range messages {
		failing[probe] = condition.Condition{Reason: condition.NotReady, Message: message, Progress: h.l.progress,
			Crash: h.l.crash}
	}
	return failing, err
}

func (h *host) Finish() {
	if h.l.finishing != nil {
		h.l.finishing(h.name)
	}
	close(h.finish)
}

// failures formats failed or skipped steps and sorts them.
func failures(list []run.Failure) []string {
	var all []string
	for _, f := range list {
		all = append(all, f.Step.String()+": "+f.Err.Error())
	}
	slices.Sort(all)
	return all
}

func checkLines(t *testing.T, what string, got []string, want ...string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("%s:\n  %s\nwant:\n  %s", what, strings.Join(got, "\n  "), strings.Join(want, "\n  "))
	}
}

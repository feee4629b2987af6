// Package gate keeps a run from succeeding with a change that makes status fail. It records which checks pass before
// the change, and requires them to pass at the end. It knows no particular fault, and changes nothing but its record.
package gate

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
)

const (
	// baselineTime limits the checks before a change, which may be an urgent repair.
	baselineTime = 45 * time.Second
	// grace is the time that a new problem must last. Clients of the API back off for up to a minute.
	grace = time.Minute
	// retryPause is the pause before failed checks are repeated.
	retryPause = 2 * time.Second
	// maxListed limits the problems that an error names.
	maxListed = 5
)

// Record stores the baseline. It is implemented by proof.Prover.
type Record interface {
	StatusBaseline() *facts.StatusBaseline
	StoreStatusBaseline(context.Context, *facts.StatusBaseline) error
}

// Gate serves one command. It is not safe for concurrent use.
type Gate struct {
	target target
	record Record
	allow  condition.Allowed
	// begun is true once the command has announced a change.
	begun bool
}

// New returns the gate of a session that holds the locks. The function lastHealthy returns the last healthy cluster
// file, or nil if that is unknown or the command's own.
func New(s *engine.Session, r Record, lastHealthy func(context.Context) *v1alpha1.Cluster) *Gate {
	return &Gate{target: session{s, lastHealthy}, record: r, allow: s.Allowed()}
}

// BeforeChange records the hosts that a change affects, and must precede each change. The first call also stores the
// baseline. If an unfinished command has left a baseline, that one is kept, because a new baseline would excuse what
// that command broke.
func (g *Gate) BeforeChange(ctx context.Context, hosts []string) {
	isFirst := !g.begun
	g.begun = true

	var b baseline
	stored := g.record.StatusBaseline()
	switch {
	case stored != nil:
		b = decode(*stored)
	case !isFirst: // the first call stored none, and it is too late for a baseline after a change
		return
	default:
		var taken bool
		b, taken = g.takeBaseline(ctx)
		if !taken {
			return
		}
	}

	changedBefore := len(b.changed)
	for _, host := range hosts {
		b.changed[host] = true
	}
	if stored == nil || len(b.changed) > changedBefore { // write only what is new
		g.store(ctx, b.encode())
	}
}

// takeBaseline observes the status before a change, and returns which checks are excused because they do not pass. It
// reports false if no cluster works yet, as during a creation or an outage.
func (g *Gate) takeBaseline(ctx context.Context) (baseline, bool) {
	if !g.target.hasAPI() {
		return baseline{}, false
	}
	limited, cancel := context.WithTimeout(ctx, baselineTime)
	defer cancel()
	before, err := g.target.observe(limited, nil /* file */)
	if err != nil && ctx.Err() == nil {
		g.warn("status cannot be compared after the change, because it could not be read before: " + err.Error())
	}
	if err != nil || !before.hasWorkingNode() {
		return baseline{}, false
	}

	b := baseline{changed: map[string]bool{}, excused: before.notPassed()}
	b.unapplied = g.findUnapplied(limited, before)
	// A check that fails only with the new cluster file is not excused.
	maps.DeleteFunc(b.excused, func(k checkID, _ bool) bool { return b.unapplied[k] })
	return b, true
}

// findUnapplied returns the cluster-wide checks that fail only with the new cluster file. Status tests some settings of
// that file, such as name servers, even before they are applied. A bad new setting then fails in the baseline already,
// and would otherwise be excused as an old problem.
func (g *Gate) findUnapplied(ctx context.Context, before observation) checkSet {
	failing := checkSet{}
	for k := range before.problems() {
		if k.host == "" {
			failing[k] = true
		}
	}
	if len(failing) == 0 {
		return nil
	}

	file := g.target.lastHealthy(ctx)
	if file == nil {
		return nil
	}
	// If a check does not pass with the last healthy file either, the new file is not the cause.
	withOldFile, err := g.target.observe(ctx, file)
	if err != nil || !withOldFile.hasWorkingNode() {
		return nil
	}
	notPassedWithOldFile := withOldFile.notPassed()
	maps.DeleteFunc(failing, func(k checkID, _ bool) bool { return notPassedWithOldFile.covers(k) })
	return failing
}

// Scope states which regressions a command is responsible for. The others stay on record.
type Scope struct {
	// Partial is true if the command does not apply the whole cluster file. It then acts only on Hosts.
	Partial bool
	Hosts   []string
	// Undoes is true for a return to the last healthy file, which does not wait for checks that cannot be made.
	Undoes bool
}

// includes reports whether the command is responsible for a regression of the check k.
func (s Scope) includes(k checkID, b baseline, now observation) bool {
	switch {
	case s.Undoes && now.unknown().covers(k):
		return false
	case !s.Partial:
		return true
	case k.host == "": // a partial command does not answer for settings that it has not applied
		return !b.unapplied[k]
	}
	return slices.Contains(s.Hosts, k.host)
}

// Check returns an *Error if a check that passed in the baseline still fails after the grace period. Otherwise it
// removes the baseline. Without a baseline, it makes no request.
func (g *Gate) Check(ctx context.Context, scope Scope) error {
	stored := g.record.StatusBaseline()
	if stored == nil {
		return nil
	}
	b := decode(*stored)
	v, err := g.await(ctx, b, scope)
	if err != nil {
		return err
	}

	for _, f := range v.accepted {
		g.warn("continuing although status has a new problem: " + describe(f))
	}
	if len(v.failed) == 0 && len(v.outside) == 0 {
		g.store(ctx, nil) // removes the baseline
		return nil
	}

	// Keep the baseline. Its failures are now the current ones, and the earlier ones outside the scope.
	maps.DeleteFunc(b.failed, func(k checkID, _ bool) bool { return !v.outside[k] })
	var findings []plan.Finding
	for _, k := range v.failed.sorted() {
		b.failed[k] = true
		findings = append(findings, v.findings[k])
	}
	g.store(ctx, b.encode())
	if len(findings) == 0 {
		return nil
	}
	return &Error{Findings: findings}
}

// ForgetIfPassing removes the baseline of a canceled command, unless status shows a regression now. Otherwise the
// baseline would grow old, and blame the next change for unrelated faults.
func (g *Gate) ForgetIfPassing(ctx context.Context) {
	stored := g.record.StatusBaseline()
	if stored == nil {
		return
	}

	limited, cancel := context.WithTimeout(ctx, baselineTime)
	defer cancel()
	now, err := g.target.observe(limited, nil /* file */)
	if err == nil && len(decode(*stored).regressions(now)) == 0 {
		g.store(ctx, nil) // removes the baseline
	}
}

// verdict sorts the regressions of one observation.
type verdict struct {
	findings map[checkID]plan.Finding
	// failed holds the regressions that fail the command, and outside those that are outside its scope.
	failed, outside checkSet
	accepted        []plan.Finding
}

// judge sorts the regressions of an observation into those that fail the command, those that the user accepts, and
// those outside the command's scope.
func (g *Gate) judge(b baseline, current observation, scope Scope) verdict {
	v := verdict{findings: b.regressions(current), failed: checkSet{}, outside: checkSet{}}
	for k, f := range v.findings {
		switch {
		case !scope.includes(k, b, current):
			v.outside[k] = true
		case g.allow.AcceptsRegression(k.host):
			v.accepted = append(v.accepted, f)
		default:
			v.failed[k] = true
		}
	}

	// A host that is no longer in the cluster file stays in the cluster until a command applies the whole file. Until
	// then, its earlier failures stay on record as outside the scope.
	for k := range b.failed {
		if scope.Partial && k.host != "" && current.cluster.Host(k.host) == nil {
			v.outside[k] = true
		}
	}
	return v
}

// await repeats the checks until none fails, or one has failed for the whole grace period, and returns the last
// verdict. Problems that keep replacing each other get twice that time.
func (g *Gate) await(ctx context.Context, b baseline, scope Scope) (verdict, error) {
	resumed := g.target.watchPauses()
	clock := newGraceClock(time.Now())
	for attempt := 0; ; attempt++ {
		observedAt := time.Now()
		current, err := g.target.observe(ctx, nil /* file */)
		if err != nil {
			return verdict{}, err
		}
		v := g.judge(b, current, scope)
		if len(v.failed) == 0 {
			return v, nil
		}

		if resumed(ctx) { // the workstation was offline
			observedAt = time.Now()
			clock = newGraceClock(observedAt)
		}
		clock.record(v.failed, observedAt)
		if clock.expired(observedAt) || g.alreadyAwaited(b, v.failed, scope) {
			return v, nil
		}

		failing := v.failed.sorted()
		if attempt == 0 {
			g.target.event(event.Event{Kind: event.Note,
				Message: "waiting for status to be as before the change: " + describe(v.findings[failing[0]])})
		}
		if err := resource.Sleep(ctx, retryPause); err != nil {
			return verdict{}, err
		}
		if err := g.target.refresh(ctx, lists.Map(failing, func(k checkID) string { return k.host })); err != nil {
			return verdict{}, err
		}
	}
}

// alreadyAwaited reports whether one of the checks already failed an earlier command, and nothing has been changed or
// undone since.
func (g *Gate) alreadyAwaited(b baseline, failed checkSet, scope Scope) bool {
	if g.begun || scope.Undoes {
		return false
	}
	for k := range failed {
		if b.failed[k] {
			return true
		}
	}
	return false
}

// graceClock measures how long checks have been failing.
type graceClock struct {
	start time.Time
	// failingSince holds, for each check that fails now, the time since which it has failed without a break.
	failingSince map[checkID]time.Time
}

func newGraceClock(start time.Time) graceClock {
	return graceClock{start: start, failingSince: map[checkID]time.Time{}}
}

// record notes which checks failed in an observation.
func (c graceClock) record(failed checkSet, observed time.Time) {
	maps.DeleteFunc(c.failingSince, func(k checkID, _ time.Time) bool { return !failed[k] })
	for k := range failed {
		if c.failingSince[k].IsZero() {
			c.failingSince[k] = observed
		}
	}
}

// expired reports whether one check has failed for the grace period, or the whole wait has lasted twice as long.
func (c graceClock) expired(now time.Time) bool {
	for _, since := range c.failingSince {
		if now.Sub(since) >= grace {
			return true
		}
	}
	return now.Sub(c.start) >= 2*grace
}

// store only warns of a failure, because a full disk must not prevent repairs.
func (g *Gate) store(ctx context.Context, b *facts.StatusBaseline) {
	if err := g.record.StoreStatusBaseline(ctx, b); err != nil {
		g.warn("a later run will not know whether this change made status fail: " + err.Error())
	}
}

func (g *Gate) warn(message string) {
	g.target.event(event.Event{Kind: event.Warning, Message: message})
}

// Error reports the problems that status did not have before a change.
type Error struct{ Findings []plan.Finding }

func (e *Error) Error() string {
	problems := lists.Map(e.Findings, func(f plan.Finding) string { return f.String() })
	flag := condition.Regression.Flag()
	host := e.Findings[0].Host
	if host != "" && !slices.ContainsFunc(e.Findings, func(f plan.Finding) bool { return f.Host != host }) {
		flag = condition.RegressionFlag(host)
	}
	return fmt.Sprintf("since the change, status reports %s:\n    %s\n    If the change is not the cause, continue "+
		"with %s", words.Count(len(problems), "new problem"),
		strings.Join(words.Truncate(problems, maxListed), "\n    "), flag)
}

// describe returns a finding's text without its remedy.
func describe(f plan.Finding) string {
	f.Remedy = ""
	return f.String()
}

package proof

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/timing"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/drain"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/replicas"
)

// recoveryPause limits the pause between two reads of evicted workloads, which starts at a second.
const recoveryPause = 5 * time.Second

// evictedOutcome is the result of waiting for the workloads that left a host.
type evictedOutcome struct {
	state evictedState
	// err describes the lost workloads.
	err error
}

type evictedState int

const (
	allBack evictedState = iota
	// awaitUncordon means that some are missing while the node is still drained, which says nothing yet.
	awaitUncordon
	// notAllBack also covers workloads that could not be read.
	notAllBack
)

// missingWorkload is an evicted workload that is not back.
type missingWorkload struct {
	before facts.Evicted
	replicas.Recovery
	// stranded is true if its Pods may need a node that the user has cordoned or removed.
	stranded bool
}

func (m missingWorkload) String() string {
	return fmt.Sprintf("%s has %d of %d replicas ready: %s", m.before.Workload, m.Ready, m.Wanted, m.Why)
}

// checkEvicted waits for the workloads that were evicted from a host, by this command or an earlier one. If lenient is
// true, it waits only briefly, and leaves the verdict to a later check.
func (p *Prover) checkEvicted(ctx context.Context, host string, lenient bool) evictedOutcome {
	stored, exists := p.record.current().Evictions[host]
	if !exists {
		return evictedOutcome{state: allBack}
	}

	missing, drained, err := p.awaitWorkloads(ctx, host, stored, func(m missingWorkload) time.Duration {
		return p.patienceFor(host, stored, m, lenient)
	})
	switch {
	case ctx.Err() != nil:
		return evictedOutcome{state: notAllBack}
	case err != nil && lenient: // a later check reads the workloads again
		return evictedOutcome{state: notAllBack}
	case err != nil:
		return p.unreadable(ctx, host, stored, err)
	case drained && len(missing) > 0:
		return evictedOutcome{state: awaitUncordon}
	case drained: // keep the recorded replica counts, because the node is not back in service yet
		return evictedOutcome{state: allBack}
	case lenient && len(missing) > 0:
		return evictedOutcome{state: notAllBack}
	}

	// Only the lost workloads stay on record.
	lost := p.warnOrBlame(host, missing)
	stored.Workloads = lists.Map(lost, func(m missingWorkload) facts.Evicted { return m.before })
	stored.Failure = strings.Join(words.Truncate(lists.Map(lost, missingWorkload.String), maxStored), "; ")
	stored.Tested = true
	p.storeEvictions(ctx, host, stored)

	switch {
	case len(lost) > 0:
		return evictedOutcome{state: notAllBack, err: lostWorkloadsError(host, stored)}
	case len(missing) > 0:
		return evictedOutcome{state: notAllBack}
	}
	return evictedOutcome{state: allBack}
}

// unreadable returns the outcome for workloads that cannot be read. A known regression stands.
func (p *Prover) unreadable(ctx context.Context, host string, stored facts.Evictions, err error) evictedOutcome {
	accepted := p.allow.AcceptsRegression(host)
	if stored.Failure != "" && !accepted {
		return evictedOutcome{state: notAllBack, err: lostWorkloadsError(host, stored)}
	}

	p.warn(host, "cannot check whether the Pods that left %s are back: %v", host, err)
	if accepted { // otherwise the record stays for Settle or the next command
		p.storeEvictions(ctx, host, facts.Evictions{})
	}
	return evictedOutcome{state: notAllBack}
}

func lostWorkloadsError(host string, stored facts.Evictions) error {
	return fmt.Errorf("since the drain of %s, %s\n    Repair the workload, then run the command again. To continue "+
		"without it, add %s", host, stored.Failure, condition.RegressionFlag(host))
}

// warnOrBlame returns the missing workloads that stop the rollout, and warns of the others. It adds those that only
// have too few replicas to p.short. Later drains take no Pod from them, so that losses cannot add up.
func (p *Prover) warnOrBlame(host string, missing []missingWorkload) (lost []missingWorkload) {
	for _, m := range missing {
		excused := m.stranded || p.accepts(host, m.before.Workload)
		if m.Lost() && !excused {
			lost = append(lost, m)
			continue
		}

		p.warn(host, "continuing although %s", m)
		if !excused {
			p.short.Store(m.before.UID, m.before.Ready)
		}
	}
	return lost
}

func (p *Prover) accepts(host, workload string) bool {
	return p.allow.AcceptsRegression(host) || p.allow.AcceptsLossOf(workload)
}

// patienceFor returns how long a missing workload is awaited. The full time is spent only where it decides the verdict.
func (p *Prover) patienceFor(host string, stored facts.Evictions, m missingWorkload, lenient bool) time.Duration {
	deadline := cmp.Or(stored.Timeout, drain.DefaultTimeout)
	accepted := p.accepts(host, m.before.Workload)
	failedBefore := stored.Failure != ""
	switch {
	case m.stranded, failedBefore && accepted, lenient && m.State != replicas.Starting:
		return 0 // the workload is excused, or a later check decides
	case failedBefore && stored.Tested && !p.rollsBack(): // this command has already waited for it
		return 0
	case accepted, lenient, failedBefore && !p.rollsBack():
		return min(deadline, timing.Recovery)
	}
	return deadline
}

// awaitWorkloads returns the evicted workloads that did not come back in time. It does not wait if the node is still
// drained, because they may need that node.
func (p *Prover) awaitWorkloads(ctx context.Context, host string, stored facts.Evictions,
	patience func(missingWorkload) time.Duration) (missing []missingWorkload, drained bool, err error) {
	awaited := stored.Workloads
	announced := map[replicas.State]bool{}
	start := time.Now()
	lastAnswer := time.Now() // the last time that the API responded
	for pause := time.Second; ; pause = min(pause+pause/4, recoveryPause) {
		missing, drained, err = p.readMissing(ctx, host, awaited)
		// Give up on the API after timing.Recovery, or at once if another wait already has.
		apiLost := err != nil && (p.apiLost.Load() || time.Since(lastAnswer) >= timing.Recovery)
		p.apiLost.Store(apiLost)
		if drained || apiLost {
			return missing, drained, err
		}

		if err == nil {
			lastAnswer = time.Now()
			awaited = lists.Map(missing, func(m missingWorkload) facts.Evicted { return m.before })
			// Keep waiting while any missing workload has time left.
			m, keepWaiting := lists.Find(missing,
				func(m missingWorkload) bool { return time.Since(start) < patience(m) })
			if !keepWaiting {
				return missing, false, nil
			}
			if !announced[m.State] && time.Since(start) >= recoveryPause {
				announced[m.State] = true
				p.events(event.Event{Kind: event.Note, Host: host,
					Message: fmt.Sprintf("waiting up to %s for evicted Pods: %s", patience(m), m)})
			}
		}

		if err := resource.Sleep(ctx, pause); err != nil {
			return nil, false, err
		}
	}
}

// readMissing returns the workloads that are not back now, and whether the node is still drained.
func (p *Prover) readMissing(ctx context.Context, host string,
	awaited []facts.Evicted) (missing []missingWorkload, drained bool, err error) {
	later := p.laterDrains(host)

	var report drain.RecoveryFound
	if err := p.tester.queryAPI(ctx, anyControlPlane, podTime, &report, func(api kubeapi.API) drain.RecoveryReport {
		return drain.RecoveryReport{API: api, Node: host, Evicted: awaited}
	}); err != nil {
		return nil, false, err
	}

	for i, recovery := range report.Workloads[:min(len(report.Workloads), len(awaited))] {
		// Replicas that later drains are evicting are left to the checks of those drains.
		awaitsLaterDrains := !recovery.Lost() && recovery.Ready+countLeaving(awaited[i], later) >= recovery.Wanted
		if !recovery.Back() && !awaitsLaterDrains {
			nodeCordonedOrGone := report.Closed
			stranded := nodeCordonedOrGone && recovery.State == replicas.Unschedulable
			missing = append(missing, missingWorkload{before: awaited[i], Recovery: recovery, stranded: stranded})
		}
	}
	return missing, report.Drained, nil
}

// laterDrains returns the unfinished drains that this command began after that of a host. Their checks compare the
// total with the same first count, so the host need not wait for the Pods that they evict.
func (p *Prover) laterDrains(host string) (later []facts.Evictions) {
	ownNumber, drained := p.drainBegan(host)
	for other, evictions := range p.record.current().Evictions {
		if number, found := p.drainBegan(other); drained && found && number > ownNumber && evictions.Failure == "" {
			later = append(later, evictions)
		}
	}
	return later
}

// countLeaving counts the Pods of a workload that drains evict, as far as their baselines are no lower.
func countLeaving(e facts.Evicted, drains []facts.Evictions) (count int) {
	for _, d := range drains {
		if other := baselineIn(d, e); other.Ready >= e.Ready {
			count += other.Leaving
		}
	}
	return count
}

// baselineIn returns a drain's entry for the same workload, or the zero value.
func baselineIn(d facts.Evictions, e facts.Evicted) facts.Evicted {
	return lists.First(d.Workloads, func(other facts.Evicted) bool { return other.UID == e.UID })
}

// storeEvictions stores a host's entry, or removes it if it has no workloads.
func (p *Prover) storeEvictions(ctx context.Context, host string, e facts.Evictions) {
	if _, exists := p.record.current().Evictions[host]; !exists && len(e.Workloads) == 0 {
		return
	}

	if err := p.record.update(ctx, func(proofs *facts.Proofs) {
		delete(proofs.Evictions, host)
		if len(e.Workloads) > 0 {
			proofs.Evictions[host] = e
		}
	}); err != nil {
		p.warn(host, "a later run will not know which Pods left %s: %v", host, err)
	}
}

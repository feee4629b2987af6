package proof

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/run"
	"github.com/kubewright/kubewright/internal/resource/probe/testpod"
)

// reuseTime limits the age of a passed check that serves as the baseline of the host's next change.
const reuseTime = 2 * time.Minute

// Begin implements run.Prover. Before a host changes, it stores what works there, unless a check is already pending,
// and adds the change to the host's record.
func (p *Prover) Begin(ctx context.Context, host string, change run.Change) {
	s := p.hosts[host]
	s.mu.Lock()
	defer s.mu.Unlock()

	pending, exists := p.record.current().Pending[host]
	switch {
	case !exists:
		pending = p.baseline(ctx, s)
	case s.isNode() && s.unchangedSinceProof():
		p.renewWatch(ctx, host, &pending)
	}
	pending.Images = p.pullableImages(ctx, host, pending, change)
	if ctx.Err() != nil {
		return
	}

	s.changedAt = time.Now()
	s.hostPassed = nil
	if len(change.Settings) > 0 {
		s.unverified = nil
	}
	p.postponed.Delete(host)

	// Corrected lists the steps that a rollback has changed since the host failed. A change by any other command
	// removes the step from that list, because it may apply a second bad value.
	step := string(change.Step)
	pending.Corrected = lists.Filter(pending.Corrected, func(other string) bool { return other != step })
	if pending.Failure.Failed() && p.rollsBack() {
		pending.Corrected = append(pending.Corrected, step)
	}

	pending.Canary = pending.Canary || change.Canary
	pending.Steps = lists.AppendNew(slices.Clip(pending.Steps), step)
	pending.Resources = union(pending.Resources, change.Resources, maxStored)
	pending.Settings = union(pending.Settings, change.Settings, maxSettings)
	p.store(ctx, host, &pending)
}

// union returns the distinct names of two lists, up to a limit.
func union(a, b []string, limit int) []string {
	all := lists.AppendNew(slices.Clip(a), b...)
	return all[:min(len(all), limit)]
}

// renewWatch updates the watched Pods before a host with a pending proof changes again. It drops those that have
// terminated, because not even undoing the earlier change brings them back.
func (p *Prover) renewWatch(ctx context.Context, host string, pending *facts.PendingProof) {
	result := Result{}
	request := watching(host, *pending)
	request.Baseline = true
	state := p.tester.readNode(ctx, result, request)
	if result[facts.CheckNode].Reason == condition.NotChecked { // the API is unavailable
		// An empty boot ID looks like a reboot to the check, which then does not blame the host for terminated Pods.
		pending.BootID = ""
		return
	}

	pending.Watched = state.Stable
	pending.BootID = state.BootID
	pending.DaemonSets = lists.AppendNew(slices.Clip(pending.DaemonSets), state.DaemonSets...)

	// Forget which Pods failed the last check, but keep watching the unready Pods that can still recover.
	pending.Pods = nil
	for _, pod := range state.Unready {
		if !pod.Terminated {
			pending.Watched = append(pending.Watched, pod.UID)
		}
	}
}

// baseline tests a host before a change, and returns a record of the checks that pass. It warns if some do not.
func (p *Prover) baseline(ctx context.Context, s *subject) (pending facts.PendingProof) {
	result := Result{}
	if time.Since(s.passedAt) < reuseTime { // checks that have passed recently are not repeated
		maps.Copy(result, s.lastPassed)
	}

	if !result.passed(facts.CheckLogin) {
		result[facts.CheckLogin], _ = p.login(ctx, s.name)
	}
	if result[facts.CheckLogin].Reason == condition.NotChecked {
		// The login failed on the way to the host. It counts as passed, because this command's first login worked.
		result[facts.CheckLogin] = condition.Condition{}
	}
	if s.isNode() {
		result = p.nodeBaseline(ctx, s, result, &pending)
	}

	if v := result.Verdict(); v.Failed() && ctx.Err() == nil {
		if v.Reason != condition.NotChecked {
			v.Condition = v.Prefixed("even before it, ")
		}
		p.warnUnproven(s, v)
	}

	podStart := judge(result, expectation{checks: []facts.ProofCheck{facts.CheckStart}})
	if podStart.Failed() && !podStart.Inconclusive {
		// No Pod starts, so keep only the login: the API shows a node and its Pods as ready for a while after its
		// kubelet or runtime has died.
		result = Result{facts.CheckLogin: result[facts.CheckLogin]}
	}
	pending.Passed = result.Passed()
	return pending
}

// nodeBaseline records a node's ready Pods in pending, and returns result with the checks of the node and of a test Pod
// added. If the node fails its check or cannot be checked, it returns only that check and the login.
func (p *Prover) nodeBaseline(ctx context.Context, s *subject, result Result, pending *facts.PendingProof) Result {
	// Until the member is repaired, a test Pod would only delay that repair.
	if s.lostEtcdMember && !p.tester.ownAPIResponds(ctx, s.name) {
		return Result{facts.CheckLogin: result[facts.CheckLogin],
			facts.CheckNode: condition.New(condition.NotChecked, "", "its kubelet's API server is down")}
	}

	state := p.tester.readNode(ctx, result, testpod.Node{Name: s.name, Baseline: true})
	pending.Watched = state.Stable
	pending.DaemonSets = state.DaemonSets
	pending.BootID = state.BootID
	pending.MaxPods = state.MaxPods

	// In the last two cases the node works again only after other hosts have changed too. It is left unchecked,
	// because waiting for it would block those changes.
	switch {
	case !result.passed(facts.CheckNode): // keep the reason why it fails
	case !slices.Contains(state.Addresses, s.address):
		result[facts.CheckNode] = condition.New(condition.NotChecked, "", "the node's address changes")
	case s.changesAPIServer:
		result[facts.CheckNode] = condition.New(condition.NotChecked, "", "its kubelet moves to another API server")
	}
	if !result.passed(facts.CheckNode) {
		return Result{facts.CheckLogin: result[facts.CheckLogin], facts.CheckNode: result[facts.CheckNode]}
	}

	result[facts.CheckReadyPods] = condition.Condition{} // passes, because only Pods that are ready now are watched
	if !result.passed(facts.CheckStart) {
		p.tester.testPod(ctx, result, s.name, 0 /* patience */)
	}
	return result
}

package proof

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/inventory"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/run"
	"github.com/kubewright/kubewright/internal/resource"
)

const (
	// reuseTime is how long a passed proof serves as the state before the host's next change.
	reuseTime = 2 * time.Minute
	// maxStored limits the resources and the Pods in a host's record.
	maxStored = 5
	// maxSettings limits the settings in a host's record.
	maxSettings = 100
)

// Prover implements run.Prover for one command.
type Prover struct {
	tester *Tester
	record *record
	events event.Sink
	// allow turns regressions into warnings.
	allow   condition.Allowed
	started time.Time
	hosts   map[string]*subject
	// abandoned holds the UIDs of the evicted workloads that the user knows to be late.
	abandoned sync.Map
	// apiLost is true from a vain wait for the API until its next answer, so that not every drained node repeats it.
	apiLost atomic.Bool
	// rollback is true if the command returns to the last healthy file, so known failures get time to end.
	rollback bool
}

// subject is a host that belonged to the running cluster when the command started.
type subject struct {
	name string
	// address is the address that the node should have. It is empty if the host is no joined node.
	address string
	// changesAPIServer is true if the host gains or loses its own API server, which its kubelet uses.
	changesAPIServer bool

	// mu is held during a test, and guards the remaining fields.
	mu sync.Mutex
	// changed is when the host's latest step started. It is zero if the host is unchanged since its last test.
	changed time.Time
	// settings holds the desired state of the pending proof's settings, as far as the latest plan found them in effect.
	settings []resource.Resource
	// unverified is the record of an earlier command, for as long as this one cannot check its settings.
	unverified *facts.PendingProof
	// last is the latest result without a failure, from the time passed.
	last   Result
	passed time.Time
	// skipsPods is true during a test that does not wait for unready Pods.
	skipsPods bool
	// revertAccepted is true once this command has accepted that a setting changed back.
	revertAccepted bool
	// warned holds the checks that the user knows to be unproven.
	warned []facts.ProofCheck
}

// NewProver returns a prover for the hosts as they are before a command changes them.
func NewProver(f Fleet, c *cluster.Cluster, hosts map[string]facts.Host, events event.Sink,
	allow condition.Allowed) *Prover {
	c = inventory.WithInternalAddresses(c, hosts)
	// A renamed machine leaves under its old name, and joins as a new host.
	renamed, hosts := inventory.RenamedHosts(c, hosts, nil), maps.Clone(hosts)
	for name := range renamed {
		hosts[name] = facts.Host{}
	}
	p := &Prover{tester: NewTester(f, c, hosts), events: events, allow: allow, started: time.Now(),
		hosts:  map[string]*subject{},
		record: &record{fleet: f, proofs: Stored(c, hosts), outsideFile: storedOutsideFile(c, hosts)}}
	running := inventory.Bootstrapped(hosts)
	for _, h := range c.Hosts {
		of, reachable := hosts[h.Name]
		earlier, pending := p.record.proofs.Pending[h.Name]
		if of.Identity.Cluster != "" && (running || pending) || pending && !reachable {
			p.hosts[h.Name] = &subject{name: h.Name}
			if earlier.Canary && len(earlier.Settings) > 0 || earlier.Failure.Reason == condition.Reverted {
				earlier.Steps = ConfiguringSteps(earlier) // an interrupted reboot must not hold up its own resumption
				p.hosts[h.Name].unverified = &earlier
			}
			if c.IsNode(h) && of.Kubernetes.Joined {
				p.hosts[h.Name].address = cluster.NodeAddress(h)
				p.hosts[h.Name].changesAPIServer =
					slices.Contains(h.Roles, v1alpha1.ControlPlane) != component.HasAPIServer(of)
			}
		}
	}
	for _, h := range c.CoreHosts() {
		if hosts[h.Name].Identity.ClusterName == c.Name {
			p.record.keepers = append(p.record.keepers, h.Name)
		}
	}
	return p
}

// Covers implements run.Prover.
func (p *Prover) Covers(host string) bool { return p.hosts[host] != nil }

// Pending implements run.Prover.
func (p *Prover) Pending() map[string]facts.PendingProof { return p.record.current().Pending }

// Before implements run.Prover.
func (p *Prover) Before(ctx context.Context, host string, change run.Change) {
	s := p.hosts[host]
	s.mu.Lock()
	defer s.mu.Unlock()
	pending, exists := p.Pending()[host]
	switch {
	case !exists:
		pending = p.baseline(ctx, s)
	case s.changed.IsZero() && s.address != "":
		p.renewWatch(ctx, host, &pending)
	}
	pending.Images = p.pullableImages(ctx, host, pending, change)
	if ctx.Err() != nil {
		return
	}
	s.changed = time.Now()
	if len(change.Settings) > 0 {
		s.unverified = nil
	}
	pending.Canary = pending.Canary || change.Canary
	if pending.Failure.Failed() {
		pending.Corrected = lists.AppendNew(slices.Clip(pending.Corrected), string(change.Step))
	}
	pending.Steps = lists.AppendNew(slices.Clip(pending.Steps), string(change.Step))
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
	r := Result{}
	state := p.tester.testNode(ctx, r, host, *pending)
	if r[facts.CheckNode].Reason == condition.NotChecked {
		pending.BootID = "" // as after a reboot, no terminated Pod counts
		return
	}
	pending.Watched, pending.BootID, pending.Pods = state.Stable, state.BootID, nil
	for _, pod := range state.Unready {
		if !pod.Terminated {
			pending.Watched = append(pending.Watched, pod.UID)
		}
	}
}

// baseline finds out what works on a host, and warns of the rest.
func (p *Prover) baseline(ctx context.Context, s *subject) (pending facts.PendingProof) {
	r := Result{}
	if time.Since(s.passed) < reuseTime {
		maps.Copy(r, s.last)
	}
	if !r.passed(facts.CheckLogin) {
		if r[facts.CheckLogin], _ = p.login(ctx, s.name); r[facts.CheckLogin].Reason == condition.NotChecked {
			r[facts.CheckLogin] = condition.Condition{} // the host accepted this command's first login
		}
	}
	if s.address != "" {
		state := p.tester.testNode(ctx, r, s.name, pending)
		pending.Watched, pending.BootID, pending.MaxPods = state.Stable, state.BootID, state.MaxPods
		// After these changes, the node works only once other hosts have had their turns, which a test would block.
		switch {
		case !r.passed(facts.CheckNode):
		case !slices.Contains(state.Addresses, s.address):
			r[facts.CheckNode] = condition.New(condition.NotChecked, "", "the node's address changes")
		case s.changesAPIServer:
			r[facts.CheckNode] = condition.New(condition.NotChecked, "", "its kubelet moves to another API server")
		}
		if !r.passed(facts.CheckNode) {
			r = Result{facts.CheckLogin: r[facts.CheckLogin], facts.CheckNode: r[facts.CheckNode]}
		} else if r[facts.CheckReadyPods] = (condition.Condition{}); !r.passed(facts.CheckStart) {
			p.tester.testPod(ctx, r, s.name)
		}
	}
	if v := r.Verdict(); v.Failed() && ctx.Err() == nil {
		if v.Reason != condition.NotChecked {
			v.Condition = v.Prefixed("even before it, ")
		}
		p.warnUnproven(s, v)
	}
	if v := judge(r, expectation{checks: []facts.ProofCheck{facts.CheckStart}}); v.Failed() && !v.Inconclusive {
		// The API shows a node and its Pods as ready for a while after its kubelet or runtime has died.
		r = Result{facts.CheckLogin: r[facts.CheckLogin]}
	}
	pending.Passed = r.Passed()
	return pending
}

// After implements run.Prover.
func (p *Prover) After(ctx context.Context, host string, settings ...resource.Resource) (proven bool, err error) {
	s := p.hosts[host]
	s.mu.Lock()
	defer s.mu.Unlock()
	return p.after(ctx, s, settings)
}

// after tests a host. The caller holds its lock.
func (p *Prover) after(ctx context.Context, s *subject, settings []resource.Resource) (proven bool, err error) {
	host := s.name
	pending, exists := p.Pending()[host]
	if !exists {
		return false, nil
	}
	start := time.Now()
	o := p.await(ctx, s, &pending)
	if !o.Failed() && o.result.passed(facts.CheckStart) {
		o.Condition = p.reverted(ctx, host, slices.Concat(settings, s.settings))
	}
	if o.lost == nil && (!o.Failed() || o.Inconclusive) {
		if failure := p.pullFailure(ctx, host, pending.Images); failure.Failed() {
			o.Verdict = Verdict{Condition: failure}
		}
	}
	pending.Tested = true
	if ctx.Err() != nil {
		return false, ctx.Err()
	}
	changed := !s.changed.IsZero()
	s.changed, s.passed = time.Time{}, time.Time{}
	failure := &RegressionError{Host: host, PendingProof: pending}
	switch {
	case o.lost != nil && !changed && !pending.Canary && !pending.Failure.Failed():
		return false, nil // the change works on other hosts, so this one is only tested when it is back
	case o.lost != nil:
		failure.lost = o.lost
	case o.Failed() && !o.Inconclusive:
		failure.Failure, failure.Pods, failure.Check = o.Condition, o.unready, o.Check
	case o.Failed() && !changed && pending.Failure.Failed(): // nothing suggests that the known fault has ended
	case o.Failed():
		p.warnUnproven(s, o.Verdict)
		failure = nil
	default:
		if failure = nil; !o.result.Verdict().Failed() {
			s.last, s.passed = o.result, time.Now()
		}
		if pending.Canary && o.result.passed(facts.CheckStart) {
			p.events(event.Event{Kind: event.Note, Host: host, Elapsed: time.Since(start),
				Message: "a test Pod works as before the change"})
		}
	}
	// Every round applies a reverted setting again, so accepting that each time would never end.
	reverted := failure != nil && o.Reason == condition.Reverted
	if reverted {
		failure.recurs = s.revertAccepted
	}
	if p.allow.AcceptsRegression(host) && (failure == nil || !failure.recurs) {
		s.unverified, s.revertAccepted = nil, s.revertAccepted || reverted
	} else if failure != nil {
		p.store(ctx, host, &failure.PendingProof)
		return false, failure
	}
	if failure != nil {
		p.warn(host, "continuing although on %s, %s", host, failure.summary())
	}
	p.store(ctx, host, s.unverified)
	s.settings = nil
	return failure == nil && o.result.passed(facts.CheckStart), nil
}

// Settle tests the hosts whose proof is still pending when no changes remain, so that a broken host never counts as
// success. It forgets hosts that were reset.
func (p *Prover) Settle(ctx context.Context) []run.Failure {
	hosts := slices.Sorted(maps.Keys(p.Pending()))
	failures := make([]run.Failure, len(hosts))
	var tests sync.WaitGroup
	for i, host := range hosts {
		if !p.Covers(host) {
			p.store(ctx, host, nil)
			continue
		}
		tests.Go(func() {
			failures[i].Step = plan.StepID{Host: host, Name: run.ProofStep}
			_, failures[i].Err = p.After(ctx, host)
		})
	}
	tests.Wait()
	for _, host := range slices.Sorted(maps.Keys(p.record.current().Evictions)) {
		failures = append(failures,
			run.Failure{Step: plan.StepID{Host: host, Name: run.ProofStep}, Err: p.AfterDrain(ctx, host)})
	}
	p.tester.awaitDeletions(ctx)
	return slices.DeleteFunc(failures, func(f run.Failure) bool { return f.Err == nil })
}

// ForgetUntested drops the pending proofs of the given steps, which were canceled. Known regressions stay.
func (p *Prover) ForgetUntested(ctx context.Context, steps ...plan.Key) {
	other := func(step string) bool { return !slices.Contains(steps, plan.Key(step)) }
	for host, pending := range p.Pending() {
		if !pending.Failure.Failed() && !slices.ContainsFunc(pending.Steps, other) {
			p.store(ctx, host, nil)
		}
	}
}

// store only warns of a failure, because a full disk must not prevent repairs.
func (p *Prover) store(ctx context.Context, host string, pending *facts.PendingProof) {
	if err := p.record.set(ctx, host, pending); err != nil {
		p.warn(host, "a later run will not know whether %s passed its test: %v", host, err)
	}
}

func (p *Prover) warnUnproven(s *subject, v Verdict) {
	if !slices.Contains(s.warned, v.Check) {
		s.warned = append(s.warned, v.Check)
		p.warn(s.name, "the change to %s cannot be fully tested: %s", s.name, v.Message)
	}
}

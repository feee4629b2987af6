package proof

import (
	"context"
	"fmt"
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
	// maxStored limits the resources and the Pods in a host's record.
	maxStored = 5
	// maxSettings limits the settings in a host's record.
	maxSettings = 100
)

// Prover implements run.Prover and engine.ClusterProver for one command.
type Prover struct {
	tester *Tester
	record *record
	events event.Sink
	// allow turns regressions into warnings.
	allow   condition.Allowed
	started time.Time
	hosts   map[string]*subject
	cluster clusterProof

	// drains holds, by node, the number of its drain among the drainCount that this command has begun.
	drains     sync.Map
	drainCount atomic.Int64
	// short holds, by UID, the first count of each workload that has come back with fewer replicas.
	short sync.Map
	// postponed holds the hosts whose remaining checks only Settle can decide. They hold no step back.
	postponed sync.Map
	// apiLost is true from a vain wait for the API until its next answer, so that not every drained node repeats it.
	apiLost atomic.Bool
	// rollback is the record at the start of a command that returns to the last healthy file, and otherwise nil.
	rollback *facts.Proofs
}

// subject is a host that belonged to the running cluster when the command started.
type subject struct {
	name string
	// address is the address that the node should have. It is empty if the host is no joined node.
	address string
	// changesAPIServer is true if the host gains or loses its own API server, which its kubelet uses.
	changesAPIServer bool
	// lostEtcdMember is true if the host's API server and etcd member were down when the command started.
	lostEtcdMember bool

	// mu is held during a check, and guards the remaining fields.
	mu sync.Mutex
	// changedAt holds the start of the host's latest step. It is zero if the host is unchanged since its last check.
	changedAt time.Time
	// settings holds the desired state of the pending proof's settings, as far as the latest plan found them in effect.
	settings []resource.Resource
	// unverified is the record of an earlier command, for as long as this one cannot check its settings.
	unverified *facts.PendingProof
	// lastPassed is the latest result without a failure, and passedAt its time.
	lastPassed Result
	passedAt   time.Time
	// hostPassed is not nil from the end of a successful run.HostProof until the next change.
	hostPassed *hostPass
	// revertAccepted is true once this command has accepted that a setting changed back.
	revertAccepted bool
	// warned holds the checks that the user knows to be unproven.
	warned []facts.ProofCheck
}

// isNode reports whether the host has joined the cluster as a node.
func (s *subject) isNode() bool { return s.address != "" }

// unchangedSinceProof reports whether this command has not changed the host since its last check, or at all. The caller
// must hold s.mu.
func (s *subject) unchangedSinceProof() bool { return s.changedAt.IsZero() }

// NewProver returns a prover for the hosts as they are before a command changes them.
func NewProver(f Fleet, c *cluster.Cluster, hosts map[string]facts.Host, events event.Sink,
	allow condition.Allowed) *Prover {
	c = inventory.Resolve(c, hosts)
	// A renamed machine leaves under its old name and joins as a new host, so the facts under its new name are cleared.
	renamed := inventory.RenamedHosts(c, hosts, nil /* forget */)
	hosts = maps.Clone(hosts)
	for name := range renamed {
		hosts[name] = facts.Host{}
	}
	prover := &Prover{tester: NewTester(f, c, hosts), events: events, allow: allow, started: time.Now(),
		hosts:  map[string]*subject{},
		record: &record{fleet: f, proofs: Stored(c, hosts), outsideFile: storedOutsideFile(c, hosts)}}
	prover.cluster.tester = prover.tester
	prover.cluster.inherited = prover.record.proofs.Cluster != nil

	clusterRuns := inventory.Bootstrapped(hosts)
	for _, h := range c.Hosts {
		hostFacts, reachable := hosts[h.Name]
		earlier, hasPendingProof := prover.record.proofs.Pending[h.Name]
		isMember := hostFacts.Identity.Cluster != ""
		// An earlier command's check stays pending unless the host is known to have left the cluster.
		keepsPendingProof := hasPendingProof && (isMember || !reachable)
		if (isMember && clusterRuns) || keepsPendingProof {
			prover.hosts[h.Name] = newSubject(c, h, hostFacts, earlier)
		}
	}

	// The control plane and etcd hosts that already belong to this cluster store the record.
	for _, h := range c.CoreHosts() {
		if hosts[h.Name].Identity.ClusterName == c.Name {
			prover.record.keepers = append(prover.record.keepers, h.Name)
		}
	}
	return prover
}

// newSubject returns the state of a host that is tested. earlier is the test that an earlier command left pending, or
// the zero value.
func newSubject(c *cluster.Cluster, h v1alpha1.Host, hostFacts facts.Host, earlier facts.PendingProof) *subject {
	s := &subject{name: h.Name}
	if (earlier.Canary && len(earlier.Settings) > 0) || earlier.Failure.Reason == condition.Reverted {
		earlier.Steps = ConfiguringSteps(earlier) // an interrupted reboot must not hold up its own resumption
		s.unverified = &earlier
	}
	if c.IsNode(h) && hostFacts.Kubernetes.Joined {
		s.address = cluster.NodeAddress(h)
		s.changesAPIServer = slices.Contains(h.Roles, v1alpha1.ControlPlane) != component.HasAPIServer(hostFacts)
		s.lostEtcdMember = component.HasAPIServer(hostFacts) && c.MainEtcd().HasHost(h.Name) &&
			!hostFacts.Kubernetes.API && !hostFacts.Kubernetes.Etcd.Quorum
	}
	return s
}

// Covers implements run.Prover.
func (p *Prover) Covers(host string) bool { return p.hosts[host] != nil }

// Pending implements run.Prover.
func (p *Prover) Pending() []run.Proof {
	record := p.record.current()
	checks := p.cluster.guards(record.Cluster)
	for _, host := range pendingHosts(record) {
		if _, postponed := p.postponed.Load(host); !postponed {
			checks = append(checks, proofOf(host, record))
		}
	}
	return checks
}

func pendingHosts(record facts.Proofs) []string {
	hosts := slices.AppendSeq(slices.Collect(maps.Keys(record.Pending)), maps.Keys(record.Evictions))
	slices.Sort(hosts)
	return slices.Compact(hosts)
}

// proofOf combines a host's entries in the record into its check: a run.HostProof if a change is untested, and
// otherwise a run.WorkloadsProof for the Pods that were evicted.
func proofOf(host string, record facts.Proofs) run.Proof {
	keys := func(steps []string) []plan.Key {
		return lists.Map(steps, func(s string) plan.Key { return plan.Key(s) })
	}
	c := run.Proof{Kind: run.WorkloadsProof, Host: host}
	if pending, exists := record.Pending[host]; exists {
		c = run.Proof{Kind: run.HostProof, Host: host, Steps: keys(pending.Steps), Failure: pending.Failure,
			Reported: pending.Tested, Canary: pending.Canary, Corrected: keys(pending.Corrected)}
	}

	evictions, exists := record.Evictions[host]
	if !exists {
		return c
	}
	c.Evicted = true
	c.Steps = lists.AppendNew(c.Steps, plan.DrainKey)
	if evictions.Failure != "" && !c.Failure.Failed() { // the host's own failure takes precedence
		c.Failure = condition.New(condition.NotReady, "", evictions.Failure)
		c.Reported = evictions.Tested
	}
	return c
}

// Run implements run.Prover.
func (p *Prover) Run(ctx context.Context, c run.Proof) run.Verdict {
	switch c.Kind {
	case run.HostProof:
		return p.checkHost(ctx, p.hosts[c.Host], c)
	case run.WorkloadsProof:
		return p.checkWorkloads(ctx, c, false /* final */)
	case run.ClusterProof:
		return run.Verdict{Err: p.checkClusterBeforeDrains(ctx)}
	}
	return run.Verdict{Err: p.tryCorefile(ctx, c.Step)}
}

// Settle runs the checks of hosts that are still pending when no changes remain, so that a broken host never counts as
// success. It forgets hosts that were reset.
func (p *Prover) Settle(ctx context.Context) []run.Failure {
	hosts := pendingHosts(p.record.current())
	failures := make([]run.Failure, len(hosts))

	var checks sync.WaitGroup
	for i, host := range hosts {
		c := run.Proof{Kind: run.WorkloadsProof, Host: host}
		checks.Go(func() { failures[i] = run.Failure{Step: c.StepID(), Err: p.settle(ctx, c)} })
	}
	checks.Wait()

	p.tester.awaitDeletions(ctx)
	return slices.DeleteFunc(failures, func(f run.Failure) bool { return f.Err == nil })
}

// settle runs the final checks of one host: those of the host itself, and then those of its workloads.
func (p *Prover) settle(ctx context.Context, c run.Proof) error {
	if !p.Covers(c.Host) {
		p.store(ctx, c.Host, nil)
	} else if v := p.checkHost(ctx, p.hosts[c.Host], c); v.Err != nil {
		return v.Err
	}
	return p.checkWorkloads(ctx, c, true /* final */).Err
}

// store writes a host's pending proof to the record, or removes it if pending is nil. It only warns of a failure,
// because a full disk must not prevent repairs.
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

// warn emits a warning about a host, or about the cluster if host is empty.
func (p *Prover) warn(host, format string, args ...any) {
	p.events(event.Event{Kind: event.Warning, Host: host, Message: fmt.Sprintf(format, args...)})
}

package proof

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"sync"
	"time"

	"github.com/kubewright/kubewright/internal/base/timing"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/run"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/drain"
)

// rollbackProver does not wait for the workloads that an earlier change broke, because they may recover only once all
// hosts are rolled back. They stay on record, and Prover.Settle tests them at the end.
type rollbackProver struct {
	*Prover
	// before is the record at the start of the command.
	before facts.Proofs
	// postponed holds the hosts that have passed except for such workloads.
	postponed sync.Map
}

// ForRollback prepares the prover for a return to the last healthy file, and returns the scheduler's view of it.
func (p *Prover) ForRollback() run.Prover {
	p.rollback = true
	return &rollbackProver{Prover: p, before: p.record.current()}
}

func (p *rollbackProver) Pending() map[string]facts.PendingProof {
	pending := p.Prover.Pending()
	maps.DeleteFunc(pending, func(host string, _ facts.PendingProof) bool {
		_, postponed := p.postponed.Load(host)
		return postponed
	})
	return pending
}

func (p *rollbackProver) After(ctx context.Context, host string, settings ...resource.Resource) (bool, error) {
	s := p.hosts[host]
	s.mu.Lock()
	defer s.mu.Unlock()
	s.skipsPods = len(p.before.Pending[host].Pods) > 0
	defer func() { s.skipsPods = false }()
	p.postponed.Delete(host)
	proven, err := p.after(ctx, s, settings)
	if failure, is := errors.AsType[*RegressionError](err); is && s.skipsPods && failure.Check == facts.CheckReadyPods {
		p.postponed.Store(host, true)
		s.changed = time.Now() // the final test gives the Pods their full time
		return false, nil
	}
	return proven, err
}

// damaged reports whether a failure from before this command is still on record.
func (p *rollbackProver) damaged() bool {
	now := p.record.current()
	for host := range p.before.Evictions {
		if _, missing := now.Evictions[host]; missing { // also without a failure: users interrupt the wait for one
			return true
		}
	}
	for host, pending := range p.before.Pending {
		if pending.Failure.Failed() && now.Pending[host].Failure.Failed() {
			return true
		}
	}
	return p.before.Cluster != nil && p.before.Cluster.Failure.Failed()
}

func (p *rollbackProver) CheckDrain(ctx context.Context, d drain.Drain, draining []string) run.Hold {
	if p.damaged() {
		return p.checkConcurrent(ctx, d, draining)
	}
	return p.Prover.CheckDrain(ctx, d, draining)
}

func (p *rollbackProver) BeforeDrain(ctx context.Context, d drain.Drain) drain.Drain {
	d = p.Prover.BeforeDrain(ctx, d)
	d.Accepted = d.Accepted || p.damaged()
	return d
}

// AfterDrain still waits briefly for Pods that are starting, which keeps the pace for healthy workloads.
func (p *rollbackProver) AfterDrain(ctx context.Context, host string) error {
	stored, exists := p.record.current().Evictions[host]
	if !exists || !p.damaged() {
		return p.Prover.AfterDrain(ctx, host)
	}
	stored.Tested, stored.Timeout = true, min(cmp.Or(stored.Timeout, timing.Recovery), timing.Recovery)
	if missing, drained, err := p.awaitWorkloads(ctx, host, stored); err == nil && !drained && len(missing) == 0 {
		p.storeEvictions(ctx, host, facts.Evictions{})
	}
	return ctx.Err()
}

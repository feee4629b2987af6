package operation

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/run"
	"github.com/kubewright/kubewright/internal/inspect/proof"
	"github.com/kubewright/kubewright/internal/operation/gate"
)

// newGate returns the final gate of a command with the given cluster file.
func newGate(s *engine.Session, prover *proof.Prover, file []byte) *gate.Gate {
	return gate.New(s, prover, func(ctx context.Context) *v1alpha1.Cluster {
		stored, _ := LastHealthy(ctx, s)
		spec, err := v1alpha1.Parse("", stored.File)
		if err != nil || bytes.Equal(stored.File, file) {
			return nil
		}
		return spec
	})
}

// withGate adds the final gate to the hooks of an apply.
func (a Apply) withGate(s *engine.Session, prover *proof.Prover, hooks engine.Hooks) engine.Hooks {
	gated := &gatedProver{ClusterProver: hooks.Cluster, gate: newGate(s, prover, a.File),
		scope: gate.Scope{Partial: a.Limit != nil, Hosts: a.Limit, Undoes: a.LiftsHolds}}
	hooks.Cluster = gated
	hooks.Confirm = afterConfirm(hooks.Confirm, func(p *plan.Plan) { gated.refused = isRefused(p) })
	return hooks
}

// gatedProver runs the final gate after the test of the cluster. Hooks.Verify would not do, because it is also called
// before drains, while parts of the cluster file are still to be applied.
type gatedProver struct {
	engine.ClusterProver
	gate  *gate.Gate
	scope gate.Scope
	// refused is true if the command will change nothing. A baseline would only grow old.
	refused bool
}

func (p *gatedProver) BeginCluster(ctx context.Context, r engine.ClusterRound, changes []plan.StepChange) {
	var baseline sync.WaitGroup
	defer baseline.Wait()
	if len(changes) > 0 && !p.refused {
		baseline.Go(func() { p.gate.BeforeChange(ctx, changedHosts(changes)) })
	}
	p.ClusterProver.BeginCluster(ctx, r, changes)
}

func (p *gatedProver) SettleCluster(ctx context.Context, r engine.ClusterRound) error {
	d, _ := r.Details.(details)
	if err := p.ClusterProver.SettleCluster(ctx, r); err != nil || d.keys.Compromised {
		return err
	}
	err := p.gate.Check(ctx, p.scope)
	if err != nil && ctx.Err() != nil {
		return engine.ErrInterrupted
	}
	return err
}

// gatedConfirm returns a Hooks.Confirm that takes the baseline once the user has confirmed a plan with changes.
func gatedConfirm(ctx context.Context, g *gate.Gate, ask func(*plan.Plan) error) func(*plan.Plan) error {
	return afterConfirm(ask, func(p *plan.Plan) {
		if hosts := changedHosts(p.Steps); len(hosts) > 0 && !isRefused(p) {
			g.BeforeChange(ctx, hosts)
		}
	})
}

// afterConfirm returns a Hooks.Confirm that passes a confirmed plan on. The function ask may be nil.
func afterConfirm(ask func(*plan.Plan) error, confirmed func(*plan.Plan)) func(*plan.Plan) error {
	return func(p *plan.Plan) error {
		if ask != nil {
			if err := ask(p); err != nil {
				return err
			}
		}
		confirmed(p)
		return nil
	}
}

// isRefused reports whether findings block all the work of a plan.
func isRefused(p *plan.Plan) bool {
	blocked := p.BlockedHosts()
	mayRun := func(s plan.StepChange) bool { return s.HasWork() && blocked[s.Host] == "" }
	return blocked[""] != "" || (len(blocked) > 0 && !slices.ContainsFunc(p.Steps, mayRun))
}

// changedHosts returns the hosts whose machine or Node the steps change. Writing a record does not count.
func changedHosts(steps []plan.StepChange) (hosts []string) {
	for i := range steps {
		if s := &steps[i]; len(s.Changes) > 0 && s.Scope() != plan.ClusterScope && s.Phase != plan.RecordPhase {
			hosts = append(hosts, s.TargetHost())
		}
	}
	return hosts
}

// failedGate reports whether an apply failed because it made status fail.
func failedGate(err error) bool {
	left, incomplete := errors.AsType[*engine.IncompleteError](err)
	return incomplete && slices.ContainsFunc(left.Result.Failed, func(f run.Failure) bool {
		_, is := errors.AsType[*gate.Error](f.Err)
		return is
	})
}

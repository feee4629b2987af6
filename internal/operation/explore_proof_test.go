package operation

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/run"
	"github.com/kubewright/kubewright/internal/resource"
)

// passingProver lets every host pass after a moment. The exploration thus checks that waiting for proofs, including
// those of a killed run, stalls no real operation and breaks no safety rule.
type passingProver struct {
	mu      sync.Mutex
	pending map[string]facts.PendingProof
}

func (*passingProver) Covers(string) bool { return true }

func (p *passingProver) Pending() map[string]facts.PendingProof {
	p.mu.Lock()
	defer p.mu.Unlock()
	return maps.Clone(p.pending)
}

func (p *passingProver) Before(_ context.Context, host string, c run.Change) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.pending == nil {
		p.pending = map[string]facts.PendingProof{}
	}
	p.pending[host] = facts.PendingProof{Steps: append(slices.Clip(p.pending[host].Steps), c.Step), Canary: c.Canary}
}

func (p *passingProver) After(ctx context.Context, host string, _ ...resource.Resource) (bool, error) {
	select {
	case <-time.After(2 * time.Second):
	case <-ctx.Done():
		return false, ctx.Err()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.pending, host)
	return true, nil
}

package proof

import (
	"context"

	"github.com/kubewright/kubewright/internal/cluster/facts"
)

// StatusBaseline returns the stored baseline of status, or nil.
func (p *Prover) StatusBaseline() *facts.StatusBaseline { return p.record.current().Status }

// StoreStatusBaseline replaces the baseline of status, or removes it if b is nil.
func (p *Prover) StoreStatusBaseline(ctx context.Context, b *facts.StatusBaseline) error {
	return p.record.update(ctx, func(proofs *facts.Proofs) { proofs.Status = b })
}

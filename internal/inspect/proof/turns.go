package proof

import (
	"context"

	"github.com/kubewright/kubewright/internal/cluster/facts"
)

// OpenTurns implements part of run.Turns. Turns are stored in the same record as pending proofs.
func (p *Prover) OpenTurns() map[string]facts.OpenTurn { return p.record.current().Turns }

// RecordTurn implements part of run.Turns.
func (p *Prover) RecordTurn(ctx context.Context, host string, t *facts.OpenTurn) error {
	return p.record.update(ctx, func(proofs *facts.Proofs) {
		if delete(proofs.Turns, host); t != nil {
			proofs.Turns[host] = *t
		}
	})
}

package operation

import (
	"context"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/component/assess"
	"github.com/kubewright/kubewright/internal/component/keyring"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// refusedValues returns the findings about the values in the cluster file that must not be applied. Commands that
// apply no cluster file are never locked out by them.
func (o observer) refusedValues(ctx context.Context, a Apply, keys keyring.Keys) []plan.Finding {
	if len(a.Refusals) == 0 {
		return nil
	}

	// Without a readable stored file, no value counts as one that the cluster already has.
	const lastApplied = false
	stored, _ := newestStoredConfig(ctx, o.session, lastApplied)
	applied, _ := v1alpha1.ReviewFile(nil, "", stored.File)
	return assess.RefusedValues(a.Refusals, applied.Refusals, a.mustProceed(keys))
}

// mustProceed reports whether the apply must not wait for a correction of the cluster file: a restore or a rollback
// uses a stored file, and a compromised or expired key must be replaced at once.
func (a Apply) mustProceed(keys keyring.Keys) bool {
	return a.isRestore() || a.RollingBack || keys.Compromised || keys.ReplacesExpiredCA()
}

// checkRestoredValues refuses the wrong values that a restore would bring into the cluster: those of the local file
// that neither the backup's file nor the last applied one has.
func (a Apply) checkRestoredValues(ctx context.Context, s *engine.Session, backupFile []byte) error {
	refusals := assess.NewRefusals(a.Refusals, backupFile)
	if len(refusals) == 0 {
		return nil
	}

	const lastApplied = false
	stored, _ := newestStoredConfig(ctx, s, lastApplied) // new hosts have none
	if refusals = assess.NewRefusals(refusals, stored.File); len(refusals) > 0 {
		return v1alpha1.InvalidError{Problems: refusals}
	}
	return nil
}

package operation

import (
	"context"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/component/keyring"
	"github.com/kubewright/kubewright/internal/component/preflight"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// refusedValues returns the findings about the values in the cluster file that must not be applied. This is the only
// place that enforces them on a cluster, so commands that make no such plan are never locked out.
func (o observer) refusedValues(ctx context.Context, a Apply, keys keyring.Keys) []plan.Finding {
	if len(a.Refusals) == 0 {
		return nil
	}

	// Without a readable stored file, no value counts as one that the cluster already has.
	const lastApplied = false
	stored, _ := newestStoredConfig(ctx, o.session, lastApplied)
	applied, _ := v1alpha1.ReviewFile(nil, "", stored.File)
	return preflight.RefusedValues(a.Refusals, applied.Refusals, a.mustProceed(keys))
}

// mustProceed reports whether the apply must not wait for a correction of the cluster file: a restore or a rollback
// uses a stored file, and a compromised or expired key must be replaced at once.
func (a Apply) mustProceed(keys keyring.Keys) bool {
	return a.isRestore() || a.RollingBack || keys.Compromised || keys.ReplacesExpiredCA()
}

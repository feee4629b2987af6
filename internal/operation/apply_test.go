package operation

import (
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/component/keyring"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

func TestRefusedEncryptionBlocksOnlyAnOrdinaryApply(t *testing.T) {
	for name, c := range map[string]struct {
		apply  Apply
		keys   keyring.Keys
		blocks bool
	}{
		"apply":           {blocks: true},
		"rollback":        {apply: Apply{RollingBack: true}},
		"restore":         {apply: Apply{restore: restoreState{stage: finishingRestore}}},
		"compromised key": {keys: keyring.Keys{Compromised: true}},
	} {
		refusal := plan.Finding{Reason: condition.RotationWaiting, Severity: plan.Error}
		other := plan.Finding{Reason: condition.PortInUse, Severity: plan.Error}
		got := c.apply.relaxKeyRefusals([]plan.Finding{refusal, other}, c.keys)
		if got[0].Severity != plan.ErrorOrRisky(c.blocks) || got[1] != other {
			t.Errorf("%s: got %#v; want the refusal to block: %t, and the other finding unchanged", name, got, c.blocks)
		}
	}
}

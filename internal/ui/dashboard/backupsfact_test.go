package dashboard

import (
	"testing"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/operation/overview"
)

func TestBackupsAreBadOnlyIfStatusFailsOnThem(t *testing.T) {
	for finding, want := range map[plan.Finding]tone{
		{Reason: condition.BackupFailed, Severity: plan.Error}:   bad,
		{Reason: condition.BackupOverdue, Severity: plan.Error}:  bad,
		{Reason: condition.BackupFailed, Severity: plan.Warning}: neutral,
		{Reason: condition.NotReady, Severity: plan.Error}:       neutral,
	} {
		if got := backupsFact(overview.Backups{}, []plan.Finding{finding}); got.Tone != want {
			t.Errorf("with the %s %s, got %+v; want the tone %v", finding.Severity, finding.Reason, got, want)
		}
	}
}

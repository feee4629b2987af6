package status

import (
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

func TestHolderFindings(t *testing.T) {
	ago := func(d time.Duration) time.Time { return statusNow.Add(-d) }
	backups := []backup.Info{{Time: ago(time.Minute)}, {Time: ago(time.Hour)}, {Time: ago(2 * time.Hour)}}
	working := facts.BackupCopies{Time: statusNow, Taken: ago(time.Minute)}
	refused := func(taken time.Time) facts.BackupCopies {
		return facts.BackupCopies{Time: statusNow, Failed: "connection refused", Taken: taken}
	}

	for name, c := range map[string]struct {
		backups  []backup.Info
		w1, w2   facts.BackupCopies
		severity plan.Severity
		message  string
	}{
		"working":          {backups, working, working, "", ""},
		"just set up":      {backups, facts.BackupCopies{}, facts.BackupCopies{}, "", ""},
		"one fails":        {backups, refused(time.Time{}), working, plan.Warning, "connection refused"},
		"all fail of late": {backups, refused(ago(time.Hour)), refused(time.Time{}), plan.Warning, "refused"},
		"all fail for longer": {backups, refused(ago(2 * time.Hour)), refused(time.Time{}), plan.Error,
			"refused"},
		"a new cluster": {backups[:1], refused(time.Time{}), refused(time.Time{}), plan.Warning, "refused"},
		"the timer is off": {backups, facts.BackupCopies{Time: ago(3 * time.Hour)}, working, plan.Warning,
			"has not tried to copy a backup for 3 hours"},
	} {
		holder := func(state facts.BackupCopies) facts.Host {
			return facts.Host{Clock: statusNow, Kubernetes: facts.Kubernetes{BackupCopies: &state}}
		}
		check := checker{statusData: &statusData{now: statusNow,
			hosts: map[string]facts.Host{"w1": holder(c.w1), "w2": holder(c.w2)}}}
		check.addHolderFindings([]v1alpha1.Host{{Name: "w1"}, {Name: "w2"}}, c.backups)

		var first plan.Finding
		if len(check.list) > 0 {
			first = check.list[0]
		}
		if first.Severity != c.severity || !strings.Contains(first.Message, c.message) {
			t.Errorf("%s: the findings are %+v; want severity %q and %q", name, check.list, c.severity, c.message)
		}
	}
}

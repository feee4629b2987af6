package status

import (
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
)

// TestBackupsAreWatched checks what status reports about backups, and which findings are errors.
func TestBackupsAreWatched(t *testing.T) {
	ago := func(d time.Duration) time.Time { return statusNow.Add(-d) }
	good := &backup.Test{Time: ago(time.Hour)}
	for _, c := range []struct {
		name  string
		found etcdmember.BackupsFound
		text  string
		wrong bool   // the finding is an error, not a warning
		finds string // expected finding; empty if healthy
	}{
		{"fresh and tested", etcdmember.BackupsFound{Backups: []backup.Info{{Time: ago(time.Minute)},
			{Time: ago(26 * time.Hour), Test: good}}},
			"the newest is 1m0s old; the newest tested backup is 26 hours old", false,
			""},
		{"a new cluster", etcdmember.BackupsFound{Told: ago(time.Minute)}, "none on control planes yet", false, ""},
		{"unsigned, although the cluster signs", etcdmember.BackupsFound{Told: ago(time.Minute), Signing: true,
			Backups: []backup.Info{{Time: ago(time.Hour), Test: good}}}, "none on control planes yet", false, ""},
		{"none for hours", etcdmember.BackupsFound{Told: ago(5 * time.Hour)}, "none on control planes yet", false,
			"the cluster has no backup"},
		{"the timer is off", etcdmember.BackupsFound{Backups: []backup.Info{{Time: ago(5 * time.Hour), Test: good}}},
			"the newest is 5 hours old", false, "but the interval is 60 minutes"},
		{"never tested", etcdmember.BackupsFound{Backups: []backup.Info{{Time: ago(time.Minute)}}},
			"none has been tested yet", false, "no backup has been tested for more than a week"},
		{"the disk is full", etcdmember.BackupsFound{Record: backup.Record{Taken: backup.Run{Failed: "no room"}},
			Backups: []backup.Info{{Time: ago(time.Minute), Test: good}}}, "", false,
			"the last backup failed: no room"},
		{"the store refuses", etcdmember.BackupsFound{
			Record:  backup.Record{Stores: map[string]backup.Run{"offsite": {Failed: "it refuses"}}},
			Backups: []backup.Info{{Time: ago(time.Minute), Test: good}}}, "", false,
			"copying the last backup to a store failed: it refuses"},
		{"it cannot be restored",
			etcdmember.BackupsFound{Record: backup.Record{Tested: backup.Run{Failed: "it is damaged"}},
				Backups: []backup.Info{{Time: ago(time.Minute), Test: good}}}, "", true, "it is damaged"},
		{"members differ", etcdmember.BackupsFound{Record: backup.Record{Taken: backup.Run{Warning: "members differ"}},
			Backups: []backup.Info{{Time: ago(time.Minute), Test: good}}}, "", true, "members differ"},
	} {
		w := newWorld(t)
		c.found.Every = time.Hour
		if c.found.Told.IsZero() {
			c.found.Told = ago(20 * 24 * time.Hour)
		}

		w.saved = c.found
		w.makeUnreachable("cp2") // otherwise each control plane reports the same finding
		w.makeUnreachable("cp3")
		s := w.look()
		if s.Backups == nil || !strings.Contains(s.Backups.Text(statusNow), c.text) {
			t.Errorf("%s: backups are %+v; want %q", c.name, s.Backups, c.text)
			continue
		}

		var told []plan.Finding
		for _, one := range s.Findings {
			if strings.Contains(one.Message, "backup") || (c.finds != "" && strings.Contains(one.Message, c.finds)) {
				told = append(told, one)
			}
		}

		switch {
		case c.finds == "" && len(told) > 0, c.finds != "" && len(told) != 1:
			t.Errorf("%s: got findings %+v; want %q", c.name, told, c.finds)
		case c.finds != "" && (!strings.Contains(told[0].Message, c.finds) || told[0].Remedy == "" ||
			(told[0].Severity == plan.SeverityError) != c.wrong):
			t.Errorf("%s: got finding %+v; want %q", c.name, told[0], c.finds)
		}
	}
}

package status

import (
	"cmp"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/cluster/condition"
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
		{"a new cluster", etcdmember.BackupsFound{Since: ago(time.Minute)}, "none on control planes yet", false, ""},
		{"unsigned, although the cluster signs", etcdmember.BackupsFound{Since: ago(time.Minute), Signing: true,
			Backups: []backup.Info{{Time: ago(time.Hour), Test: good}}}, "none on control planes yet", false, ""},
		{"none for hours", etcdmember.BackupsFound{Since: ago(5 * time.Hour)}, "none on control planes yet", true,
			"the cluster has no backup"},
		{"the timer is off", etcdmember.BackupsFound{Backups: []backup.Info{{Time: ago(5 * time.Hour), Test: good}}},
			"the newest is 5 hours old", true, "but the interval is 60 minutes"},
		{"never tested", etcdmember.BackupsFound{Backups: []backup.Info{{Time: ago(time.Minute)}}},
			"none has been tested yet", false, "no backup has been tested for more than a week"},
		{"a recent change of schedule hides no overdue backup", etcdmember.BackupsFound{Since: ago(time.Minute),
			Backups: []backup.Info{{Time: ago(5 * time.Hour), Test: good}}}, "", true, "backups are overdue"},
		{"a recent change of schedule hides no overdue test", etcdmember.BackupsFound{Since: ago(time.Minute),
			Backups: []backup.Info{{Time: ago(time.Minute)},
				{Time: ago(9 * 24 * time.Hour), Test: &backup.Test{Time: ago(9 * 24 * time.Hour)}}}},
			"", false, "no backup has been tested for more than a week"},
		{"an old backup was tested recently", etcdmember.BackupsFound{
			Backups: []backup.Info{{Time: ago(time.Minute)}, {Time: ago(9 * 24 * time.Hour), Test: good}}},
			"", false, ""},
		{"the record is damaged", etcdmember.BackupsFound{RecordProblem: "unexpected end of JSON input",
			Backups: []backup.Info{{Time: ago(time.Minute), Test: good}}}, "the newest is 1m0s old", false,
			"the results of the last backups are unknown: unexpected end"},
		{"the disk is full", etcdmember.BackupsFound{Record: backup.Record{Taken: backup.Run{Failed: "no room"}},
			Backups: []backup.Info{{Time: ago(time.Minute), Test: good}}}, "", true,
			"the last backup failed: no room"},
		{"the store refuses", etcdmember.BackupsFound{
			Record:  backup.Record{Stores: map[string]backup.Run{"offsite": {Failed: "it refuses"}}},
			Backups: []backup.Info{{Time: ago(time.Minute), Test: good}}}, "", false,
			"copying the last backup to a store failed: it refuses"},
		{"the heartbeat fails", etcdmember.BackupsFound{Record: backup.Record{Heartbeat: backup.Run{Failed: "refused"}},
			Backups: []backup.Info{{Time: ago(time.Minute), Test: good}}}, "", false, "backup.heartbeatURL"},
		{"it cannot be restored",
			etcdmember.BackupsFound{Record: backup.Record{Tested: backup.Run{Failed: "it is damaged"}},
				Backups: []backup.Info{{Time: ago(time.Minute), Test: good}}}, "", true, "it is damaged"},
		{"members differ", etcdmember.BackupsFound{Record: backup.Record{Taken: backup.Run{Warning: "members differ"}},
			Backups: []backup.Info{{Time: ago(time.Minute), Test: good}}}, "", true, "members differ"},
	} {
		w := newWorld(t)
		c.found.Every = time.Hour
		if c.found.Since.IsZero() {
			c.found.Since = ago(20 * 24 * time.Hour)
		}

		for i := range c.found.Backups {
			c.found.Backups[i].Recipients = w.saved.Backups[0].Recipients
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
			(told[0].Severity == plan.Error) != c.wrong):
			t.Errorf("%s: got finding %+v; want %q", c.name, told[0], c.finds)
		}
	}
}

func TestUnreadableBackupsAreAWarningOnEachHost(t *testing.T) {
	for want, damage := range map[string]func(*world){
		"input/output error":       func(w *world) { w.savedErr = errors.New("input/output error") },
		"settings.json is missing": func(w *world) { w.saved.Since = time.Time{} },
	} {
		w := newWorld(t)
		damage(w)
		s := w.look()
		if !s.Healthy || s.Backups == nil || !strings.HasPrefix(s.Backups.Text(statusNow), "unknown") {
			t.Errorf("%s: healthy is %t, and backups are %+v; want a healthy cluster with unknown backups",
				want, s.Healthy, s.Backups)
		}

		var hosts []string
		for _, f := range s.Findings {
			if f.Reason != condition.BackupUnreadable || !strings.Contains(f.Message, want) {
				t.Errorf("%s: unexpected finding %+v", want, f)
			}
			hosts = append(hosts, f.Host)
		}
		if got := strings.Join(hosts, " "); got != "cp1 cp2 cp3" {
			t.Errorf("%s: got findings for %q, want one for each control plane node", want, got)
		}
	}
}

func TestWarningsFailOnlyOnRequest(t *testing.T) {
	w := newWorld(t)
	expect := func(state string, wantByDefault, wantStrictly bool) {
		t.Helper()
		s := w.look()
		byDefault := s.Passes(plan.Error)
		strictly := s.Passes(plan.Warning)
		if byDefault != wantByDefault || strictly != wantStrictly {
			t.Errorf("%s: Passes(error) = %t, Passes(warning) = %t; want %t, %t",
				state, byDefault, strictly, wantByDefault, wantStrictly)
		}
	}

	expect("without findings", true, true)
	w.saved.Heartbeat.Failed = "refused"
	expect("with a warning", true, false)
	w.saved.Tested.Failed = "damaged"
	expect("with an error", false, false)
}

func TestStatusFailsOnlyIfTheClusterHasNoWorkingBackups(t *testing.T) {
	const long = 24 * time.Hour
	failed := backup.Run{Time: statusNow.Add(-30 * time.Minute), Failed: "no room"}
	succeeded := backup.Run{Time: statusNow.Add(-31 * time.Minute)}
	for name, c := range map[string]struct {
		last       [3]backup.Run
		unreadable bool             // the record of cp3
		etcdAges   [3]time.Duration // long if zero
		newestAge  time.Duration
		healthy    bool
	}{
		"all failed":                      {last: [3]backup.Run{failed, failed, failed}},
		"one succeeded":                   {last: [3]backup.Run{failed, failed, succeeded}, healthy: true},
		"a new host beside a working one": {last: [3]backup.Run{failed, succeeded}, healthy: true},
		"a new host beside failing ones":  {last: [3]backup.Run{failed, failed}},
		"no attempt yet":                  {healthy: true},
		"an unreadable record":            {last: [3]backup.Run{failed, failed}, unreadable: true, healthy: true},
		"failed before a restore": {last: [3]backup.Run{failed, failed, failed}, healthy: true,
			etcdAges: [3]time.Duration{20 * time.Minute, 20 * time.Minute, 20 * time.Minute}},
		"failed, and one host rebooted": {last: [3]backup.Run{failed, failed, failed},
			etcdAges: [3]time.Duration{time.Minute}},
		"overdue":                        {newestAge: long},
		"overdue, and one host rebooted": {newestAge: long, etcdAges: [3]time.Duration{time.Minute}},
		"overdue, but just powered on": {newestAge: long, healthy: true,
			etcdAges: [3]time.Duration{time.Hour, time.Minute, time.Minute}},
		"still overdue after a power-on": {newestAge: long,
			etcdAges: [3]time.Duration{time.Hour, time.Hour, time.Hour}},
	} {
		w := newWorld(t)
		w.saved.Backups[0].Time = statusNow.Add(-c.newestAge)
		w.savedOn = map[string]etcdmember.BackupsFound{}
		for i, host := range []string{"cp1", "cp2", "cp3"} {
			found := w.saved
			found.Taken = c.last[i]
			if c.unreadable && host == "cp3" {
				found.RecordProblem = "damaged"
			}
			w.savedOn[host] = found
			for j := range w.pods[host] {
				w.pods[host][j].Started = statusNow.Add(-cmp.Or(c.etcdAges[i], long))
			}
		}

		s := w.look()
		if s.Healthy != c.healthy {
			t.Errorf("%s: healthy is %t, want %t; the findings are %v", name, s.Healthy, c.healthy, s.Findings)
		}
		for check, problems := range s.Problems {
			if check != "" {
				t.Errorf("%s: %v would fail a run, because the check has the name %q", name, problems, check)
			}
		}
	}
}

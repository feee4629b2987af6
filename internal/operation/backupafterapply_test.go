package operation

import (
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
)

func TestApplyEndsWithABackupOnlyIfNeeded(t *testing.T) {
	start := time.Date(2027, 1, 1, 12, 0, 0, 0, time.UTC)
	type state struct {
		run    endedApply
		newest KeptBackup
		report etcdmember.BackupsFound
	}
	changeAlone := func(s *state) {
		s.run.changed = true
		s.run.onlyWorkstation = true
	}

	for name, c := range map[string]struct {
		edit func(*state)
		want bool
	}{
		"nothing changed":        {func(s *state) { s.run.onlyWorkstation = true }, false},
		"workers hold copies":    {func(s *state) { s.run.changed = true }, false},
		"no backup yet":          {func(s *state) { s.newest = KeptBackup{} }, true},
		"a retired signer":       {func(s *state) { s.newest.Verdict = backup.Retired }, true},
		"other recipients":       {func(s *state) { s.report.Next.Recipients = []string{"other"} }, true},
		"keys were rotated":      {func(s *state) { s.report.Next.KeysChanged = start }, true},
		"only the workstation":   {changeAlone, true},
		"after an earlier apply": {func(s *state) { changeAlone(s); s.newest.Manual = true }, true},
		"after a removal": {func(s *state) {
			changeAlone(s)
			s.newest.Manual = true
			s.newest.Time = start
		}, false},
		"a new bucket": {func(s *state) {
			s.run.changed = true
			s.report.Stores = map[string]backup.Run{"offsite": {}}
		}, true},
		"a bucket in use": {func(s *state) {
			s.run.changed = true
			s.report.Stores = map[string]backup.Run{"offsite": {Time: start}}
		}, false},
	} {
		s := state{run: endedApply{start: start}}
		s.newest = JustTaken(backup.Info{Host: "cp1", Time: start.Add(-time.Minute),
			Recipients: []string{"cluster", "workstation"}})
		s.report.Next.Recipients = []string{"workstation"}
		c.edit(&s)
		if got := s.run.needsBackup(s.newest, []backupReport{{"cp1", s.report}}); got != c.want {
			t.Errorf("%s: needsBackup() = %t, want %t", name, got, c.want)
		}
	}
}

package backup

import (
	"path/filepath"
	"testing"
	"time"
)

func TestFailedCopiesKeepTheLastSuccess(t *testing.T) {
	start := time.Date(2026, 12, 20, 0, 0, 0, 0, time.UTC)
	var r Record
	for hour, step := range []struct {
		failed string
		want   time.Time
	}{
		{"refused", time.Time{}},
		{"", start.Add(time.Hour)},
		{"refused", start.Add(time.Hour)},
		{"refused", start.Add(time.Hour)},
		{"", start.Add(4 * time.Hour)},
	} {
		r.addCopies(map[string]Run{"offsite": {Time: start.Add(time.Duration(hour) * time.Hour), Failed: step.failed}})
		if got := r.Stores["offsite"].LastSuccess(); !got.Equal(step.want) {
			t.Errorf("after hour %d, LastSuccess() = %s; want %s", hour, got, step.want)
		}
	}
}

func TestEveryFailedTestIsRecorded(t *testing.T) {
	ours := newOrigin(t)
	h := ours.host(t)
	h.Record = filepath.Join(t.TempDir(), "record.json")
	damaged := infoAt(0)
	damaged.Test = &Test{Time: time.Now()} // an earlier pass must not make the timer skip the host's own directory
	Directory(h.Directory).add(t, noError(ours.key.Sign(damaged)), []byte("damaged"))
	remote := remoteStore{Directory(t.TempDir())}
	remote.add(t, noError(ours.key.Sign(infoAt(1))), []byte("damaged"))

	stores := []namedStore{{"", Directory(h.Directory)}, {"offsite", remote}}
	if err := h.testStores(t.Context(), stores, false); err == nil {
		t.Error("testStores() passes with damaged backups")
	}
	recorded := noError(readRecord(h.Record)).Tested.Failed
	wantText(t, "the first failure", recorded, "in "+h.Directory+" cannot be restored")
	wantText(t, "the second failure", recorded, "in offsite cannot be restored")
}

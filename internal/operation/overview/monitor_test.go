package overview

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/journal"
	"github.com/kubewright/kubewright/internal/inspect/status"
)

// startRun begins a run that has started a step on w1.
func startRun(t *testing.T, dir, id, what string) *journal.Journal {
	t.Helper()
	j, err := journal.Create(dir, id)
	if err != nil {
		t.Fatal(err)
	}
	j.Record(event.Event{Kind: event.RunStarted, Message: what})
	j.Record(event.Event{Kind: event.StepStarted, Host: "w1", Step: "kubelet"})
	return j
}

func TestRunsTellProgressFromDeathAndDamage(t *testing.T) {
	dir := t.TempDir()
	running := startRun(t, dir, "4", "apply prod")
	if err := errors.Join(startRun(t, dir, "1", "apply prod").Close(), startRun(t, dir, "2", "apply test").Close(),
		os.WriteFile(filepath.Join(dir, "3.jsonl"), []byte("damaged\n"), 0o600)); err != nil {
		t.Fatal(err)
	}

	reader := newRunReader(dir)
	runs, err := reader.read("prod")
	if err != nil || len(runs.List) != 2 || len(runs.Unreadable) != 1 {
		t.Fatalf("read() = %+v, %v; want two runs and an unreadable one", runs, err)
	}
	if active, _ := runs.Active(); active.ID != "4" || len(active.Running) != 1 || runs.List[1].InProgress {
		t.Errorf("the runs are %+v; want only run 4 in progress, with one step", runs.List)
	}

	if err := running.Close(); err != nil {
		t.Fatal(err)
	}
	if runs, err = reader.read("prod"); err != nil || runs.List[0].InProgress {
		t.Errorf("after the run was killed, read() = %+v, %v; want no run in progress", runs, err)
	}
}

func TestPlanIsRepeatedWhenDueAndNeverDuringARun(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		var plans atomic.Int32
		var fails, hangs atomic.Bool
		read := func(ctx context.Context) (Plan, error) {
			plans.Add(1)
			if hangs.Load() {
				<-ctx.Done()
			}
			if fails.Load() {
				return Plan{}, errors.New("no bundle")
			}
			return Plan{Match: Matches}, nil
		}

		m := NewMonitor(Sources{Cluster: "prod", RunsDir: dir}, Intervals{})
		var readers sync.WaitGroup
		readers.Go(func() { m.followRuns(t.Context()) })
		hourly := schedule{pause: time.Hour, avoidsRuns: true}
		readers.Go(func() { repeat(t.Context(), m, &m.snapshot.Plan, hourly, read) })
		t.Cleanup(readers.Wait)
		expect := func(when string, after time.Duration, wantPlans int32, wantCurrent bool) {
			t.Helper()
			time.Sleep(after)
			if p := m.Snapshot().Plan; plans.Load() != wantPlans || p.Current(time.Now()) != wantCurrent {
				t.Fatalf("%s, there were %d plans, and the last is %+v; want %d, and current: %t", when, plans.Load(), p,
					wantPlans, wantCurrent)
			}
		}

		expect("before the first status", time.Minute, 0, false)
		m.update(func(s *Snapshot) { s.Status.Time = time.Now() })
		expect("after the first status", 30*time.Minute, 1, true)
		expect("after the pause", time.Hour, 2, true)

		run := startRun(t, dir, "1", "apply prod")
		expect("as a run begins", 2*time.Second, 2, false)
		expect("during the run", 2*time.Hour, 2, false)
		if err := run.Close(); err != nil {
			t.Fatal(err)
		}
		expect("after the run", 5*time.Second, 3, true)

		lastGood := m.Snapshot().Plan
		fails.Store(true)
		expect("after a failure", time.Hour, 4, false)
		if p := m.Snapshot().Plan; p.Value != lastGood.Value || !p.Time.Equal(lastGood.Time) {
			t.Errorf("after a failure, the reading is %+v; want the value and time of %+v", p, lastGood)
		}
		fails.Store(false)
		expect("after the next success", time.Hour, 5, true)
		hangs.Store(true)
		expect("while the source hangs", time.Hour+time.Minute, 6, false)
	})
}

func TestEditsAndRestoreTestsMakeReadingsDue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var edits, reads atomic.Int32
		stamp := func() (string, error) { return fmt.Sprint(edits.Load()), nil }
		m := NewMonitor(Sources{NamedFiles: stamp}, Intervals{})
		m.snapshot.Status.Time = time.Now()
		read := func(context.Context) (Plan, error) {
			reads.Add(1)
			return Plan{Match: Matches}, nil
		}
		var readers sync.WaitGroup
		readers.Go(func() { m.followNamedFiles(t.Context()) })
		readers.Go(func() { repeat(t.Context(), m, &m.snapshot.Plan, schedule{pause: time.Hour}, read) })
		t.Cleanup(readers.Wait)
		expect := func(when string, after time.Duration, wantReads int32, wantCurrent bool) {
			t.Helper()
			time.Sleep(after)
			if current := m.Snapshot().Plan.Current(time.Now()); reads.Load() != wantReads || current != wantCurrent {
				t.Fatalf("%s, there were %d readings, and current is %t; want %d and %t", when, reads.Load(), current,
					wantReads, wantCurrent)
			}
		}

		expect("at first", 1500*time.Millisecond, 1, true)
		edits.Add(1)
		expect("just after an edit", 2*time.Second, 1, false)
		expect("a minute later", time.Minute, 2, true)
		m.update(func(s *Snapshot) { s.Status.Value.Backups = &status.BackupsStatus{} })
		expect("with backups", time.Minute, 3, true)
		m.update(func(s *Snapshot) { s.Status.Value.Backups = &status.BackupsStatus{LastTest: time.Now()} })
		expect("after a restore test", time.Minute, 4, true)
	})
}

package journal_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/journal"
)

var began = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// at sets an event's time to the given number of seconds after the start.
func at(seconds float64, v event.Event) event.Event {
	v.Time = began.Add(time.Duration(seconds * float64(time.Second)))
	return v
}

// sampleRun holds the events of a run in which step a runs on m1 and m2 in parallel, and then step b fails on m1.
var sampleRun = []event.Event{
	at(0, event.Event{Kind: event.RunStarted, Message: "apply prod"}),
	at(1, event.Event{Kind: event.HostConnected, Host: "m1"}),
	at(1, event.Event{Kind: event.HostConnected, Host: "m2"}),
	at(1, event.Event{Kind: event.HostFailed, Host: "m3", Error: "no route to host"}),
	at(2, event.Event{Kind: event.RoundStarted, Total: 4}),
	at(2, event.Event{Kind: event.StepStarted, Host: "m1", Step: "a"}),
	at(2, event.Event{Kind: event.StepStarted, Host: "m2", Step: "a"}),
	at(5, event.Event{Kind: event.ResourceDone, Host: "m1", Step: "a", Resource: "file /a", Elapsed: 3 * time.Second}),
	at(5, event.Event{Kind: event.StepDone, Host: "m1", Step: "a"}),
	at(6, event.Event{Kind: event.ResourceDone, Host: "m2", Step: "a", Resource: "packages x",
		Elapsed: 4 * time.Second}),
	at(6.5, event.Event{Kind: event.StepDone, Host: "m2", Step: "a"}),
	at(6.5, event.Event{Kind: event.StepStarted, Host: "m1", Step: "b", After: "m2 a"}),
	at(9, event.Event{Kind: event.StepFailed, Host: "m1", Step: "b", Error: "cannot bind"}),
	at(9, event.Event{Kind: event.StepSkipped, Host: "m1", Step: "c"}),
	at(9.5, event.Event{Kind: event.RunDone, Error: "the run did not complete"}),
}

func TestJournal(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "runs")
	if ids, err := journal.Runs(dir); err != nil || ids != nil {
		t.Errorf("Runs before the first run = %q, %v; want none", ids, err)
	}
	j, err := journal.Create(dir, "20260301-120000-aaaaaa")
	if err != nil {
		t.Fatal(err)
	}

	for _, v := range sampleRun {
		j.Record(v)
		j.Record(at(0, event.Event{Kind: event.ResourceProgress, Message: "12 %"}))
	}

	// The events must be readable before Close, in case the run is killed.
	if got, err := journal.ReadRun(dir, "20260301-120000-aaaaaa"); err != nil || !reflect.DeepEqual(got, sampleRun) {
		t.Errorf("ReadRun before Close = %+v, %v", got, err)
	}
	if err := j.Close(); err != nil {
		t.Fatal(err)
	}
	if _, err := journal.Create(dir, "20260301-120000-aaaaaa"); err == nil {
		t.Error("Create overwrote an existing journal")
	}

	for _, id := range []string{"20260302-120000-bbbbbb", "20251231-235959-cccccc"} {
		if j, err = journal.Create(dir, id); err != nil {
			t.Fatal(err)
		}
		if err := j.Close(); err != nil {
			t.Fatal(err)
		}
	}

	if ids, err := journal.Runs(dir); err != nil ||
		!slices.Equal(ids, []string{"20260302-120000-bbbbbb", "20260301-120000-aaaaaa", "20251231-235959-cccccc"}) {
		t.Errorf("Runs = %q, %v; want newest first", ids, err)
	}
	info, err := os.Stat(filepath.Join(dir, "20260301-120000-aaaaaa.jsonl"))
	if err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("journal mode = %v, %v; want 0600", info.Mode(), err)
	}
}

func TestDamagedJournal(t *testing.T) {
	dir := t.TempDir()
	line, err := json.Marshal(sampleRun[0])
	if err != nil {
		t.Fatal(err)
	}

	for name, c := range map[string]struct {
		content string
		events  int
		want    string
	}{
		"cut":   {string(line) + "\n" + string(line[:20]), 1, ""},
		"wrong": {string(line) + "\nx\n", 1, "cannot parse line 2 of the run journal"},
		"empty": {"", 0, ""},
	} {
		if err := os.WriteFile(filepath.Join(dir, name+".jsonl"), []byte(c.content), 0o600); err != nil {
			t.Fatal(err)
		}
		got, err := journal.ReadRun(dir, name)
		if len(got) != c.events ||
			(err == nil) != (c.want == "") ||
			(err != nil && !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: %d events, %v", name, len(got), err)
		}
	}

	for _, id := range []string{"none", "../x", "a/b"} {
		if _, err := journal.ReadRun(dir, id); err == nil {
			t.Errorf("ReadRun(%s) succeeded, want an error", id)
		}
	}
}

func TestReport(t *testing.T) {
	r := journal.MakeReport(sampleRun)
	if r.What != "apply prod" || r.Outcome != "failed" || r.Elapsed != 9500*time.Millisecond || r.Rounds != 1 ||
		r.Hosts != 2 || r.Done != 2 || r.Failed != 1 || r.Skipped != 1 {
		t.Errorf("MakeReport(sampleRun) = %+v; want \"apply prod\" failed after 9.5s, with 1 round, 2 hosts, and 2 "+
			"done, 1 failed and 1 skipped steps", r)
	}
	var path []string
	for _, s := range r.Critical {
		path = append(path, strings.TrimSpace(s.Host+" "+s.Step)+" "+s.Begin.String()+" "+s.Elapsed.String())
	}

	// Step b on host m1 started when step a on m2 finished; no step waited for step a on m1.
	if want := []string{"connecting, looking and planning 0s 2s", "m2 a 2s 4.5s", "m1 b 6.5s 2.5s",
		"ending 9s 500ms"}; !slices.Equal(path, want) {
		t.Errorf("the critical path is %q, want %q", path, want)
	}
	if len(r.Slowest) != 2 || r.Slowest[0].Resource != "packages x" || r.Slowest[0].Begin != 2*time.Second ||
		len(r.Critical[1].Resources) != 1 {
		t.Errorf("slowest resources = %+v, on the critical path = %+v", r.Slowest, r.Critical[1].Resources)
	}
	if len(r.Failures) != 2 || r.Failures[0].Host != "m3" || r.Failures[1].Step != "b" {
		t.Errorf("failures are %+v", r.Failures)
	}
}

// TestReportOfRounds checks that every round is on the critical path, even if step names repeat.
func TestReportOfRounds(t *testing.T) {
	r := journal.MakeReport([]event.Event{
		at(0, event.Event{Kind: event.RunStarted, Message: "apply prod"}),
		at(1, event.Event{Kind: event.RoundStarted, Total: 2}),
		at(1, event.Event{Kind: event.StepStarted, Host: "m1", Step: "a"}),
		at(3, event.Event{Kind: event.StepDone, Host: "m1", Step: "a"}),
		at(3, event.Event{Kind: event.StepStarted, Host: "m1", Step: "b", After: "m1 a"}),
		at(6, event.Event{Kind: event.StepDone, Host: "m1", Step: "b"}),
		at(8, event.Event{Kind: event.RoundStarted, Total: 2}),
		at(8, event.Event{Kind: event.StepStarted, Host: "m2", Step: "c"}),
		// The prerequisite, step a on host m1, finished in the previous round.
		at(9, event.Event{Kind: event.StepStarted, Host: "m1", Step: "b", After: "m1 a"}),
		at(9, event.Event{Kind: event.StepDone, Host: "m2", Step: "c"}),
		at(13, event.Event{Kind: event.StepDone, Host: "m1", Step: "b"}),
		at(13, event.Event{Kind: event.RunDone}),
	})

	var path []string
	for _, s := range r.Critical {
		path = append(path, strings.TrimSpace(s.Host+" "+s.Step)+" "+s.Begin.String()+" "+s.Elapsed.String())
	}

	want := []string{"connecting, looking and planning 0s 1s", "m1 a 1s 2s", "m1 b 3s 3s",
		"looking and planning again 6s 2s", "m1 b 9s 4s"}
	if !slices.Equal(path, want) || r.Rounds != 2 {
		t.Errorf("the critical path is %q, want %q", path, want)
	}
}

func TestOutcomes(t *testing.T) {
	done := event.Event{Kind: event.RunDone}
	interrupted := event.Event{Kind: event.RunInterrupted}
	for want, events := range map[string][]event.Event{
		"unfinished": sampleRun[:3],
		"done":       {sampleRun[0], at(1, done)},
		"failed":     sampleRun,
		"declined": {sampleRun[0], at(1, event.Event{Kind: event.RunDeclined}),
			at(2, event.Event{Kind: event.RunDone, Error: "nothing was changed"})},
		"interrupted": {sampleRun[0], at(1, interrupted),
			at(2, event.Event{Kind: event.RunDone, Error: "interrupted"})},
	} {
		if r := journal.MakeReport(events); r.Outcome != want {
			t.Errorf("MakeReport(%+v) has the outcome %s; want %s", events, r.Outcome, want)
		}
	}

	if r := journal.MakeReport(nil); r.Outcome != "unfinished" {
		t.Errorf("MakeReport(nil) = %+v; want the outcome unfinished", r)
	}
}

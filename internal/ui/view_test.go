package ui

import (
	"bytes"
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/run"
)

func TestPlainAndJSON(t *testing.T) {
	events := []event.Event{
		{Kind: event.StepStarted, Host: "m1", Step: "runtime"},
		{Kind: event.ResourceProgress, Host: "m1", Step: "runtime", Resource: "program runc", Message: "10 %"},
		{Kind: event.StepFailed, Host: "m1", Step: "runtime", Error: "no room"},
		{Kind: event.StepSkipped, Host: "m1", Step: "images", Message: "m1 runtime: no room"},
		{Kind: event.StepFailed, Host: "m2", Step: "runtime", Error: "m2: timeout"},
		{Kind: event.RunDone, Error: "m1 runtime: no room"},
	}

	var plain, lines bytes.Buffer
	p := New(&plain, false)
	j := New(&lines, true)
	for _, e := range events {
		p.Event(e)
		j.Event(e)
	}

	p.Close()
	j.Close()
	var said []string
	for line := range strings.Lines(plain.String()) {
		_, text, _ := strings.Cut(strings.TrimSpace(line), "  ")
		said = append(said, text)
	}

	// The caller prints the final error, so only the cause that it lacks appears.
	want := "m1: runtime|m1: runtime: FAILED|m1: images: skipped|m2: runtime: FAILED|m2: runtime failed earlier: timeout"
	if got := strings.Join(said, "|"); got != want {
		t.Errorf("plain lines are %q, not %q", got, want)
	}

	d := json.NewDecoder(&lines)
	for _, e := range events {
		var got event.Event
		if err := d.Decode(&got); err != nil || !reflect.DeepEqual(got, e) {
			t.Errorf("JSON event = %+v, %v; want %+v", got, err, e)
		}
	}
}

// If a host waits for a long time, the log reports this once, and names what the host waits for.
func TestLongWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var plain, lines bytes.Buffer
		p := New(&plain, false)
		j := New(&lines, true)
		waits := func(hosts ...string) {
			for _, v := range []View{p, j} {
				var list []run.Wait
				for _, h := range hosts {
					list = append(list, run.Wait{Step: plan.StepID{Host: h, Name: "kubelet"}, For: run.Slot,
						Why: "one at once"})
				}
				v.Waits(list)
			}
		}

		waits("m2", "m3", "m4")
		time.Sleep(5 * time.Second)
		waits("m2", "m3", "m5") // Host m4 is no longer waiting.
		for _, v := range []View{p, j} {
			v.Event(event.Event{Kind: event.StepStarted, Host: "m3", Step: "kubelet"})
		}

		time.Sleep(time.Minute)
		waits("m2", "m5", "m6")
		time.Sleep(5 * time.Second)
		for _, v := range []View{p, j} {
			v.Event(event.Event{Kind: event.RunInterrupted, Message: "finishing"})
		}

		waits("m2", "m6")
		time.Sleep(time.Minute)
		p.Close()
		j.Close()
		const want = "   5.0s  m3: kubelet\n  10.0s  m2: kubelet: waiting for a slot: one at once\n" +
			"  15.0s  m5: kubelet: waiting for a slot: one at once\n  70.0s  interrupted: finishing\n"
		if plain.String() != want {
			t.Errorf("plain lines are\n%s\nwant\n%s", plain.String(), want)
		}

		if n := strings.Count(lines.String(),
			`"kind":"host-waiting","host":"m2","step":"kubelet","message":"a slot: one at once"`); n != 1 ||
			strings.Count(lines.String(), "\n") != 4 {
			t.Errorf("JSON output:\n%s", lines.String())
		}
	})
}

func TestCausesAreNotHeldThroughALongOrInterruptedRun(t *testing.T) {
	start := time.Now()
	for _, next := range []event.Event{{Kind: event.RunInterrupted}, {Time: start.Add(2 * holdTime)}} {
		var h heldCauses
		h.filter(event.Event{Time: start, Kind: event.StepFailed, Host: "m1", Step: "a", Error: "no room"})
		if got := Line(h.filter(next)[0]); got != "m1: a failed earlier: no room" || len(h.filter(next)) != 1 {
			t.Errorf("after %+v: got %q, want the cause once", next, got)
		}
	}
}

func TestLateCauseOfASkipIsInThePastTense(t *testing.T) {
	var h heldCauses
	h.filter(event.Event{Kind: event.StepSkipped, Host: "m1", Step: "a", Message: "the API is down"})
	failed := event.Event{Kind: event.RunDone, Error: "another cause"}
	if got := Line(h.filter(failed)[0]); got != "m1: a was skipped earlier: the API is down" {
		t.Errorf("the line for a held skip = %q; want \"m1: a was skipped earlier: the API is down\"", got)
	}
}

func TestSkipThatWasMadeUpForIsNotReported(t *testing.T) {
	for _, later := range [][]event.Event{
		{{Kind: event.RunDone}},
		{{Kind: event.StepDone, Host: "m1", Step: "a"}, {Kind: event.RunDone, Error: "another cause"}},
		{{Kind: event.RoundStarted}, {Kind: event.RunDone, Error: "another cause"}},
		{{Kind: event.Note, Time: time.Time{}.Add(2 * holdTime)}, {Kind: event.RunDone}},
	} {
		var h heldCauses
		h.filter(event.Event{Kind: event.StepSkipped, Host: "m1", Step: "a", Message: "x509: certificate has expired"})
		for _, v := range later {
			if got := h.filter(v); len(got) != 1 {
				t.Errorf("%+v prints %+v; want only itself", v, got)
			}
		}
	}
}

func TestDetailsOfAWaitAreRepeatedOnlyIfTheyChange(t *testing.T) {
	var h heldDetails
	var shown []string
	now := time.Now()
	for _, message := range []string{"3 of 5", "3 of 5", "4 of 5", "4 of 5", "4 of 5"} {
		h.filter(event.Event{Time: now, Kind: event.StepWaiting, Step: "a", Awaited: "kube-proxy", Message: message})
		now = now.Add(longWait)
		for _, v := range h.due(now) {
			shown = append(shown, v.Message)
		}
	}

	if want := []string{"3 of 5", "4 of 5"}; !slices.Equal(shown, want) {
		t.Errorf("the details shown are %q; want %q", shown, want)
	}
}

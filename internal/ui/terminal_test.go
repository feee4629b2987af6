package ui

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/run"
)

// live is a terminal view on a fake screen, for use in a synctest bubble.
type live struct {
	*terminal
	*screen
}

func newLive(t *testing.T, width, height int) *live {
	s := newScreen(t, width, height)
	return &live{newTerminal(s, true, s.size), s}
}

func (l *live) send(v event.Event) {
	v.Time = time.Now()
	l.Event(v)
}

// shows waits for two frames and returns the screen's text.
func (l *live) shows() string {
	time.Sleep(2 * frameTime)
	synctest.Wait()
	l.screen.mu.Lock()
	defer l.screen.mu.Unlock()
	return strings.Join(l.screen.text(), "\n")
}

func TestTerminal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := newLive(t, 70, 10)
		has := func(when string, want ...string) {
			t.Helper()
			got := v.shows()
			for _, w := range want {
				if !strings.Contains(got, w) {
					t.Errorf("%s: want %q in\n%s", when, w, got)
				}
			}
		}

		v.send(event.Event{Kind: event.RunStarted, Message: "apply prod"})
		v.send(withMessage(newEvent(event.HostConnecting, "m1", ""), "uploading"))
		has("while it connects", "apply prod, 0s: connecting to hosts", "m1      0s  connecting: uploading")
		v.send(newEvent(event.HostConnected, "m1", ""))
		v.send(withError(newEvent(event.HostFailed, "m2", ""), "m2: unreachable"))
		v.send(event.Event{Kind: event.RoundStarted, Total: 3})
		v.send(newEvent(event.StepStarted, "m1", "runtime"))
		v.send(event.Event{Kind: event.ResourceStarted, Host: "m1", Step: "runtime", Resource: "program containerd"})
		v.send(event.Event{Kind: event.ResourceProgress, Host: "m1", Step: "runtime", Resource: "program containerd",
			Message: "40 %"})
		has("while it works", "m2: FAILED: unreachable\n", "apply prod, 0s: 0 of 3 steps done",
			"m1      0s  runtime: program containerd: 40 %", "m2      0s  no access: unreachable")

		if !v.reds["m2: FAILED: unreachable"] {
			t.Errorf("the failure is not red; red rows = %v", v.reds)
		}
		v.Waits([]run.Wait{{Step: plan.StepID{Host: "m3", Name: "kubelet"}, For: "m1 runtime",
			Of: []plan.StepID{{Host: "m1", Name: "runtime"}}}})
		has("while another waits", "m3      0s  kubelet: waiting for m1 runtime: program containerd:")

		// Elapsed times advance even without events.
		time.Sleep(3 * time.Second)
		has("later", "apply prod, 3s", "m1      2s")
		// Text from hosts cannot control the terminal.
		v.send(event.Event{Kind: event.Note, Host: "m1", Message: "\x1b[2Jhello\x07\nsecond"})
		has("with a note", "m1:  [2Jhello\nsecond\n\napply prod")

		// Start steps on more hosts than the terminal has rows.
		for i := range 500 {
			v.send(newEvent(event.StepStarted, fmt.Sprintf("worker%03d", i), "runtime"))
		}

		has("with 500 hosts", "running         501  runtime 501", "no access         1  m2")
		if n := strings.Count(v.shows(), "\n"); n >= 10 {
			t.Errorf("%d rows are drawn on a screen of 10", n)
		}
		v.Pause()
		if got := v.shows(); strings.Contains(got, "worker") {
			t.Errorf("paused:\n%s", got)
		}

		_, _ = v.Write([]byte("Apply it? [y/N] y\r\n"))
		v.send(withError(newEvent(event.HostFailed, "m5", ""), "m5: unreachable"))
		v.Resume()
		has("again", "m5: FAILED: unreachable\n\napply prod")
		v.send(event.Event{Kind: event.RunDone})
		if got := strings.Join(v.screen.text(), "\n"); strings.Contains(got, "apply prod") {
			t.Errorf("the live display remains after the run is done:\n%s", got)
		}

		v.Close()
		v.Close()
		v.send(newEvent(event.StepStarted, "m1", "runtime"))
		var all string
		for _, l := range append(v.history, v.screen.text()...) {
			all += strings.TrimRight(l, " ") + "\n"
		}

		if want := "m2: FAILED: unreachable\nm1:  [2Jhello\nsecond\nApply it? [y/N] y\nm5: FAILED: unreachable\n"; all != want {
			t.Errorf("final output:\n%s\nwant\n%s", all, want)
		}
	})
}

// TestInterruptedTerminal checks that the running steps stay visible if a second interrupt kills the program.
func TestInterruptedTerminal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := newLive(t, 74, 10)
		defer v.Close()
		v.send(event.Event{Kind: event.RunStarted, Message: "apply prod"})
		v.send(event.Event{Kind: event.RoundStarted, Total: 3})
		v.send(newEvent(event.StepStarted, "m1", "runtime"))
		v.shows()
		v.send(event.Event{Kind: event.RunInterrupted, Message: run.InterruptedMessage})
		v.shows()
		_, _ = v.Write([]byte("^C\r\n$ "))

		want := "interrupted: " + run.InterruptedMessage +
			"\n\napply prod, 0s: interrupted, waiting for 1 step to finish, 0 of 3 steps …\n  m1      0s  runtime\n^C\n$"
		if got := v.shows(); got != want {
			t.Errorf("got\n%s\nwant\n%s", got, want)
		}
	})
}

// TestCalmTerminal checks the frame rate during a second with a thousand events, and during a second with none.
func TestCalmTerminal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := newLive(t, 80, 24)
		defer v.Close()
		v.send(event.Event{Kind: event.RunStarted, Message: "apply prod"})
		v.send(event.Event{Kind: event.RoundStarted, Total: 1000})
		before := v.frames()

		for i := range 1000 {
			v.send(event.Event{Kind: event.StepStarted, Host: "m1", Step: fmt.Sprint(i)})
			v.send(event.Event{Kind: event.StepDone, Host: "m1", Step: fmt.Sprint(i)})
			time.Sleep(time.Millisecond)
		}

		synctest.Wait()
		if n := v.frames() - before; n < 5 || n > 11 {
			t.Errorf("%d frames are drawn in a second", n)
		}
		v.shows()
		before = v.frames()
		time.Sleep(time.Second)
		synctest.Wait()
		if n := v.frames() - before; n != 1 {
			t.Errorf("%d frames are drawn in a second in which nothing happens", n)
		}

		// A resize causes an immediate redraw.
		before = v.frames()
		v.resize(60, 20)
		if v.shows(); v.frames() == before {
			t.Error("no frame was drawn after a resize")
		}
	})
}

// stopped is a terminal that blocks writes, as after Ctrl-S.
type stopped struct{ again chan struct{} }

func (s stopped) Write(p []byte) (int, error) {
	<-s.again
	return len(p), nil
}

// TestStoppedTerminal checks that a blocked terminal does not block senders of events. A failure shows up as a
// deadlock.
func TestStoppedTerminal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := stopped{make(chan struct{})}
		v := newTerminal(s, true, func() (int, int) { return 80, 24 })
		v.Event(event.Event{Kind: event.RunStarted, Message: "apply prod"})
		time.Sleep(2 * frameTime)
		v.Event(newEvent(event.StepStarted, "m1", "runtime"))
		v.Waits(nil)
		close(s.again)
		v.Close()
	})
}

// TestShow checks that the live display can show custom content instead of a run's progress.
func TestShow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := newLive(t, 70, 10)
		v.send(event.Event{Kind: event.RunStarted, Message: "status prod"})
		v.shows()
		since := time.Now()
		v.Show(func(now time.Time, width, height int) []Row {
			return []Row{{}, {Text: fmt.Sprintf("looked %s ago, %dx%d", Elapsed(now.Sub(since)), width, height)}}
		})
		time.Sleep(2 * time.Second)
		v.send(newEvent(event.HostLost, "m1", ""))

		if got, want := v.shows(),
			"m1: connection lost; reconnecting\n\nlooked 2s ago, 70x10"; got != want {
			t.Errorf("got\n%s\nwant\n%s", got, want)
		}
		v.Close()
		_, _ = v.Write([]byte("$ "))
		if got, want := v.shows(),
			"m1: connection lost; reconnecting\n\nlooked 2s ago, 70x10\n$"; got != want {
			t.Errorf("after Close, got\n%s\nwant\n%s", got, want)
		}
	})
}

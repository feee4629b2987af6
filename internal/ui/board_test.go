package ui

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/run"
)

var update = flag.Bool("update", false, "regenerate the golden files")

var begin = time.Date(2026, 11, 27, 12, 0, 0, 0, time.UTC)

// story is a test fixture that sends a run's events, timed by a fake clock, to the state of the live progress display.
type story struct {
	*board
	now time.Time
}

func newStory() *story {
	s := &story{newBoard(), begin}
	s.send(event.Event{Kind: event.RunStarted, Message: "apply prod"})
	return s
}

func (s *story) after(seconds int) { s.now = s.now.Add(time.Duration(seconds) * time.Second) }

func (s *story) send(events ...event.Event) {
	for _, v := range events {
		v.Time = s.now
		s.event(v)
	}
}

func newEvent(kind event.Kind, host, step string) event.Event {
	return event.Event{Kind: kind, Host: host, Step: step}
}

func withMessage(v event.Event, message string) event.Event {
	v.Message = message
	return v
}

func withError(v event.Event, err string) event.Event {
	v.Error = err
	return v
}

const refused = "kube-apiserver: dial tcp 10.0.0.11:6443: connect: connection refused; " +
	"kube-apiserver: " +
	"the kubelet has not started kube-apiserver; \"journalctl -u kubelet\" says why"

// fiveHosts returns the state of the live progress display for five hosts in the middle of a first installation.
func fiveHosts() *story {
	s := newStory()
	for _, h := range []string{"cp2", "w10", "w9", "cp1", "w8"} {
		s.send(withMessage(newEvent(event.HostConnecting, h, ""), "connecting"))
	}

	s.after(1)
	s.send(withError(newEvent(event.HostFailed, "w10", ""),
		"w10: dialling 10.0.0.30:22: connect: no route to host. Is it on, and is the address right?"))
	for _, h := range []string{"cp1", "cp2", "w9", "w8"} {
		s.send(newEvent(event.HostConnected, h, ""))
	}

	s.after(2)
	s.send(event.Event{Kind: event.RoundStarted, Total: 40}, newEvent(event.StepStarted, "w8", "host preparation"),
		newEvent(event.StepStarted, "w9", "container runtime"))
	s.send(newEvent(event.StepStarted, "cp2", "images"), newEvent(event.StepStarted, "cp2", "kubelet"))
	s.after(30)
	s.send(newEvent(event.StepDone, "w9", "container runtime"), newEvent(event.StepStarted, "cp1", "control plane"))
	s.send(withError(newEvent(event.StepFailed, "w8", "host preparation"),
		"apt packages: no room on /var: 12 MB are free, and 220 MB are needed"),
		newEvent(event.StepSkipped, "w8", "images"))
	s.send(event.Event{Kind: event.ResourceStarted, Host: "cp2", Step: "images", Resource: "images containerd"})

	s.send(event.Event{Kind: event.ResourceProgress, Host: "cp2", Step: "images",
		Message: "映像 映像 映像 映像 映像 映像 映像 3 of 9"})
	s.after(12)
	s.send(withMessage(newEvent(event.StepWaiting, "cp1", "control plane"), refused),
		withMessage(newEvent(event.StepWaiting, "cp2", "kubelet"), "kubelet: connection refused"))
	s.waits([]run.Wait{{Step: plan.StepID{Host: "w9", Name: "kubelet"}, For: "cp1 cluster objects",
		Of: []plan.StepID{{Host: "cp1", Name: "cluster objects"}}}})
	s.after(3)
	return s
}

// manyHosts returns the state of the live progress display for 500 hosts in the middle of an upgrade.
func manyHosts() *story {
	s := newStory()
	name := func(i int) string {
		if i < 3 {
			return fmt.Sprintf("cp%d", i+1)
		}
		return fmt.Sprintf("worker%d", i-2)
	}
	for i := range 500 {
		s.send(withMessage(newEvent(event.HostConnecting, name(i), ""), "connecting"))
	}

	s.after(3)
	for i := range 500 {
		if i == 77 || i == 78 {
			s.send(withError(newEvent(event.HostFailed, name(i), ""),
				"it took the connection, but said nothing for 15s. Is it sshd that answers there, and is it well?"))
			continue
		}
		s.send(newEvent(event.HostConnected, name(i), ""))
	}

	s.after(4)
	s.send(event.Event{Kind: event.RoundStarted, Total: 4000})
	var waits []run.Wait
	for i := range 500 {
		switch h := name(i); {
		case i == 77 || i == 78:
		case i == 0:
			s.send(newEvent(event.StepStarted, h, "control plane"),
				withMessage(newEvent(event.StepWaiting, h, "control plane"), refused))
		case i < 20: // These hosts have nothing to do.
		case i < 60:
			s.send(newEvent(event.StepStarted, h, "images"), newEvent(event.StepDone, h, "images"))
		case i < 64:
			s.send(newEvent(event.StepStarted, h, "kubelet"), withError(newEvent(event.StepFailed, h, "kubelet"),
				"file /var/lib/kubelet/config.yaml: read-only file system"))
		case i < 66:
			s.send(withMessage(newEvent(event.StepSkipped, h, "node"), "cp3 control plane: cp3 control plane: no quorum"))
		case i < 190:
			if i%10 == 0 {
				s.after(1)
			}
			step := []string{"host preparation", "container runtime", "images"}[i%3]
			s.send(newEvent(event.StepStarted, h, step), event.Event{Kind: event.ResourceStarted, Host: h, Step: step,
				Resource: "program containerd"})
			s.send(event.Event{Kind: event.ResourceProgress, Host: h, Step: step, Message: fmt.Sprintf("%d %%", i%100)})
		case i < 450:
			waits = append(waits, run.Wait{Step: plan.StepID{Host: h, Name: "kubelet"}, For: "cp1 cluster objects",
				Of: []plan.StepID{{Host: "cp1", Name: "cluster objects"}}})
		default:
			waits = append(waits, run.Wait{Step: plan.StepID{Host: h, Name: "container runtime"}, For: "a slot",
				Why: "49 of the workers may be disrupted at once"})
		}
	}

	s.waits(waits)
	s.after(100)
	return s
}

// TestRows compares the live progress display for 5 and 500 hosts with golden files, at several terminal sizes.
func TestRows(t *testing.T) {
	for _, c := range []struct {
		name string
		s    *story
	}{{"5-hosts", fiveHosts()}, {"500-hosts", manyHosts()}} {
		for _, width := range []int{40, 80, 200} {
			for _, height := range []int{24, 50} {
				var b strings.Builder
				for _, r := range c.s.rows(c.s.now, width, height) {
					b.WriteString(r.Text)
					if r.Red {
						b.WriteString("\t(red)")
					}
					b.WriteString("\n")
				}

				golden := filepath.Join("testdata", fmt.Sprintf("%s-%dx%d.golden", c.name, width, height))
				if *update {
					if err := os.WriteFile(golden, []byte(b.String()), 0o644); err != nil {
						t.Fatal(err)
					}
				}
				want, err := os.ReadFile(golden)
				if err != nil {
					t.Fatalf("%v; go test -update writes it", err)
				}
				if b.String() != string(want) {
					t.Errorf("%s differs; go test -update rewrites it:\n%s", golden, b.String())
				}
			}
		}
	}
}

// TestRowsFit checks that the live progress display fits the terminal throughout a run, even at absurd terminal sizes.
func TestRowsFit(t *testing.T) {
	connecting := newStory()
	for i := range 30 {
		connecting.send(withMessage(newEvent(event.HostConnecting, fmt.Sprintf("m%d", i), ""),
			"uploading the agent: 2.6 MB of 23.5 MB"))
	}

	interrupted := manyHosts()
	interrupted.send(event.Event{Kind: event.RunInterrupted})
	for i, s := range []*story{newStory(), connecting, fiveHosts(), manyHosts(), interrupted} {
		for width := 1; width < 210; width += 1 + width/4 {
			for height := 1; height < 60; height++ {
				rows := s.rows(s.now, width, height)
				if len(rows) == 0 || len(rows) > max(1, height-1) {
					t.Errorf("story %d: %d rows on a terminal of %d", i, len(rows), height)
				}
				for _, r := range rows {
					if n := columns(r.Text); n > max(1, width-1) || strings.ContainsAny(r.Text, "\n\t") {
						t.Fatalf("story %d: a row of %d columns on a terminal of %d: %q", i, n, width, r.Text)
					}
				}
			}
		}
	}
}

// TestHosts checks a host's row in the live progress display, for each state of the host.
func TestHosts(t *testing.T) {
	m := plan.StepID{Host: "m", Name: "kubelet"}
	other := plan.StepID{Host: "cp", Name: "joining"}
	waits := run.Wait{Step: m, For: "cp node join configuration", Of: []plan.StepID{other}}
	for _, c := range []struct {
		what string
		tell func(s *story)
		want string
	}{
		{"connecting", func(s *story) { s.send(withMessage(newEvent(event.HostConnecting, "m", ""), "uploading")) },
			"7s|connecting|uploading"},
		{"answered", func(s *story) { s.send(newEvent(event.HostConnected, "m", "")) }, "|answered|"},
		{"unreachable", func(s *story) { s.send(withError(newEvent(event.HostFailed, "m", ""), "m: no route")) },
			"7s|no access|no route"},
		{"reconnecting while unreachable", func(s *story) {
			s.send(withError(newEvent(event.HostFailed, "m", ""), "m: no route"),
				withMessage(newEvent(event.HostConnecting, "m", ""),
					"connecting"))
		}, "7s|no access|no route"},
		{"back", func(s *story) {
			s.send(withError(newEvent(event.HostFailed, "m", ""), "m: no route"),
				newEvent(event.HostConnected, "m", ""),
				event.Event{Kind: event.RoundStarted, Total: 3})
		}, "|nothing to do|"},
		{"lost", func(s *story) { s.send(newEvent(event.HostConnected, "m", ""), newEvent(event.HostLost, "m", "")) },
			"7s|connecting|reconnecting"},
		{"in progress", func(s *story) {
			s.send(newEvent(event.StepStarted, "m", "etcd"), newEvent(event.StepStarted, "m", "images"))
		}, "7s|etcd|"},
		{"working on a resource", func(s *story) {
			s.send(newEvent(event.StepStarted, "m", "etcd"),
				event.Event{Kind: event.ResourceStarted, Host: "m", Step: "etcd",
					Resource: "file a"})
		}, "7s|etcd|file a"},
		{"not healthy yet", func(s *story) {
			s.send(newEvent(event.StepStarted, "m", "etcd"),
				withMessage(newEvent(event.StepWaiting, "m", "etcd"), "no"))
		}, "7s|etcd|waiting: no"},
		{"retrying", func(s *story) {
			s.send(newEvent(event.StepStarted, "m", "etcd"),
				withMessage(newEvent(event.StepRetried, "m", "etcd"), "locked"))
		}, "7s|etcd|retrying: locked"},
		{"progress after a retry", func(s *story) {
			s.send(newEvent(event.StepStarted, "m", "etcd"),
				withMessage(newEvent(event.StepRetried, "m", "etcd"), "locked"),
				event.Event{Kind: event.ResourceStarted, Host: "m", Step: "etcd", Resource: "file a"})
		}, "7s|etcd|file a"},
		{"between two steps", func(s *story) {
			s.send(event.Event{Kind: event.RoundStarted, Total: 3}, newEvent(event.StepStarted, "m", "etcd"))
			s.after(7)
			s.send(newEvent(event.StepDone, "m", "etcd"))
			s.after(-7)
		}, "|etcd|done"},
		{"done", func(s *story) {
			s.send(event.Event{Kind: event.RoundStarted, Total: 3}, newEvent(event.StepStarted, "m", "etcd"),
				newEvent(event.StepDone, "m", "etcd"))
		}, "|done|"},
		{"failed", func(s *story) {
			s.send(newEvent(event.StepStarted, "m", "a"), withError(newEvent(event.StepFailed, "m", "a"), "m: no"),
				withError(newEvent(event.StepFailed, "m", "b"), "no"))
		}, "|FAILED|a: no (and 1 more)"},
		{"failure is cleared in the next round", func(s *story) {
			s.send(newEvent(event.StepStarted, "m", "a"), withError(newEvent(event.StepFailed, "m", "a"), "no"),
				event.Event{Kind: event.RoundStarted, Total: 1})
		}, "|nothing to do|"},
		{"skipped", func(s *story) { s.send(withMessage(newEvent(event.StepSkipped, "m", "a"), "cp etcd: no")) },
			"|skipped|cp etcd: no"},
		{"waits for a step that has not started", func(s *story) { s.waits([]run.Wait{waits}) },
			"7s|kubelet|waiting for cp node join configuration"},
		{"waits for a step", func(s *story) {
			s.send(newEvent(event.HostConnected, "m", ""), newEvent(event.StepStarted, "cp", "joining"))
			s.waits([]run.Wait{waits})
		}, "7s|kubelet|waiting for cp node join configuration: in progress"},
		{"waits for a step that waits", func(s *story) {
			s.send(newEvent(event.HostConnected, "m", ""), newEvent(event.StepStarted, "cp", "joining"),
				withMessage(newEvent(event.StepWaiting, "cp", "joining"), "no"))
			s.waits([]run.Wait{waits})
		}, "7s|kubelet|waiting for cp node join configuration: waiting: no"},
		{"waits for a step queued behind another", func(s *story) {
			s.send(newEvent(event.HostConnected, "m", ""), newEvent(event.StepStarted, "cp", "etcd"))
			s.waits([]run.Wait{waits})
		}, "7s|kubelet|waiting for cp node join configuration: cp etcd: in progress"},
		{"waits for a host that waits", func(s *story) {
			s.send(newEvent(event.HostConnected, "m", ""), newEvent(event.StepStarted, "c2", "etcd"))
			s.waits([]run.Wait{waits, {Step: other, For: "most", Of: []plan.StepID{{Host: "c3", Name: "etcd"},
				{Host: "c2", Name: "etcd"}}}})
		}, "7s|kubelet|waiting for cp node join configuration: c2 etcd: in progress"},
		{"waits for a host without a slot", func(s *story) {
			s.send(newEvent(event.HostConnected, "m", ""))
			s.waits([]run.Wait{waits, {Step: other, For: "a slot", Why: "one at once"}})
		}, "7s|kubelet|waiting for cp node join configuration: cp node join configuration is waiting for a slot: one at once"},
		{"waits for an unreachable host", func(s *story) {
			s.send(newEvent(event.HostConnected, "m", ""), withError(newEvent(event.HostFailed, "cp", ""), "no route"))
			s.waits([]run.Wait{waits})
		}, "7s|kubelet|waiting for cp node join configuration: cp: no route"},
		{"wait for each other", func(s *story) {
			s.send(newEvent(event.HostConnected, "m", ""))
			s.waits([]run.Wait{waits, {Step: other, For: "m kubelet", Of: []plan.StepID{m}}})
		}, "7s|kubelet|waiting for cp node join configuration"},
		{"starts before the wait is reported", func(s *story) {
			s.send(newEvent(event.StepStarted, "m", "kubelet"))
			s.waits([]run.Wait{waits})
			s.send(newEvent(event.StepDone, "m", "kubelet"))
		}, "|done|"},
		{"interrupted while waiting", func(s *story) {
			s.waits([]run.Wait{waits})
			s.send(event.Event{Kind: event.RunInterrupted})
		}, "|kubelet|not started"},
	} {
		s := newStory()
		s.host("m").since = begin
		c.tell(s)
		s.after(7)
		l := s.line(s.hosts["m"], s.now)
		if got := l.elapsed + "|" + l.what + "|" + l.text; got != c.want {
			t.Errorf("%s: row = %q, want %q", c.what, got, c.want)
		}
		if l.more != max(0, len(s.hosts["m"].running)-1) {
			t.Errorf("%s: %d more steps are in progress", c.what, l.more)
		}
		if l.red != strings.Contains("FAILED no access", l.what) {
			t.Errorf("%s: red is %t", c.what, l.red)
		}
	}
}

func TestHead(t *testing.T) {
	for _, c := range []struct {
		tell func(s *story)
		want string
	}{
		{func(*story) {}, "apply prod, 7s: inspecting hosts"},
		{func(s *story) { s.send(newEvent(event.HostConnecting, "m", "")) }, "apply prod, 7s: inspecting hosts"},
		{func(s *story) { s.send(withMessage(newEvent(event.HostConnecting, "m", ""), "connecting")) },
			"apply prod, 7s: connecting to hosts"},
		{func(s *story) {
			s.send(event.Event{Kind: event.RoundStarted, Total: 2}, newEvent(event.StepStarted, "m", "a"))
		}, "apply prod, 7s: 0 of 2 steps done"},
		{func(s *story) {
			s.send(event.Event{Kind: event.RoundStarted, Total: 1}, newEvent(event.StepStarted, "m", "a"),
				newEvent(event.StepDone, "m", "a"))
		}, "apply prod, 7s: 1 of 1 step done, checking the result"},
		{func(s *story) {
			s.send(event.Event{Kind: event.RoundStarted, Total: 1}, newEvent(event.StepFailed, "m", "a"),
				event.Event{Kind: event.RoundStarted, Total: 5})
			s.send(newEvent(event.StepFailed, "m", "a"), newEvent(event.StepSkipped, "m", "b"),
				newEvent(event.StepSkipped, "m", "c"))
		}, "apply prod, 7s: 0 of 5 steps done, 1 failed, 2 skipped, round 2"},
		{func(s *story) {
			s.send(event.Event{Kind: event.RoundStarted, Total: 4}, newEvent(event.StepStarted, "m", "a"),
				event.Event{Kind: event.RunInterrupted})
		}, "apply prod, 7s: interrupted, waiting for 1 step to finish, 0 of 4 steps done"},
		{func(s *story) { s.after(3600) }, "apply prod, 1h00m: inspecting hosts"},
		{func(s *story) { s.after(118) }, "apply prod, 2m05s: inspecting hosts"},
	} {
		s := newStory()
		c.tell(s)
		s.after(7)
		if got := s.head(s.now); got != c.want {
			t.Errorf("head = %q, want %q", got, c.want)
		}
	}
}

// BenchmarkBoard measures how long the live progress display for 500 hosts takes to process ten events and render one
// frame.
func BenchmarkBoard(b *testing.B) {
	s := manyHosts()
	for b.Loop() {
		for i := range 10 {
			s.send(event.Event{Kind: event.ResourceProgress, Host: fmt.Sprintf("worker%d", 70+i), Step: "images",
				Message: "x"})
		}
		s.rows(s.now, 80, 24)
	}
}

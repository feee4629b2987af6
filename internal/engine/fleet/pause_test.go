package fleet

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/client/ssh"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/history"
	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/run"
	"github.com/kubewright/kubewright/internal/host/server"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

// link is the network between a workstation and a host with a real agent.
type link struct {
	env  *resource.Env
	down atomic.Bool
	// heldBy, if not nil, has the host's lock.
	heldBy atomic.Pointer[agent.Holder]
}

func (l *link) TryLock(agent.Holder) (func(), *agent.Holder, error) {
	if busy := l.heldBy.Load(); busy != nil {
		return nil, busy, nil
	}
	return func() {}, nil, nil
}

// droppingConn discards writes once its link has been down. The agent then closes it for lack of heartbeats, which
// takes about as long as the SSH keepalive does.
type droppingConn struct {
	net.Conn
	link   *link
	broken bool
}

func (c *droppingConn) Write(p []byte) (int, error) {
	c.broken = c.broken || c.link.down.Load()
	if c.broken {
		return len(p), nil
	}
	return c.Conn.Write(p)
}

// linkedFleet connects to hosts, of which "cp" is the control plane.
func linkedFleet(t *testing.T, links map[string]*link, events event.Sink) *Fleet {
	var hosts []v1alpha1.Host
	for name := range links {
		hosts = append(hosts, v1alpha1.Host{Name: name})
	}

	var serving sync.WaitGroup
	t.Cleanup(serving.Wait)
	f := New(hosts, func(ctx context.Context, h v1alpha1.Host, _ func(string)) (io.ReadWriteCloser, error) {
		l := links[h.Name]
		if l.down.Load() {
			return nil, &ssh.Error{Host: h.Name, Reason: ssh.Unreachable, Err: resource.Sleep(ctx, 15*time.Second)}
		}
		here, there := net.Pipe()
		serving.Go(func() { // a failure shows up in the client
			_ = server.Serve(t.Context(), there, server.ServeOptions{Env: *l.env, Lock: l,
				Facts: func(context.Context, *resource.Env) (facts.Host, error) { return facts.Host{}, nil }})
		})
		return &droppingConn{Conn: here, link: l}, nil
	}, nil, nil, events)
	t.Cleanup(f.Close)
	if err := f.GatherFacts(t.Context()); err != nil {
		t.Fatal(err)
	}
	return f
}

func TestPausesOnlyWhileAllHostsAreLost(t *testing.T) {
	const all, timedOut = "cp w1 w2 w3 w4", "deadline exceeded"
	core := []v1alpha1.Host{{Name: "cp"}}
	for name, c := range map[string]struct {
		hosts, cut                      string
		lasts                           time.Duration
		readOnly, interrupt, superseded bool
		heldBy                          string // the run that has the control plane's lock for four minutes
		err, notes                      string
		minutes                         int
	}{
		"two minutes":   {hosts: all, cut: all, lasts: 2 * time.Minute, notes: "paused resuming:", minutes: 2},
		"nine minutes":  {hosts: all, cut: all, lasts: 9 * time.Minute, notes: "paused resuming:", minutes: 9},
		"brief":         {hosts: all, cut: all, lasts: 10 * time.Second, notes: "resuming:"},
		"too long":      {hosts: all, cut: all, lasts: time.Hour, err: "for 10 minutes", notes: "paused", minutes: 10},
		"one host left": {hosts: all, cut: "cp w1 w2 w3", lasts: time.Hour, err: timedOut},
		"only host":     {hosts: "cp", cut: "cp", lasts: time.Hour, err: timedOut},
		"read-only":     {hosts: all, cut: all, lasts: time.Hour, readOnly: true, err: timedOut},
		"interrupted": {hosts: all, cut: all, lasts: time.Hour, interrupt: true, err: timedOut, notes: "paused",
			minutes: 1},
		"former agent": {hosts: all, cut: all, lasts: time.Minute, heldBy: "1", notes: "paused reconnected; resuming:",
			minutes: 4},
		"other run is active": {hosts: all, cut: all, lasts: time.Minute, heldBy: "2", err: "another run holds",
			notes: "paused", minutes: 1},
		"other run came between": {hosts: all, cut: all, lasts: time.Minute, superseded: true,
			err: "another run changed", notes: "paused", minutes: 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				links := map[string]*link{}
				for host := range strings.FieldsSeq(c.hosts) {
					links[host] = &link{env: hosttest.New(host, nil).Env(nil)}
					resourcetest.WriteFile(t, links[host].env, "/proc/sys/kernel/random/boot_id", "x\n")
				}
				var notes []string
				f := linkedFleet(t, links, func(v event.Event) {
					if v.Kind == event.Note {
						notes = append(notes, strings.Fields(v.Message)[0])
					}
				})
				command, interrupt := context.WithCancel(t.Context())
				defer interrupt()
				client := f.Reconnected
				if !c.readOnly {
					if err := f.LockMajority(command, core, agent.Holder{Run: "1"}, 0); err != nil {
						t.Fatal(err)
					}
					client = f.lockedClient
				}
				for host := range strings.FieldsSeq(c.cut) {
					links[host].down.Store(true)
					time.AfterFunc(c.lasts, func() { links[host].down.Store(false) })
				}
				switch {
				case c.interrupt:
					time.AfterFunc(time.Minute, interrupt)
				case c.heldBy != "":
					links["cp"].heldBy.Store(&agent.Holder{Run: c.heldBy})
					time.AfterFunc(4*time.Minute, func() { links["cp"].heldBy.Store(nil) })
				case c.superseded:
					other := linkedFleet(t, map[string]*link{"cp": {env: links["cp"].env}}, func(event.Event) {})
					if err := errors.Join(other.LockMajority(command, core, agent.Holder{Run: "2"}, 0),
						other.RecordRun(command, "cp", history.Run{ID: "2", Time: time.Now()})); err != nil {
						t.Fatal(err)
					}
				}

				start := time.Now()
				var callers sync.WaitGroup
				for host := range strings.FieldsSeq(c.cut) {
					callers.Go(func() {
						err := run.AcrossPauses(t.Context(), f, func() error {
							ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second) // ends before the connection
							defer cancel()
							agent, err := client(ctx, host)
							if err == nil {
								_, err = agent.Hello(ctx, nil)
							}
							return err
						})

						err = errors.Join(err, f.Offline())
						if (err == nil) != (c.err == "") || (err != nil && !strings.Contains(err.Error(), c.err)) {
							t.Errorf("%s: got %v, want %q", host, err, c.err)
						}
					})
				}
				callers.Wait()
				if took := time.Since(start); int(took.Minutes()) != c.minutes || strings.Join(notes, " ") != c.notes {
					t.Errorf("got %q in %s, want %q in %d minutes", notes, took, c.notes, c.minutes)
				}
			})
		})
	}
}

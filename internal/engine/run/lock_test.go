package run_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/run"
)

// lockable is a fake host with a lock.
type lockable struct {
	name  string
	asked *[]string // log of calls: "name" for Lock, "-name" for Unlock
	err   error

	mu     sync.Mutex
	holder string // ID of the run that holds the lock
}

// held returns the ID of the run that holds the lock.
func (l *lockable) held() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.holder
}

func (l *lockable) set(run string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.holder = run
}

func (l *lockable) Lock(_ context.Context, h agent.Holder) (*agent.Holder, error) {
	*l.asked = append(*l.asked, l.name)
	if l.err != nil {
		return nil, l.err
	}
	if run := l.held(); run != "" && run != h.Run {
		return &agent.Holder{Run: run, Who: "anna", From: "desk", Doing: "apply prod"}, nil
	}
	l.set(h.Run)
	return nil, nil
}

func (l *lockable) Unlock(context.Context) error {
	*l.asked = append(*l.asked, "-"+l.name)
	l.set("")
	return nil
}

func TestLock(t *testing.T) {
	lost := &agent.LostError{Host: "b", Err: errors.New("cut")}
	broken := errors.New("/run is read-only")
	for _, c := range []struct {
		name    string
		holders []string // runs that initially hold the locks of hosts a, b and c; "gone" means unreachable
		err     error    // error returned when host b is locked
		want    string
		asked   string
		waits   bool
	}{
		{name: "free", holders: []string{"", "", ""}, asked: "a b c"},
		{name: "one host is unreachable", holders: []string{"gone", "", ""}, asked: "b c"},
		{name: "one connection is lost", holders: []string{"", "", ""}, err: lost, asked: "a b c"},
		{name: "two hosts are unreachable", holders: []string{"gone", "", "gone"}, asked: "b -b",
			want: "cannot lock a majority of the 3 control plane and etcd hosts (locked: 1), which is required to " +
				"keep two runs from changing the cluster at once: a is unreachable\nc is unreachable"},
		{name: "one host cannot be locked", holders: []string{"", "", ""}, err: broken, asked: "a b -a",
			want: "/run is read-only"},
		{name: "busy", holders: []string{"", "", "other"}, waits: true, asked: "a b c -a -b"},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var asked []string
				var lockHosts []run.CoreHost
				hosts := map[string]*lockable{}
				for i, name := range []string{"a", "b", "c"} {
					k := run.CoreHost{Name: name}
					if c.holders[i] != "gone" {
						hosts[name] = &lockable{name: name, asked: &asked, holder: c.holders[i]}
						k.Host = hosts[name]
					}
					lockHosts = append(lockHosts, k)
				}

				if c.err != nil {
					hosts["b"].err = c.err
				}
				ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
				defer cancel()

				var waits []string
				err := run.Lock(ctx, lockHosts, agent.Holder{Run: "mine"},
					func(busy *run.BusyError) { waits = append(waits, busy.Error()) })
				if c.waits {
					busy, ok := errors.AsType[*run.BusyError](err)
					if !ok || !errors.Is(err, context.DeadlineExceeded) || busy.Host != "c" ||
						busy.Holder.Run != "other" {
						t.Errorf("Lock() = %v; want a timeout, with a BusyError for the run \"other\" on host c", err)
					}
					if len(waits) != 1 || !strings.Contains(waits[0], "another run holds the lock on c: anna on desk") {
						t.Errorf("wait messages = %q, want one that names the holder", waits)
					}
					if hosts["a"].holder != "" || hosts["b"].holder != "" {
						t.Error("Lock kept its other locks while waiting")
					}
					asked = asked[:min(len(asked), 5)] // each retry repeats these five calls
				} else if (err == nil) != (c.want == "") || (err != nil && err.Error() != c.want) {
					t.Errorf("Lock() = %v; want %q", err, c.want)
				}

				if got := strings.Join(asked, " "); got != c.asked {
					t.Errorf("calls = %q, want %q", got, c.asked)
				}
			})
		})
	}
}

// TestLockIsHadWhenTheOtherRunEnds checks that Lock waits for another run and then succeeds.
func TestLockIsHadWhenTheOtherRunEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var asked []string
		a := &lockable{name: "a", asked: &asked, holder: "other"}
		start := time.Now()
		time.AfterFunc(3500*time.Millisecond, func() { a.set("") })
		err := run.Lock(t.Context(), []run.CoreHost{{Name: "a", Host: a}}, agent.Holder{Run: "mine"},
			func(*run.BusyError) {})
		if err != nil || a.held() != "mine" || time.Since(start) != 4*time.Second {
			t.Errorf("after %v: %v, held by %q", time.Since(start), err, a.held())
		}
	})
}

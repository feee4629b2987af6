package operation_test

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/inspect/status"
)

// unreachable returns the hosts that a status reports as unreachable.
func unreachable(s status.Status) []string {
	var names []string
	for _, f := range s.Findings {
		if f.Host != "" && (strings.HasPrefix(f.Message, "the host is unreachable") ||
			strings.HasPrefix(f.Message, "the connection to the host was lost")) {
			names = append(names, f.Host)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// TestWatch refreshes the status repeatedly while hosts go down and come back.
func TestWatch(t *testing.T) {
	const every = 4 * time.Second // dialing a dead host takes 10 seconds
	calm(t, func(f *simFleet) {
		if err := apply(f.operator("a").options(1)); err != nil {
			t.Fatal(err)
		}
		f.hosts["c1"].die()
		states := f.states()
		var h listener
		s := h.open(t, f.operator("b"))
		before := f.hosts["w3"].connections
		ctx, cancel := context.WithCancel(context.Background())
		defer cancel()

		var shown [][]string // the unreachable hosts at each status refresh
		begun := 0
		last := time.Now()
		err := status.Watch(ctx, s.Session, every, func() { begun++ }, func(status status.Status) error {
			shown = append(shown, unreachable(status))
			if took := time.Since(last); took > every+time.Second {
				t.Errorf("refresh %d came %s after the previous one", len(shown), took)
			}

			last = time.Now()
			switch len(shown) {
			case 3:
				f.hosts["c1"].rise(false) // a dial that is already in progress still fails
			case 5:
				time.AfterFunc(time.Second, f.killAgents)
			case 7:
				time.AfterFunc(time.Second, f.hosts["c2"].die)
			case 8:
				f.hosts["c2"].rise(false)
			case 9:
				cancel()
			}
			return nil
		})
		if !errors.Is(err, context.Canceled) || begun != len(shown) {
			t.Errorf("after %d of %d started refreshes: %v", len(shown), begun, err)
		}

		c1 := []string{"c1"}
		c2 := []string{"c2"}
		all := []string{"c0", "c1", "c2"}
		if want := [][]string{c1, c1, c1, c1, nil, all, nil, c2, nil}; !slices.EqualFunc(shown, want, slices.Equal) {
			t.Errorf("the unreachable hosts were %q, want %q", shown, want)
		}
		if f.hosts["w3"].connections != before {
			t.Errorf("a host that was always reachable was connected to %d times", f.hosts["w3"].connections-before+1)
		}

		if n := h.count(event.HostFailed, "c1"); n != 1 {
			t.Errorf("c1 was reported as unreachable %d times", n)
		}
		if n := h.count(event.HostLost, "c2"); n != 2 {
			t.Errorf("c2 was reported as lost %d times", n)
		}
		s.Close()

		for name, is := range f.states() {
			if name[0] == 'w' && !maps.Equal(is, states[name]) {
				t.Errorf("%s was changed", name)
			}
		}
	})
}

// Follow shows a lost host long before the next refresh, and ends when its callback fails.
func TestFollowShowsASilentHostBetweenRefreshes(t *testing.T) {
	calm(t, func(f *simFleet) {
		if err := apply(f.operator("a").options(1)); err != nil {
			t.Fatal(err)
		}
		var h listener
		s := h.open(t, f.operator("b"))
		defer s.Close()
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()

		enough := errors.New("enough")
		var shown []status.Status
		err := status.Follow(ctx, s.Session, time.Hour, func() {}, func(latest status.Status) error {
			shown = append(shown, latest)
			if len(shown) > 1 {
				return enough
			}
			time.AfterFunc(time.Second, f.hosts["c1"].die)
			return nil
		})
		if !errors.Is(err, enough) {
			t.Fatalf("after %d statuses, Follow() = %v; want %v", len(shown), err, enough)
		}
		if first := shown[1].Findings[0]; first.Host != "c1" || first.Reason != condition.HostUnreachable {
			t.Errorf("the first finding is %v; want that c1 is unreachable", first)
		}
	})
}

// Watch returns when its context is done, even while connection attempts are in progress.
func TestWatchEndsWithItsContext(t *testing.T) {
	calm(t, func(f *simFleet) {
		f.hosts["c1"].die()
		var h listener
		s := h.open(t, f.operator("a"))
		defer s.Close()
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()

		err := status.Watch(ctx, s.Session, time.Hour, func() {}, func(status.Status) error { return nil })
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("after its context expired, Watch() = %v; want %v", err, context.DeadlineExceeded)
		}
		broken := errors.New("nobody reads")
		if err := status.Watch(context.Background(), s.Session, time.Hour, func() {}, func(status.Status) error {
			return broken
		}); !errors.Is(err, broken) {
			t.Errorf("after its callback failed, Watch() = %v; want %v", err, broken)
		}
	})
}

package fleet

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/client/ssh"
	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/run"
	"github.com/kubewright/kubewright/internal/resource"
)

const (
	// maxPause limits a pause. Time for which the workstation is asleep does not count.
	maxPause = 10 * time.Minute
	// redialEvery is the time between logins during a pause. sshd penalizes frequent failed logins.
	redialEvery = 10 * time.Second
	// sampleSize is the number of hosts that are contacted at a time to test the network.
	sampleSize = 3
	// maxRepeats limits how often one piece of work starts again, because it may itself break the connections.
	maxRepeats = 10
)

// pauses is the state of a run's pauses. A pause begins when the connections to all hosts are lost, and ends when the
// run has connected again and tried to take its locks back.
type pauses struct {
	// command ends when the user interrupts. It is nil until the locks are taken, so read-only commands never pause.
	command context.Context
	// since is the start of the current pause, or zero.
	since     time.Time
	announced bool
	ended     int
	// expired wraps run.ErrOffline. It is final, so that no failure that the network caused is ever stored on a host.
	expired error
}

func (p pauses) active() bool { return !p.since.IsZero() }

func (f *Fleet) pauseState() pauses {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.pauses
}

func (f *Fleet) setPauseState(p pauses) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.pauses = p
}

// Offline returns an error once a pause has exceeded its time limit.
func (f *Fleet) Offline() error { return f.pauseState().expired }

// WatchPauses implements run.Network.
func (f *Fleet) WatchPauses() run.Resumed {
	endedBefore := f.pauseState().ended
	repeats := 0
	return func(ctx context.Context) bool {
		if f.awaitNetwork(ctx) != nil || f.pauseState().ended == endedBefore {
			return false
		}
		endedBefore = f.pauseState().ended
		repeats++
		return repeats <= maxRepeats
	}
}

// beforeReconnect must precede each call that may reconnect, because a new connection hides that all were lost.
func (f *Fleet) beforeReconnect(ctx context.Context, m *member) error {
	f.mu.Lock()
	client, paused := f.clients[m], f.pauses.active()
	f.mu.Unlock()
	if client == nil || (!paused && client.Alive() && f.holdsMajority()) {
		return nil
	}
	return f.awaitNetwork(ctx)
}

// awaitNetwork returns at once if any host responds, and otherwise pauses the run until one does. It fails if the pause
// exceeds its time limit or is interrupted. A run with one host never pauses, because it cannot tell a lost network
// from a host that reboots or locks it out.
func (f *Fleet) awaitNetwork(ctx context.Context) error {
	f.mu.Lock()
	initial := f.pauses
	clients := maps.Clone(f.clients)
	f.mu.Unlock()
	if initial.command == nil || len(clients) < 2 { // the run holds no locks, or has only one host
		return nil
	}
	if !initial.active() && initial.command.Err() != nil { // no pause begins after an interrupt
		return nil
	}

	// Cleanups ignore an interrupt, but must not wait for the network after one.
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(initial.command, cancel)()
	if !initial.active() && anyResponds(ctx, slices.Collect(maps.Values(clients))) {
		return nil
	}
	if ctx.Err() != nil {
		return ctx.Err() // a goroutine of a lost client must not redial, because closing that client waits for it
	}

	select {
	case f.resuming <- struct{}{}:
		defer func() { <-f.resuming }()
	case <-ctx.Done():
		return ctx.Err()
	}

	// Another caller may have ended the pause, or seen it expire, while this one waited for f.resuming.
	if current := f.pauseState(); current.ended != initial.ended || current.expired != nil {
		return current.expired
	}
	return f.pause(ctx, slices.Collect(maps.Keys(clients)))
}

// anyResponds reports whether a connection survives an empty request. If packets are dropped, the request lasts until
// the SSH keepalive closes the connection, which takes longer than many of the callers' own time limits.
func anyResponds(ctx context.Context, clients []*agent.Client) bool {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for sample := range slices.Chunk(lists.Filter(clients, (*agent.Client).Alive), sampleSize) {
		var requests sync.WaitGroup
		for _, c := range sample {
			requests.Go(func() {
				if _, err := c.Look(ctx, nil); !agent.IsLost(err) && c.Alive() {
					cancel() // one response is enough
				}
			})
		}
		requests.Wait()
		if ctx.Err() != nil { // a host has responded, or the caller has given up
			return true
		}
	}
	return false
}

// pause holds up a run that has lost the connections to all hosts. It logs in to a few hosts at a time until one
// responds, and then resumes the run. It fails after maxPause. The caller must hold f.resuming. If ctx ends first, the
// next caller continues the pause.
func (f *Fleet) pause(ctx context.Context, members []*member) error {
	state := f.pauseState()
	defer func() { f.setPauseState(state) }()
	if !state.active() {
		state.since = time.Now()
		f.setPauseState(state)
	}

	// Each attempt tries the first hosts of the list, and then moves them to its end.
	batchSize := min(sampleSize, len(members))
	for ; ; members = slices.Concat(members[batchSize:], members[:batchSize]) {
		err := f.redial(ctx, members[:batchSize])
		_, fromSSH := errors.AsType[*ssh.Error](err)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err == nil: // a host has responded
			if err := f.resume(ctx, members); err != nil {
				return err
			}
			state = pauses{command: state.command, ended: state.ended + 1} // no pause is active any more
			return nil
		case !fromSSH && !state.announced: // the hosts are reachable, but their agents do not start
			state.since = time.Time{} // not a network failure, so there is no pause
			return nil
		case time.Since(state.since) >= maxPause:
			state.expired = fmt.Errorf("%w for %.0f minutes: %v. When this workstation can log in again, run the same "+
				"command to continue; drained nodes stay cordoned until then", run.ErrOffline, maxPause.Minutes(), err)
			return state.expired
		case !state.announced:
			state.announced = true
			f.Event(event.Event{Kind: event.Note, Message: fmt.Sprintf("paused for up to %.0f minutes, because no "+
				"host is reachable; check this workstation's network, VPN and bastion. %v", maxPause.Minutes(), err)})
		}

		if err := resource.Sleep(ctx, redialEvery); err != nil {
			return err
		}
	}
}

// redial connects to hosts concurrently. It returns an error only if all attempts fail.
func (f *Fleet) redial(ctx context.Context, members []*member) error {
	failures := make([]error, len(members))
	var logins errgroup.Group
	logins.SetLimit(MaxHandshakes)
	for i, m := range members {
		logins.Go(func() error {
			failures[i] = m.acquire(ctx)
			if failures[i] == nil {
				defer m.release()
				failures[i] = f.ensure(ctx, m)
			}
			return failures[i]
		})
	}

	firstErr := logins.Wait()
	allFailed := !slices.Contains(failures, nil)
	if allFailed {
		return firstErr
	}
	return nil
}

// resume reconnects and takes the majority of locks back, for which it waits until the run's former agents have
// finished. It fails only if ctx is done: every step checks the locks and the fence itself, and reports their errors.
func (f *Fleet) resume(ctx context.Context, members []*member) error {
	_ = f.redial(ctx, members) // the errors are stored per host
	f.mu.Lock()
	holder := *f.holder
	f.mu.Unlock()
	err := f.restoreMajority(ctx, holder)
	if errors.Is(err, errAgentFinishing) {
		f.Event(event.Event{Kind: event.Note, Message: "reconnected; waiting for the work in progress on the hosts"})
	}

	start := time.Now()
	for errors.Is(err, errAgentFinishing) && time.Since(start) < agentExitTime {
		if resource.Sleep(ctx, time.Second) != nil {
			break
		}
		err = f.restoreMajority(ctx, holder)
	}
	if err == nil {
		f.Event(event.Event{Kind: event.Note,
			Message: "resuming: the hosts are reachable again, and no other run has changed the cluster"})
	}
	return ctx.Err()
}

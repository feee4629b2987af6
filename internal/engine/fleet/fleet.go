package fleet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/client/ssh"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/history"
	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/run"
)

// Connect starts the agent on a host and returns the stream to it. It calls the progress function at each phase of
// connecting.
type Connect func(ctx context.Context, h v1alpha1.Host, progress func(string)) (io.ReadWriteCloser, error)

// MaxHandshakes limits concurrent connection attempts. More would only compete for the workstation's CPU.
const MaxHandshakes = 64

// Fleet manages the connections and locks of all hosts in a run. Each host has at most one agent at a time.
type Fleet struct {
	// Operator names the person who runs the command to each agent. Set it before connecting.
	Operator string

	connect Connect
	blobs   *Blobs
	keys    agent.Keys
	events  event.Sink

	members map[string]*member
	// expectsReboots is set by ExpectReboots.
	expectsReboots bool
	// relocking is a semaphore that is held while lost locks are reacquired.
	relocking chan struct{}
	// resuming is a semaphore that is held by the one caller that tries to end a pause.
	resuming chan struct{}
	fence    fence

	mu        sync.Mutex
	holder    *agent.Holder // owner of the run's locks; nil until they are taken
	coreHosts []string      // hosts on which the run needs a majority of locks, in locking order
	locked    map[string]*agent.Client
	skipped   facts.Skipped
	clients   map[*member]*agent.Client // the latest connection to each host, even if it is lost
	pauses    pauses
}

type member struct {
	host v1alpha1.Host

	held            chan struct{} // semaphore that guards the fields below; also held while connecting and locking
	client          *agent.Client
	facts           facts.Host
	gathered        facts.Identity // the identity that plans are based on
	err             error          // the reason why the host is not connected
	everConnected   bool           // a connection has succeeded at least once
	dead            bool           // the first connection attempt failed, so the host is not retried in this run
	failureReported bool           // the connection failure has been reported to the user
	connecting      bool           // a background connection attempt is in progress
}

func newMember(h v1alpha1.Host) *member { return &member{host: h, held: make(chan struct{}, 1)} }

// acquire waits for exclusive access to the host's connection state, which can take as long as a connection attempt. It
// fails only if ctx is done.
func (m *member) acquire(ctx context.Context) error {
	select {
	case m.held <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (m *member) release() { <-m.held }

// New returns a Fleet that has not connected to any of the hosts yet.
func New(hosts []v1alpha1.Host, connect Connect, blobs *Blobs, keys agent.Keys, events event.Sink) *Fleet {
	f := &Fleet{connect: connect, blobs: blobs, keys: keys, events: events, members: map[string]*member{},
		relocking: make(chan struct{}, 1), locked: map[string]*agent.Client{},
		resuming: make(chan struct{}, 1), clients: map[*member]*agent.Client{},
		fence: fence{known: map[*member]history.LastRun{}, resets: map[*member]bool{}}}
	for _, h := range hosts {
		f.members[h.Name] = newMember(h)
	}
	return f
}

func (f *Fleet) Event(v event.Event) {
	v.Time = time.Now()
	f.events(v)
}

// each calls the given function for every host concurrently. It fails only if ctx is done.
func (f *Fleet) each(ctx context.Context, do func(m *member)) error {
	var g errgroup.Group
	g.SetLimit(MaxHandshakes)
	for _, m := range f.members {
		g.Go(func() error {
			if ctx.Err() == nil {
				do(m)
			}
			return nil
		})
	}
	_ = g.Wait()
	return ctx.Err()
}

// ConnectAll connects to the hosts without gathering facts, for a run that gathers them after it has taken the locks.
func (f *Fleet) ConnectAll(ctx context.Context) error {
	return f.each(ctx, func(m *member) {
		if m.acquire(ctx) != nil {
			return
		}
		defer m.release()
		if m.dead { // excluded
			return
		}
		start := time.Now()
		client, err := f.connectTo(ctx, m.host)
		_ = f.recordAttempt(ctx, m, time.Since(start), client, facts.Host{}, err) // the error is stored in m.err
	})
}

// GatherFacts connects to the hosts where necessary and gathers their facts. An error is stored per host and does not
// affect the other hosts.
func (f *Fleet) GatherFacts(ctx context.Context) error {
	return f.each(ctx, func(m *member) { f.gatherHostFacts(ctx, m) })
}

// gatherHostFacts connects to one host if necessary and gathers its facts. It stores them in m.facts, or the error in
// m.err.
func (f *Fleet) gatherHostFacts(ctx context.Context, m *member) {
	_ = run.AcrossPauses(ctx, f, func() error { // the error is stored in m.err
		offlineErr := f.beforeReconnect(ctx, m)
		if err := m.acquire(ctx); err != nil {
			return err
		}
		defer m.release()

		hadConnection := m.client != nil
		if offlineErr != nil {
			m.err = offlineErr
		} else if f.ensure(ctx, m) == nil && hadConnection {
			// ensure gathers facts only when it opens a connection, so those of an existing one must be refreshed.
			m.facts, m.err = m.client.Hello(ctx, f.Skipped().Hosts())
		}
		if m.err == nil {
			m.gathered = m.facts.Identity
		}
		return m.err
	})
}

// ensure connects to a host unless it is already connected. The caller must have called m.acquire. A host that was
// never reachable is not retried, because a dead host would add a dial timeout every time the hosts are observed.
func (f *Fleet) ensure(ctx context.Context, m *member) error {
	if m.dead {
		return m.err
	}
	if f.alive(m) {
		return nil
	}
	start := time.Now()
	client, hostFacts, err := f.reach(ctx, m.host)
	return f.recordAttempt(ctx, m, time.Since(start), client, hostFacts, err)
}

// alive reports whether the host is connected, and emits one event when its connection is lost. The caller must have
// called m.acquire.
func (f *Fleet) alive(m *member) bool {
	if m.client == nil {
		return false
	}
	if m.client.Alive() {
		return true
	}
	m.client.Close()
	m.client = nil
	if !f.pauseState().active() { // a pause is reported once for all hosts
		f.Event(event.Event{Kind: event.HostLost, Host: m.host.Name})
	}
	return false
}

// connectTo starts an agent on a host.
func (f *Fleet) connectTo(ctx context.Context, h v1alpha1.Host) (*agent.Client, error) {
	stream, err := f.connect(ctx, h, func(message string) {
		f.Event(event.Event{Kind: event.HostConnecting, Host: h.Name, Message: message})
	})
	if err != nil {
		return nil, err
	}
	client, err := agent.Connect(ctx, h.Name, stream, f.blobs.For(h.Name), f.keys)
	if err != nil {
		return nil, err
	}
	client.Operator = f.Operator
	return client, nil
}

// reach connects to a host and gathers its facts.
func (f *Fleet) reach(ctx context.Context, h v1alpha1.Host) (*agent.Client, facts.Host, error) {
	c, err := f.connectTo(ctx, h)
	if err != nil {
		return nil, facts.Host{}, err
	}
	hostFacts, err := c.Hello(ctx, f.Skipped().Hosts())
	if err != nil {
		c.Close()
		return nil, facts.Host{}, fmt.Errorf("%s: gathering facts: %w", h.Name, err)
	}
	return c, hostFacts, nil
}

// recordAttempt stores the result of an attempt to connect to a host, emits an event for it, and returns err. A failure
// is reported only once, and not at all if hosts are expected to reboot or the run is paused for the workstation's
// network. The caller must have called m.acquire.
func (f *Fleet) recordAttempt(ctx context.Context, m *member, elapsed time.Duration, client *agent.Client,
	hostFacts facts.Host, err error) error {
	m.err = err
	if err != nil {
		if ctx.Err() == nil { // a canceled attempt says nothing about the host
			m.dead = !m.everConnected // a host that was never reached is not retried in this run
			if !m.failureReported && !f.expectsReboots && !f.pauseState().active() {
				m.failureReported = true
				f.Event(event.Event{Kind: event.HostFailed, Host: m.host.Name, Error: err.Error()})
			}
		}
		return err
	}

	m.client = client
	m.facts = hostFacts
	f.mu.Lock()
	f.clients[m] = client
	f.mu.Unlock()
	m.everConnected = true
	m.dead = false
	m.failureReported = false
	f.Event(event.Event{Kind: event.HostConnected, Host: m.host.Name, Elapsed: elapsed})
	return nil
}

// LockedHost returns a connected and locked host for use by package run.
func (f *Fleet) LockedHost(ctx context.Context, name string) (run.Host, error) {
	c, err := f.lockedClient(ctx, name)
	if err != nil {
		return nil, err
	}
	return c, nil
}

// lockedClient returns the agent of a host with the host's lock taken, reconnecting if necessary. It fails if the run
// cannot regain its majority of locks, if another run has changed the cluster, or if the host is no longer the one that
// the plan was made for.
func (f *Fleet) lockedClient(ctx context.Context, name string) (*agent.Client, error) {
	f.mu.Lock()
	holder := f.holder
	f.mu.Unlock()
	if holder == nil {
		return nil, errors.New("internal error, please report it: the run holds no locks")
	}

	m := f.members[name]
	if err := cmp.Or(f.beforeReconnect(ctx, m), f.Superseded()); err != nil {
		return nil, err
	}
	if err := f.restoreMajority(ctx, *holder); err != nil {
		return nil, err
	}
	if err := m.acquire(ctx); err != nil {
		return nil, err
	}
	defer m.release()

	if err := f.reconnect(ctx, m); err != nil {
		return nil, err
	}
	if err := checkUnchanged(name, m.gathered, m.facts.Identity); err != nil {
		return nil, err
	}
	if err := f.lock(ctx, m, *holder); err != nil {
		return nil, err
	}
	return m.client, nil
}

// checkUnchanged returns an error if a host that was reconnected is not the one that steps were planned for. Its lock
// ended with the connection, so another cluster may have taken it. Steps of this run may add or remove the cluster ID.
func checkUnchanged(host string, planned, current facts.Identity) error {
	differs := func(a, b string) bool { return a != "" && b != "" && a != b }
	const advice = "no further step was run on it. Check its address, then run the command again"
	switch {
	case differs(planned.Machine, current.Machine):
		return fmt.Errorf("%s: a different machine responds after reconnecting; %s", host, advice)
	case differs(planned.Cluster, current.Cluster):
		return fmt.Errorf("%s: the host belongs to another cluster, %s, after reconnecting; %s", host,
			current.ClusterName, advice)
	}
	return nil
}

// reconnect connects to a host again if its connection was lost. The caller must have called m.acquire.
func (f *Fleet) reconnect(ctx context.Context, m *member) error {
	err := f.ensure(ctx, m)
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return ctx.Err()
	case !m.everConnected:
		return err // the host was never reachable, so there is no point in waiting for it
	}
	return &agent.LostError{Host: m.host.Name, Err: fmt.Errorf("reconnecting: %w", err)}
}

// Reconnected returns the agent of a host, reconnecting if necessary. It is for long-running read-only commands, during
// which a host may go down and come back.
func (f *Fleet) Reconnected(ctx context.Context, name string) (*agent.Client, error) {
	m := f.members[name]
	if err := f.beforeReconnect(ctx, m); err != nil {
		return nil, err
	}
	if err := m.acquire(ctx); err != nil {
		return nil, err
	}
	defer m.release()
	if err := f.reconnect(ctx, m); err != nil {
		return nil, err
	}
	return m.client, nil
}

// Connected returns the existing agent of a host, without reconnecting or locking. It is for read-only use.
func (f *Fleet) Connected(ctx context.Context, name string) (*agent.Client, error) {
	m := f.members[name]
	if err := m.acquire(ctx); err != nil {
		return nil, err
	}
	defer m.release()
	switch {
	case m.client != nil:
		return m.client, nil
	case !m.everConnected && m.err != nil:
		return nil, m.err // the original error explains the failure and its fix
	}
	return nil, &agent.LostError{Host: name, Err: m.err}
}

// Rename changes the name under which a host and its lock are tracked. It then reconnects, because an agent requests
// keys and certificates under the name that it was started with.
func (f *Fleet) Rename(ctx context.Context, oldName, newName string) error {
	m := f.members[oldName]
	if err := m.acquire(ctx); err != nil {
		return err
	}
	defer m.release()

	f.mu.Lock()
	delete(f.members, oldName)
	delete(f.locked, oldName)
	// The fleet may have opened a second connection under the new name, to remove the host. That member is replaced.
	replaced := f.members[newName]
	delete(f.clients, replaced)
	if replaced != nil && replaced.client != nil {
		replaced.client.Close()
	}

	m.host.Name = newName
	f.members[newName] = m
	f.coreHosts = slices.Clone(f.coreHosts)
	if i := slices.Index(f.coreHosts, oldName); i >= 0 {
		f.coreHosts[i] = newName
	}
	f.mu.Unlock()

	if m.client != nil {
		m.client.Close()
		m.client = nil
	}
	_ = f.ensure(ctx, m) // the error is stored in m.err
	return ctx.Err()
}

// Shared reads the files that a control plane shares with the other control planes.
func (f *Fleet) Shared(ctx context.Context, name string) (map[string][]byte, error) {
	c, err := f.lockedClient(ctx, name)
	if err != nil {
		return nil, err
	}
	return c.Shared(ctx)
}

// Close ends all agent sessions, which releases the locks.
func (f *Fleet) Close() {
	var all sync.WaitGroup
	for _, m := range f.members {
		all.Go(func() {
			// This cannot block forever: a goroutine that is using the host releases it when its context ends.
			_ = m.acquire(context.Background())
			defer m.release()
			if m.client != nil {
				m.client.Close()
			}
			m.client = nil
		})
	}

	all.Wait()
}

// Facts returns the facts of the reachable hosts as they reported them, and the reason why each of the others is
// unreachable.
func (f *Fleet) Facts() (hosts map[string]facts.Host, missing facts.UnreachableHosts) {
	hosts = map[string]facts.Host{}
	missing = facts.UnreachableHosts{}
	for name, m := range f.members {
		_ = m.acquire(context.Background()) // a pending connection attempt ends with its own context
		if m.client != nil && m.err == nil {
			hosts[name] = m.facts.WithAddresses(append([]string{m.host.Address}, m.host.InternalAddresses...))
		} else if m.err != nil {
			missing[name] = ssh.WhyUnreachable(name, m.err)
		} else {
			missing[name] = facts.Unreachable{Detail: "no connection was attempted"}
		}
		m.release()
	}
	return hosts, missing
}

// Each calls the given function with the name of every host, concurrently. It fails only if ctx is done.
func (f *Fleet) Each(ctx context.Context, do func(name string)) error {
	return f.each(ctx, func(m *member) { do(m.host.Name) })
}

// GatherFactsOf is like GatherFacts, for the named hosts only.
func (f *Fleet) GatherFactsOf(ctx context.Context, names map[string]bool) error {
	return f.each(ctx, func(m *member) {
		if names[m.host.Name] {
			f.gatherHostFacts(ctx, m)
		}
	})
}

// Add connects to those of the given hosts that are not in the fleet yet, and gathers their facts.
func (f *Fleet) Add(ctx context.Context, hosts []v1alpha1.Host) error {
	added := map[string]bool{}
	for _, h := range hosts {
		if f.members[h.Name] == nil {
			f.members[h.Name] = newMember(h)
			added[h.Name] = true
		}
	}
	if len(added) == 0 {
		return nil
	}
	return f.GatherFactsOf(ctx, added)
}

// Remove disconnects from a host and stops tracking it.
func (f *Fleet) Remove(name string) {
	m := f.members[name]
	delete(f.members, name)
	f.mu.Lock()
	delete(f.clients, m)
	f.mu.Unlock()
	if m != nil && m.client != nil {
		m.client.Close()
	}
}

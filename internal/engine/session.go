// Package engine runs operations on a cluster. A session connects to the hosts and takes a snapshot of what they
// report. An operation, which is a pure function, turns the snapshot into a round of steps. One loop compares the steps
// with the hosts, runs those that have changes, and repeats this until the operation is finished.
package engine

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/random"
	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/fleet"
	"github.com/kubewright/kubewright/internal/engine/inventory"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/revisions"
	"github.com/kubewright/kubewright/internal/engine/run"
	"github.com/kubewright/kubewright/internal/resource"
)

// Options configures a session.
type Options struct {
	Cluster *cluster.Cluster
	// Skipped lists workers to leave out. They are not connected.
	Skipped facts.Skipped
	// Connect starts the agent on a host.
	Connect fleet.Connect
	// NeedsTouch sets Loop.NeedsTouch.
	NeedsTouch func() bool
	// Blobs provides the content that hosts need in addition to the files in steps. If it is a fleet.Store, hosts
	// pass this content to each other.
	Blobs agent.Blobs
	// Workstation holds the backup keys and the copies of backups on this computer.
	Workstation backup.Workstation
	// Events receives progress events.
	Events event.Sink
	// Holder identifies the owner of the host locks. Holder.Run is the ID of this run.
	Holder agent.Holder
	// Version is the version of this program. AllowOlder lets it change a cluster that a newer version has changed.
	Version    string
	AllowOlder bool
	// EndsOfLife holds the end of life of each minor version of Kubernetes, such as "v1.37". It may be nil.
	EndsOfLife map[string]time.Time
	// LockTimeout limits the wait for another run that holds the locks. If it is 0, the session waits until the context
	// is done.
	LockTimeout time.Duration
	// LockFirst indicates that Session.Lock is the first call on the session. Opening the session then skips gathering
	// facts, because Lock gathers them.
	LockFirst bool
	// Allow overrides the blocking findings that warn of a loss, such as deleted data. A run overrides only the
	// findings in the plan that the user confirmed.
	Allow condition.Allowed
	// ConfirmRemovals sets Loop.ConfirmRemovals.
	ConfirmRemovals func(*ProtectedError) error
	// BeforeChanges sets Recorder.BeforeChanges.
	BeforeChanges func(context.Context)
	// SearchBackup, if not nil, looks for the newest backup of a cluster that has one of the given IDs.
	SearchBackup func(ctx context.Context, s *Session, clusterIDs []string) inventory.BackupSearch
	// Run holds further options for running plans. The zero value is valid.
	Run run.Options
}

// Keyring answers the hosts' requests for certificates and secrets.
type Keyring interface {
	agent.Keys
	// Authorize limits each host's requests to those of its steps.
	Authorize([]plan.Step)
	// JoinTokenID returns the ID of the session's join token, or "" if no host has requested the token.
	JoinTokenID() string
}

// Session holds the connections to a set of hosts, their facts and, once taken, their locks.
type Session struct {
	o     Options
	file  *cluster.Cluster // the cluster file as read; Options.Cluster omits machines being renamed
	fleet *fleet.Fleet
	blobs *fleet.Blobs
	keys  Keyring
	// newClusterID is the ID to use if the hosts have none.
	newClusterID string
	// revisions holds the history, as far as snapshots have read it.
	revisions *revisions.Store
	// leaving holds the hosts to remove because they are no longer in the cluster file, by name.
	leaving map[string]facts.InventoryHost
	// renamed holds the machines that are being removed under their old names, keyed by their new names.
	renamed map[string]facts.InventoryHost
	// former holds the connected hosts that are not in the cluster file, by name. It includes the hosts in leaving.
	former map[string]facts.InventoryHost
}

// Open connects to all hosts and gathers their facts. An unusable host is not an error; plans report it. newKeyring is
// called once, before any host is connected.
func Open(ctx context.Context, o Options, newKeyring func(*Session) Keyring) (*Session, error) {
	limitGarbage(len(o.Cluster.Hosts))
	s := &Session{o: o, file: o.Cluster, newClusterID: NewID()}
	s.blobs = fleet.NewBlobs(o.Blobs, func(message string) {
		s.fleet.Event(event.Event{Kind: event.Note, Message: message})
	})
	s.keys = newKeyring(s)
	s.fleet = fleet.New(o.Cluster.Hosts, o.Connect, s.blobs, s.keys, o.Events)
	s.fleet.Operator = o.Holder.Operator()
	s.fleet.Skip(o.Skipped)
	s.o.Run.Network = s.fleet
	s.revisions = revisions.New(s.fleet, s.warn)

	connect := s.fleet.GatherFacts
	if o.LockFirst {
		connect = s.fleet.ConnectAll
	}
	if err := connect(ctx); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// NewID returns a random identifier.
func NewID() string { return random.Hex(16) }

// Close ends the session on all hosts, which releases the locks.
func (s *Session) Close() { s.fleet.Close() }

// Cluster returns the desired state, without machines that are being renamed.
func (s *Session) Cluster() *cluster.Cluster { return s.o.Cluster }

// Allowed returns the refusals that the user overrides.
func (s *Session) Allowed() condition.Allowed { return s.o.Allow }

// EndsOfLife returns Options.EndsOfLife.
func (s *Session) EndsOfLife() map[string]time.Time { return s.o.EndsOfLife }

// Workstation returns Options.Workstation.
func (s *Session) Workstation() backup.Workstation { return s.o.Workstation }

// Holder identifies this run to the hosts.
func (s *Session) Holder() agent.Holder { return s.o.Holder }

// Fleet returns the connections to the hosts, for requests that are not steps.
func (s *Session) Fleet() *fleet.Fleet { return s.fleet }

// Keyring returns the keys that hosts may request during this session.
func (s *Session) Keyring() Keyring { return s.keys }

// OfferFile lets the given hosts download a file from the workstation by its digest.
func (s *Session) OfferFile(digest, path string, hosts []string) {
	s.blobs.AddFile(digest, path, hosts)
}

// Facts returns the facts of the reachable hosts, and the reason why each of the others is unreachable.
func (s *Session) Facts() (hosts map[string]facts.Host, missing facts.UnreachableHosts) {
	hosts, missing = s.fleet.Facts()
	return s.credible(hosts), missing
}

// Refresh gathers the facts of all hosts again.
func (s *Session) Refresh(ctx context.Context) error { return s.fleet.GatherFacts(ctx) }

// Observe reports the state of the steps' resources on the given hosts, concurrently. From then on, each host may
// request the files, certificates and secrets of its steps.
func (s *Session) Observe(ctx context.Context, steps []plan.Step, hosts []string,
	report func(host string, o resource.Observation, err error)) error {
	s.blobs.AddSteps(steps)
	s.keys.Authorize(steps)
	byHost := plan.IndexByHost(steps)
	wanted := map[string]bool{}
	for _, name := range hosts {
		wanted[name] = true
	}

	return s.fleet.Each(ctx, func(name string) {
		if !wanted[name] {
			return
		}
		var o resource.Observation
		err := run.AcrossPauses(ctx, s.fleet, func() error {
			client, err := s.fleet.Connected(ctx, name)
			if err == nil {
				o, err = client.Observe(ctx, byHost.Of(name))
			}
			return err
		})
		report(name, o, err)
	})
}

// Authorize implements Target.
func (s *Session) Authorize(steps []plan.Step) { s.keys.Authorize(steps) }

// Host returns a connected and locked host on which steps can run.
func (s *Session) Host(ctx context.Context, name string) (run.Host, error) {
	return s.fleet.LockedHost(ctx, name)
}

// Plan returns the plan of an operation's first round. It takes no locks and changes nothing.
func (s *Session) Plan(ctx context.Context, op Operation) (*plan.Plan, error) {
	p, err := Loop{Target: s, Allow: s.o.Allow, NeedsTouch: s.o.NeedsTouch,
		LiveHostRemedies: s.LiveHostRemedies}.Plan(ctx, op)
	if outdated := s.checkVersion(s.revisions.LastRuns()); err == nil && outdated != nil {
		p.Problems = append(p.Problems, plan.Finding{Severity: plan.Risky, Message: outdated.Error()})
	}
	return p, err
}

// Run runs an operation until it is finished; see Loop.Run. The session must hold the locks.
func (s *Session) Run(ctx context.Context, op Operation, hooks Hooks) (Snapshot, error) {
	steps, deleteJoinToken := s.withJoinTokenCleanup()
	defer deleteJoinToken(ctx)

	v, err := Loop{Target: s, Events: s.o.Events, Allow: s.o.Allow, Steps: steps, Hooks: hooks,
		LiveHostRemedies: s.LiveHostRemedies,
		ConfirmRemovals:  s.o.ConfirmRemovals, Recorder: s.recorder(), NeedsTouch: s.o.NeedsTouch}.Run(ctx, op)
	if stopped := cmp.Or(s.fleet.Superseded(), s.fleet.Offline()); err != nil && stopped != nil {
		return v, stopped // every remaining step failed for this reason
	}
	return v, err
}

// Lock takes the locks of a majority of the control-plane and etcd hosts. If another run holds them, Lock reports this
// and waits for at most Options.LockTimeout. It then gathers facts, because that run may have changed the hosts. It
// fails if a newer Kubewright has changed the cluster.
func (s *Session) Lock(ctx context.Context) error {
	return s.LockMajority(ctx, s.o.Cluster.CoreHosts())
}

// LockMajority is like Lock, but needs a majority of the given hosts.
func (s *Session) LockMajority(ctx context.Context, hosts []v1alpha1.Host) error {
	if err := s.fleet.LockMajority(ctx, hosts, s.o.Holder, s.o.LockTimeout); err != nil {
		return err
	}
	if err := s.checkVersion(s.fleet.LastRuns()); err != nil {
		return err
	}
	s.revisions = revisions.New(s.fleet, s.warn)
	return s.Refresh(ctx)
}

// FinalError returns the error that a run ends with. It replaces an error caused by an interrupt with ErrInterrupted.
func (s *Session) FinalError(ctx context.Context, err error) error {
	_, incomplete := errors.AsType[*IncompleteError](err)
	if err == nil || ctx.Err() == nil || incomplete || errors.Is(err, ErrInterrupted) || errors.Is(err, ErrDeclined) {
		return err
	}
	s.fleet.Event(event.Event{Kind: event.RunInterrupted, Message: run.InterruptedMessage})
	return ErrInterrupted
}

// NewRunID returns an identifier for a run. Identifiers sort by time.
func NewRunID(now time.Time) string {
	return now.UTC().Format("20060102-150405") + "-" + random.Hex(3)
}

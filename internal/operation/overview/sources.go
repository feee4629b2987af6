package overview

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/inspect/status"
	"github.com/kubewright/kubewright/internal/operation"
)

// Sources gives access to a cluster. Each function reads the cluster file again and opens its own connections, so that
// a slow source delays no other. The functions are called concurrently.
type Sources struct {
	// Cluster is the name of the cluster at the start.
	Cluster string
	// File returns the cluster file, with the files that it includes.
	File func() ([]byte, error)
	// NamedFiles returns a value that changes when a file that the cluster file refers to does, such as a manifest.
	// Only the plan depends on these files, so it is not called if Plan is nil.
	NamedFiles func() (string, error)
	// Connect connects to all hosts. The caller must call the returned function to disconnect.
	Connect func(context.Context) (*engine.Session, func(), error)
	Backups func(context.Context) (Backups, error)
	History func(context.Context) (History, error)
	// Plan is nil if the cluster is not to be compared with its file.
	Plan func(context.Context) (Plan, error)
	// RunsDir holds the journals of this workstation's runs.
	RunsDir string
}

// Read reads every source once. It fails only if the hosts cannot be queried at all; other failures are in the result.
func Read(ctx context.Context, sources Sources) (Snapshot, error) {
	session, disconnect, err := sources.Connect(ctx)
	if err != nil {
		return Snapshot{}, err
	}
	defer disconnect()

	s := Snapshot{Cluster: session.Cluster().Name}
	readOnce(ctx, &s.Status, func(ctx context.Context) (Status, error) {
		collected, err := status.Collect(ctx, session)
		return statusWithHosts(session, collected), err
	})

	var readers sync.WaitGroup
	readers.Go(func() { readOnce(ctx, &s.Certificates, certificatesOf(session)) })
	readers.Go(func() { readOnce(ctx, &s.Backups, sources.Backups) })
	readers.Go(func() { readOnce(ctx, &s.History, sources.History) })
	readOnce(ctx, &s.Plan, sources.plan)
	readOnce(ctx, &s.Runs, func(context.Context) (Runs, error) { return newRunReader(sources.RunsDir).read(s.Cluster) })
	readers.Wait()
	return s, ctx.Err()
}

func readOnce[T any](ctx context.Context, into *Reading[T], read func(context.Context) (T, error)) {
	var never time.Time
	begin := wallTime()
	value, err := read(ctx)
	into.record(value, err, begin, never)
}

// Status is the result of "kubewright status", with a description of each host in the cluster file.
type Status struct {
	status.Status
	Hosts []Host
}

// Host describes a machine. Only the settings from the cluster file are set if the host is unreachable.
type Host struct {
	Name, Address, Pool string
	InternalAddresses   []string
	Roles               []v1alpha1.Role

	OS, Kernel, Arch string
	CPUs             int
	Memory           uint64
}

func statusWithHosts(session *engine.Session, collected status.Status) Status {
	s := Status{Status: collected}
	reachable, _ := session.Facts()
	for _, h := range session.Cluster().Hosts {
		s.Hosts = append(s.Hosts, describeHost(h, reachable[h.Name]))
	}
	return s
}

func describeHost(h v1alpha1.Host, f facts.Host) Host {
	return Host{Name: h.Name, Address: h.Address, InternalAddresses: h.InternalAddresses, Pool: h.Pool, Roles: h.Roles,
		OS: f.OS.Name, Kernel: f.Kernel, Arch: f.Arch, CPUs: f.CPUs, Memory: f.Memory}
}

func certificatesOf(session *engine.Session) func(context.Context) (status.CertificateList, error) {
	const allHosts = ""
	return func(ctx context.Context) (status.CertificateList, error) {
		return status.Certificates(ctx, session, allHosts)
	}
}

// Backups is the result of "kubewright backup list".
type Backups struct {
	List []operation.KeptBackup
	// Unreachable holds a reason for each host or store that could not be listed.
	Unreachable []string
}

// ReadBackups lists the backups. It fails if it finds none and a place cannot be listed, because there may be some.
func ReadBackups(ctx context.Context, s *engine.Session) (Backups, error) {
	list, unreachable := operation.ListBackups(ctx, s)
	if len(list) == 0 && len(unreachable) > 0 {
		return Backups{}, errors.New(strings.Join(unreachable, "\n"))
	}
	return Backups{List: list, Unreachable: unreachable}, nil
}

// History is the result of "kubewright history".
type History struct {
	// Revisions is sorted newest first.
	Revisions []Revision
	// Warnings names the unreachable hosts and the damaged copies, which may have newer revisions.
	Warnings []string
}

// Revision is a revision with its changes.
type Revision struct {
	operation.ListedRevision
	// Changes is nil for an old revision, or if the files cannot be read. Failure then holds the reason, if any.
	Changes *operation.Comparison
	Failure string
}

// maxCompared is the number of revisions whose changes are read.
const maxCompared = 20

// CompareRevisions returns the revisions, newest first, and compares each of the newest with its predecessor.
func CompareRevisions(ctx context.Context, stored operation.History) (revisions []Revision) {
	const previous = 0
	for _, listed := range slices.Backward(stored.List()) {
		r := Revision{ListedRevision: listed}
		if len(revisions) < maxCompared {
			changes, err := stored.Compare(ctx, listed.Number, previous)
			if err != nil {
				r.Failure = err.Error()
			} else {
				r.Changes = &changes
			}
		}
		revisions = append(revisions, r)
	}
	return revisions
}

// Match tells whether a cluster matches its file.
type Match int

// The values of Match.
const (
	NotCompared Match = iota
	Matches
	// MatchesWithWarnings means that the plan has no changes, but warns of something that apply leaves as it is.
	MatchesWithWarnings
	Differs
	// Incomplete means that the plan is blocked, or that a part of the cluster could not be observed.
	Incomplete
)

// Plan summarizes the result of "kubewright plan". The plan itself is not kept, because it can take gigabytes.
type Plan struct {
	Match Match
	// Hosts is the number of hosts that differ. It is 0 if only the cluster's objects do.
	Hosts int
	Text  string
}

// SummarizePlan returns the summary of a plan that is rendered as text.
func SummarizePlan(p *plan.Plan, text string) Plan {
	summary := Plan{Match: Matches, Hosts: p.AffectedHosts(), Text: text}
	switch {
	case p.Incomplete():
		summary.Match = Incomplete
	case !p.Empty():
		summary.Match = Differs
	case slices.ContainsFunc(p.Problems, func(f plan.Finding) bool { return f.Severity == plan.Risky }):
		summary.Match = MatchesWithWarnings
	}
	return summary
}

func (s Sources) plan(ctx context.Context) (Plan, error) {
	if s.Plan == nil {
		return Plan{Match: NotCompared}, nil
	}
	return s.Plan(ctx)
}

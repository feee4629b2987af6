// Package converge drives a cluster to the state in its cluster file. A session connects to the hosts, gathers facts,
// collects steps from the components, observes the hosts, plans and runs, and repeats this until no changes remain. The
// package also implements the commands built on a session, such as status, check, reset and restore. Lower layers
// inspect and change hosts; higher layers present the results.
package converge

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/client/agent"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/authority"
	"github.com/kubewright/kubewright/internal/component/hostprep"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/run"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/files"
)

// Options configures a session.
type Options struct {
	Cluster *cluster.Cluster
	// File is the raw content of the cluster file, to be stored on the control planes. If it is nil, no file is stored.
	File []byte
	// Components produces the steps.
	Components Components
	// Kubernetes is the desired Kubernetes version, or empty if none was requested.
	Kubernetes string
	// Bundles lists all available bundles, newest first.
	Bundles []*bundle.Bundle
	// Connect starts the agent on a host.
	Connect Connect
	// Blobs provides the content that hosts need in addition to the files in steps.
	Blobs agent.Blobs
	// Events receives progress events.
	Events event.Sink
	// Holder identifies the owner of the host locks. Holder.Run is the ID of this run.
	Holder agent.Holder
	// LockTimeout limits the wait for another run that holds the locks. If it is 0, the session waits until the context
	// is done.
	LockTimeout time.Duration
	// LockFirst indicates that Session.Apply is the first call on the session. Opening the session then skips gathering
	// facts, because apply uses only facts gathered while it holds the locks.
	LockFirst bool
	// Forget lists hosts that were removed from the cluster file and are to be dropped from the inventory.
	Forget []string
	// Force overrides the blocking findings that warn of a loss, such as deleted data. Session.Apply overrides only the
	// findings in the plan that the user confirmed.
	Force bool
	// Run holds further options for running plans. The zero value is valid.
	Run run.Options
}

// Session holds the connections to a set of hosts, their facts and, once taken, their locks.
type Session struct {
	o     Options
	file  *cluster.Cluster // the cluster file as read; Options.Cluster omits machines being renamed
	fleet *fleet
	blobs *blobs
	keys  *keyring
	fresh string // the ID to use for a new cluster
	// The left field holds the hosts to remove because they are no longer in the cluster file, by name.
	left map[string]facts.InventoryHost
	// renamed holds the machines that are being removed under their old names, keyed by their new names.
	renamed map[string]facts.InventoryHost
	// agreed holds the destructive effects that the user confirmed with --force. It is nil until the user has been
	// asked to confirm the plan.
	agreed map[string]bool
	// canRollBack is true if the control planes store an earlier cluster file with which the cluster was healthy.
	canRollBack bool
	// The urgent field is true while a compromised key is being replaced. The expired field is true if the next key
	// rotation replaces an expired CA.
	urgent, expired bool
	// The restoring field describes the restore from a backup that is in progress. The restored field is set instead
	// once only an ordinary apply remains.
	restoring *component.Restore
	restored  *component.Restored
	// backupHosts names the hosts that the cluster had at the time of the backup.
	backupHosts []string
	// toInstall lists the components that the user still had to install at the time of the last plan.
	toInstall []plan.Finding
}

// Open connects to all hosts and gathers their facts. An unusable host is not an error; plans report it.
func Open(ctx context.Context, o Options) (*Session, error) {
	id, err := newID()
	if err != nil {
		return nil, err
	}
	s := &Session{o: o, file: o.Cluster, blobs: newBlobs(o.Blobs), fresh: id}
	s.keys = newKeyring(func(ctx context.Context, host string) (map[string][]byte, error) {
		return s.fleet.shared(ctx, host)
	})
	s.fleet = newFleet(o.Cluster.Hosts, o.Connect, s.blobs, s.keys, o.Events)
	begin := s.fleet.gatherFacts
	if o.LockFirst {
		begin = s.fleet.connectAll
	}
	if err := begin(ctx); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// newID returns a random identifier.
func newID() (string, error) {
	id := make([]byte, 16)
	_, err := rand.Read(id)
	return hex.EncodeToString(id), err
}

// Close ends the session on all hosts, which releases the locks.
func (s *Session) Close() { s.fleet.close() }

// Facts returns the facts of the reachable hosts, and the reason why each of the others is unreachable.
func (s *Session) Facts() (hosts map[string]facts.Host, missing map[string]string) {
	hosts, missing = map[string]facts.Host{}, map[string]string{}
	for name, m := range s.fleet.members {
		_ = m.acquire(context.Background()) // a pending connection attempt ends with its own context
		if m.client != nil && m.err == nil {
			hosts[name] = m.facts
		} else if m.err != nil {
			missing[name] = m.err.Error()
		} else {
			missing[name] = "no connection was attempted"
		}
		m.release()
	}
	return s.credible(hosts), missing
}

// Plan collects the steps from the components and compares them with the observed state of the hosts.
func (s *Session) Plan(ctx context.Context) (*plan.Plan, error) {
	refused, err := s.rename(ctx)
	if err != nil {
		return nil, err
	}
	if err := s.connectDeparting(ctx); err != nil {
		return nil, err
	}
	hosts, missing := s.fileHosts()
	in, err := s.steps(ctx, hosts)
	if err != nil {
		return nil, err
	}
	problems, err := s.endpointProblems(ctx, withInternalAddresses(s.o.Cluster, hosts), hosts)
	if err != nil {
		return nil, err
	}
	ahead, err := s.upgradeProblems(ctx, withInternalAddresses(s.o.Cluster, hosts), hosts)
	if err != nil {
		return nil, err
	}
	in.Problems = s.override(slices.Concat(refused, in.Problems, problems, ahead))
	s.blobs.addSteps(in.Steps)
	s.keys.authorize(in.Steps)
	byHost := map[string][]plan.Step{}
	for _, step := range in.Steps {
		byHost[step.Host] = append(byHost[step.Host], step)
	}
	type found struct {
		host string
		plan.Difference
		err error
	}
	var comparison plan.Comparison
	answers := make(chan found, len(in.Hosts))
	if err := s.fleet.each(ctx, func(m *member) {
		name := m.host.Name
		if !slices.Contains(in.Hosts, name) || missing[name] != "" {
			return
		}
		if m.acquire(ctx) != nil {
			return
		}
		client := m.client
		m.release()
		o, err := client.Observe(ctx, byHost[name])
		answers <- found{name, comparison.Compare(byHost[name], o), err}
	}); err != nil {
		return nil, err
	}
	close(answers)
	in.Found, in.Missing = map[string]plan.Difference{}, missing
	for a := range answers {
		if a.err != nil {
			in.Missing[a.host] = a.err.Error()
			continue
		}
		in.Found[a.host] = a.Difference
	}
	s.toInstall = s.checkPrerequisites(ctx, hosts)
	in.Problems = slices.Concat(in.Problems, s.toInstall, s.checkNetworkPolicies(ctx), s.runtimeUsers(ctx, hosts))
	p, err := plan.Make(in)
	if err == nil {
		s.canRollBack = deferHealthyFile(p) && !changesMinor(s.o.Cluster, hosts)
		if s.expired { // without a new CA all other steps would fail, and take minutes to do so
			p.Steps = slices.DeleteFunc(p.Steps, func(c plan.StepChange) bool { return c.Name != authority.RecordStep })
		}
	}
	return p, err
}

// override unblocks the findings that the user overrode with --force. A finding that first appears after the
// confirmation still blocks, because the user did not agree to its destructive effect.
func (s *Session) override(problems []plan.Finding) []plan.Finding {
	if !s.o.Force {
		return problems
	}
	problems = slices.Clone(problems)
	for i, p := range problems {
		if s.agreed == nil || s.agreed[p.Loss] {
			problems[i] = p.Override()
		}
	}
	return problems
}

// steps returns the plan input with all desired steps. Unreachable hosts get only empty placeholder steps.
func (s *Session) steps(ctx context.Context, hosts map[string]facts.Host) (plan.Input, error) {
	c := withInternalAddresses(s.o.Cluster, hosts)
	var in plan.Input
	for _, h := range c.Hosts {
		in.Hosts = append(in.Hosts, h.Name)
	}
	id, problems := identify(c, hosts, s.fresh)
	in.Problems = problems
	if s.restoring == nil && s.restored == nil {
		in.Problems = append(problems, interruptedRestore(c, hosts)...)
	}
	in.Steps = identitySteps(c, hosts, id)
	leavers := s.leavers(id)
	if s.o.Components != nil {
		w := Input{
			Cluster: c, Hosts: hosts, Leaving: leavers, Restore: s.restoring, Restored: s.restored,
			Bundles: s.o.Bundles,
			After: func(host string) []plan.Condition {
				return []plan.Condition{plan.After(plan.StepID{Host: host, Name: identityStep})}
			},
		}
		w.Keys = func() (Keys, []plan.Finding) { return s.observeKeys(ctx, w) }
		var unasked []plan.Finding
		var err error
		if w.External, unasked, err = s.queryExternalEtcd(ctx, w); err != nil {
			return in, err
		}
		more, problems := s.o.Components(w)
		in.Steps, in.Problems = append(in.Steps, more...), slices.Concat(in.Problems, unasked, problems)
	}
	// Put the warning about removing many hosts first, so that it is not overlooked.
	in.Problems = append(guardMassRemoval(c, hosts, s.o.Forget, leavers, in.Steps), in.Problems...)
	all, problems := inventory(c, hosts, s.o.Forget, leavers, in.Steps)
	in.Problems = append(in.Problems, problems...)
	steps, err := inventorySteps(c, hosts, leavers, all, in.Steps)
	if err != nil {
		return in, err
	}
	in.Steps = append(append(in.Steps, steps...), fileSteps(c, hosts, s.o.File)...)
	for _, l := range leavers {
		if l.Host != nil && slices.ContainsFunc(in.Steps, func(s plan.Step) bool { return s.Host == l.Name }) {
			in.Hosts = append(in.Hosts, l.Name)
		}
	}
	in.Steps, problems = dropConflictingFiles(c, in.Steps)
	in.Problems = append(in.Problems, problems...)
	in.Groups = groups(c)
	for i, g := range in.Groups {
		// a compromised key: tolerate as many failed workers as component.KeysOnWorkers does
		if s.urgent && g.Name == cluster.Workers {
			in.Groups[i].StopAfter = g.AtOnce + 1
		}
	}
	in.Steps = addPlaceholders(in.Steps, hosts)
	return in, nil
}

// dropConflictingFiles removes user-supplied files at paths that Kubewright writes itself, and returns a blocking
// finding for each. Host preparation has already checked its own paths.
func dropConflictingFiles(c *cluster.Cluster, steps []plan.Step) ([]plan.Step, []plan.Finding) {
	users := map[string]bool{}
	for _, f := range c.Files {
		users[f.Path] = true
	}
	// Some user files are written in the step of the component that reads them. Unlike Kubewright's own files, they
	// always have an owner.
	ofUser := func(s plan.Step, r resource.Resource) bool {
		f, ok := r.(files.File)
		return ok && users[f.Path] && (s.Name == hostprep.Step || f.Owner != "")
	}
	type place struct{ host, path string }
	ours := map[place]bool{}
	for _, s := range steps {
		for _, r := range s.Resources {
			if ofUser(s, r) {
				continue
			}
			for _, path := range writtenPaths(r) {
				ours[place{s.Host, path}] = true
			}
		}
	}
	var problems []plan.Finding
	for i := range steps {
		s := &steps[i]
		s.Resources = slices.DeleteFunc(slices.Clone(s.Resources), func(r resource.Resource) bool {
			if !ofUser(*s, r) || !ours[place{s.Host, r.ID().Name}] && !strings.HasPrefix(r.ID().Name, agent.Dir+"/") {
				return false
			}
			problems = append(problems,
				plan.Finding{Host: s.Host,
					Message: fmt.Sprintf("the cluster file puts a file at %s, a path that Kubewright manages",
						r.ID().Name),
					Remedy: "Remove it from \"files\"", Blocks: true})
			return true
		})
	}
	return steps, problems
}

// writtenPaths returns the paths that a resource writes.
func writtenPaths(r resource.Resource) []string {
	switch r := r.(type) {
	case resource.Keeper:
		return r.Keeps()
	case files.Directory:
		return []string{r.Path}
	case files.Block:
		return []string{r.Path}
	case files.Identity:
		return []string{files.IdentityPath}
	}
	return nil
}

// groups returns the host groups that limit how many hosts are disrupted at once.
func groups(c *cluster.Cluster) []plan.Group {
	members := map[string][]string{}
	for _, h := range c.Hosts {
		g := cluster.GroupOf(h)
		members[g] = append(members[g], h.Name)
		if cluster.IsRegistry(h) && g != cluster.RegistryHosts {
			members[cluster.RegistryHosts] = append(members[cluster.RegistryHosts], h.Name)
		}
	}
	for _, h := range c.EtcdHosts() {
		members[cluster.MainMembers] = append(members[cluster.MainMembers], h.Name)
	}
	for _, h := range c.EventsEtcd().Hosts {
		members[cluster.EventsMembers] = append(members[cluster.EventsMembers], h.Name)
	}
	var all []plan.Group
	for _, name := range slices.Sorted(maps.Keys(members)) {
		n := len(members[name])
		g := plan.Group{Name: name, Members: members[name], AtOnce: 1, StopAfter: 1}
		switch name {
		case cluster.Workers:
			// Change a tenth of the workers at a time, the default in kOps and managed services. The first worker is
			// changed alone, as a canary.
			g.AtOnce, g.Canary, g.StopAfter = max(1, n/10), true, max(1, n/20)
		default:
			g.MinHealthy = min(n/2+1, n-1)
		}
		all = append(all, g)
	}
	return all
}

// Lock takes the locks of a majority of the control-plane and etcd hosts. If another run holds them, Lock reports this
// and waits for at most Options.LockTimeout.
func (s *Session) Lock(ctx context.Context) error {
	return s.lockMajority(ctx, s.o.Cluster.CoreHosts())
}

// lockMajority takes the locks of a majority of the given hosts.
func (s *Session) lockMajority(ctx context.Context, hosts []v1alpha1.Host) error {
	var coreHosts []run.CoreHost
	var names []string
	slices.SortFunc(hosts, func(a, b v1alpha1.Host) int { return compareAddresses(a.Address, b.Address) })
	for _, h := range hosts {
		k := run.CoreHost{Name: h.Name}
		if m := s.fleet.members[h.Name]; m.client != nil {
			k.Host = lockHost{s.fleet, m}
		}
		coreHosts, names = append(coreHosts, k), append(names, h.Name)
	}
	// The timeout covers only the wait for another run, not the work before and after it.
	waiting, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	var limit *time.Timer
	err := run.Lock(waiting, coreHosts, s.o.Holder, func(busy *run.BusyError) {
		if limit == nil && s.o.LockTimeout > 0 {
			limit = time.AfterFunc(s.o.LockTimeout,
				func() { stop(fmt.Errorf("gave up after %s (--lock-timeout)", s.o.LockTimeout)) })
		}
		s.fleet.event(event.Event{Kind: event.LockWaiting, Host: busy.Host, Message: "waiting: " + busy.Error()})
	})
	if limit != nil {
		limit.Stop()
	}
	if err != nil {
		return err
	}
	if err := s.fleet.lockRemaining(ctx, s.o.Holder, names); err != nil {
		return err
	}
	s.fleet.event(event.Event{Kind: event.LockTaken})
	return nil
}

// compareAddresses sorts IP addresses numerically, and before host names.
func compareAddresses(a, b string) int {
	x, errX := netip.ParseAddr(a)
	y, errY := netip.ParseAddr(b)
	switch {
	case errX == nil && errY == nil:
		return x.Compare(y)
	case errX == nil:
		return -1
	case errY == nil:
		return 1
	}
	return cmp.Compare(a, b)
}

// ErrDeclined is returned when the user declines a plan.
var ErrDeclined = errors.New("nothing was changed")

// ErrInterrupted is returned when a run was interrupted, after the work in progress has finished.
var ErrInterrupted = errors.New(
	"interrupted: the running steps finished and the rest were not started; run the command again to continue")

// maxRounds limits how often one apply plans and runs. Operations that need many such rounds make progress in each
// round.
const maxRounds = 70

// Apply takes the host locks, then plans and runs repeatedly until no changes remain. It calls the ask callback to
// confirm the first plan. If ctx is canceled, the operations in progress on the hosts are completed.
func (s *Session) Apply(ctx context.Context, ask func(*plan.Plan) error) error {
	return s.finalError(ctx, s.apply(ctx, ask))
}

// finalError returns the error that a run ends with. It replaces an error caused by an interrupt with ErrInterrupted.
func (s *Session) finalError(ctx context.Context, err error) error {
	_, incomplete := errors.AsType[*IncompleteError](err)
	if err == nil || ctx.Err() == nil || incomplete || errors.Is(err, ErrInterrupted) || errors.Is(err, ErrDeclined) {
		return err
	}
	s.fleet.event(event.Event{Kind: event.RunInterrupted, Message: run.InterruptedMessage})
	return ErrInterrupted
}

func (s *Session) apply(ctx context.Context, ask func(*plan.Plan) error) error {
	if err := s.Lock(ctx); err != nil {
		return err
	}
	// Another run may have changed the hosts before the locks were taken.
	if err := s.fleet.gatherFacts(ctx); err != nil {
		return err
	}
	asked, changed := false, map[string]bool{}
	var last run.Result
	var announced plan.Announcement
	for round := 1; round <= maxRounds; round++ {
		p, err := s.Plan(ctx)
		if err != nil {
			return err
		}
		if !asked {
			asked = true
			if err := ask(p); err != nil {
				return err
			}
			s.agreed, announced = map[string]bool{}, p.Announcement()
			for _, q := range p.Overridden() {
				s.agreed[q.Loss] = true
			}
		}
		if surprises := announced.Exceeded(p); len(surprises) > 0 {
			p.Problems = append(p.Problems, surprises...)
			return &IncompleteError{p, last, false}
		}
		work := 0
		for i := range p.Steps {
			if p.Steps[i].Work() {
				work++
				changed[p.Steps[i].Host] = true
			}
		}
		settled := p.Empty() || onlyHealthyFileLeft(p)
		if settled { // test the Pod network before this cluster file is stored as last known healthy
			if err := s.awaitPodNetwork(ctx, changed); err != nil {
				return err
			}
		}
		if work == 0 {
			return s.nothingLeft(p, last)
		}
		s.fleet.event(event.Event{Kind: event.RoundStarted, Total: work})
		o := s.o.Run
		o.Host, o.Events, o.Interrupt, o.Broken = s.fleet.lockedHost, s.o.Events, ctx.Done(), last.Broken
		last, err = run.Run(context.WithoutCancel(ctx), p, o)
		if err != nil {
			return err
		}
		if last.Interrupted {
			return ErrInterrupted
		}
		if last.Done == 0 || hasPermanentFailure(last) && !s.urgentRotationAdvanced(ctx) {
			return &IncompleteError{p, last, s.canRollBack}
		}
		if settled { // storing the cluster file changes nothing else, so there is no need to plan again
			p.Steps = withoutHealthy(p.Steps)
			return s.nothingLeft(p, last)
		}
		// The steps that just ran may have changed the host facts, such as a host's cluster ID or its time service.
		if err := s.fleet.gatherFacts(ctx); err != nil {
			return err
		}
	}
	return fmt.Errorf(
		"internal error, please report it: changes remain after %d rounds; \"kubewright plan\" shows them", maxRounds)
}

// nothingLeft returns the result of a run whose last plan has no work.
func (s *Session) nothingLeft(p *plan.Plan, last run.Result) error {
	for _, q := range p.Problems {
		if q.Kind == plan.KindRotation {
			s.fleet.event(event.Event{Kind: event.Note, Message: q.String()})
		}
	}
	if p.Empty() {
		return nil
	}
	return &IncompleteError{p, last, s.canRollBack}
}

// hasPermanentFailure reports whether a step failed in a way that planning and running again would only repeat. Some
// failures are temporary: another host can take over the cluster-wide steps of a lost host, and repairs just made may
// allow a disruption that was refused as unsafe.
func hasPermanentFailure(r run.Result) bool {
	return slices.ContainsFunc(r.Failed, func(f run.Failure) bool {
		_, lost := errors.AsType[*agent.LostError](f.Err)
		return !lost && !errors.Is(f.Err, run.ErrHostLost) && !errors.Is(f.Err, run.ErrUnknown) &&
			!errors.Is(f.Err, run.ErrUnsafe)
	})
}

// NewRunID returns an identifier for a run. Identifiers sort by time.
func NewRunID(now time.Time) (string, error) {
	b := make([]byte, 3)
	if _, err := rand.Read(b); err != nil {
		return "", err
	}
	return now.UTC().Format("20060102-150405") + "-" + hex.EncodeToString(b), nil
}

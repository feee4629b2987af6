// Package converge is the program's table of contents: load, connect, look, ask the components for steps, observe,
// plan, run, and again until nothing remains. What hosts are like and what is done on them is the business of the
// packages below; how it is shown, of those above.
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
	"github.com/kubewright/kubewright/internal/agent"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/authority"
	"github.com/kubewright/kubewright/internal/component/hostprep"
	"github.com/kubewright/kubewright/internal/event"
	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/files"
	"github.com/kubewright/kubewright/internal/run"
)

// Options of a session.
type Options struct {
	Cluster *cluster.Cluster
	// File is the cluster file as it was read, which control planes remember; nil if they are to remember none.
	File []byte
	// Components make the steps.
	Components Components
	// Kubernetes is the version that the cluster is to be of; empty if nobody asks for one.
	Kubernetes string
	// Bundles are all that there are, the newest first.
	Bundles []*bundle.Bundle
	// Connect starts agents.
	Connect Connect
	// Blobs are what hosts may need besides the contents of files.
	Blobs agent.Blobs
	// Events are told what happens.
	Events event.Sink
	// Holder says who runs this. Its Run names the run.
	Holder agent.Holder
	// LockTimeout is how long to wait for another run that has the locks; 0 is as long as the context lasts.
	LockTimeout time.Duration
	// LockFirst says that the first thing to come is Apply: what hosts are is asked when it has the locks, since
	// nothing counts that was seen before.
	LockFirst bool
	// Forget are hosts that left the cluster file and are not remembered any more.
	Forget []string
	// Force overrides findings that block and say what is lost. Apply overrides only what the plan that was
	// asked about has.
	Force bool
	// Run has what can be set about runs besides; zero is fine.
	Run run.Options
}

// Session is a run on some hosts: connections to them, what they are, and the locks if it has them.
type Session struct {
	o     Options
	file  *cluster.Cluster // as it was read; Options.Cluster is without machines that leave under another name
	fleet *fleet
	blobs *blobs
	keys  *keyring
	fresh string                         // the ID of a new cluster
	left  map[string]facts.InventoryHost // hosts that left the cluster file and are to leave the cluster, by name
	// renamed are the machines that leave under another name, by their names in the cluster file.
	renamed map[string]facts.InventoryHost
	// agreed are the losses that were asked about; nil as long as nobody was.
	agreed map[string]bool
	// wayBack says that control planes remember another cluster file, by which all was healthy.
	wayBack bool
	// urgent says that a key is being replaced that was stolen; expired that the next move replaces an expired CA.
	urgent, expired bool
	// restoring is a restore that is in progress; restored takes its place once the rest is what any run does.
	restoring *component.Restore
	restored  *component.Restored
	// then are the names of the hosts that the cluster had by the backup.
	then []string
	// toInstall is what the user had yet to install at the last plan.
	toInstall []plan.Finding
}

// Open connects to all hosts and asks what they are. Hosts that cannot be worked with are no error; plans say so.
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
	begin := s.fleet.look
	if o.LockFirst {
		begin = s.fleet.begin
	}
	if err := begin(ctx); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// newID is a random name.
func newID() (string, error) {
	id := make([]byte, 16)
	_, err := rand.Read(id)
	return hex.EncodeToString(id), err
}

// Close ends the session on all hosts, and with it the locks.
func (s *Session) Close() { s.fleet.close() }

// Facts are what the hosts are that answered, and why others did not.
func (s *Session) Facts() (hosts map[string]facts.Host, missing map[string]string) {
	hosts, missing = map[string]facts.Host{}, map[string]string{}
	for name, m := range s.fleet.members {
		_ = m.hold(context.Background()) // whoever connects to it ends with their context
		if m.client != nil && m.err == nil {
			hosts[name] = m.facts
		} else if m.err != nil {
			missing[name] = m.err.Error()
		} else {
			missing[name] = "it was not connected to"
		}
		m.letGo()
	}
	return s.credible(hosts), missing
}

// Plan asks the components for steps and the hosts for how they differ from them.
func (s *Session) Plan(ctx context.Context) (*plan.Plan, error) {
	refused, err := s.rename(ctx)
	if err != nil {
		return nil, err
	}
	if err := s.meet(ctx); err != nil {
		return nil, err
	}
	hosts, missing := s.here()
	in, err := s.steps(ctx, hosts)
	if err != nil {
		return nil, err
	}
	problems, err := s.endpointProblems(ctx, complete(s.o.Cluster, hosts), hosts)
	if err != nil {
		return nil, err
	}
	ahead, err := s.upgradeProblems(ctx, complete(s.o.Cluster, hosts), hosts)
	if err != nil {
		return nil, err
	}
	in.Problems = s.override(slices.Concat(refused, in.Problems, problems, ahead))
	s.blobs.take(in.Steps)
	s.keys.take(in.Steps)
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
		if m.hold(ctx) != nil {
			return
		}
		client := m.client
		m.letGo()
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
	s.toInstall = s.lookForPrerequisites(ctx, hosts)
	in.Problems = slices.Concat(in.Problems, s.toInstall, s.lookForPolicies(ctx), s.runtimeUsers(ctx, hosts))
	p, err := plan.Make(in)
	if err == nil {
		s.wayBack = healthyLast(p) && !changesMinor(s.o.Cluster, hosts)
		if s.expired { // all else would fail until there is a new CA, and take minutes to
			p.Steps = slices.DeleteFunc(p.Steps, func(c plan.StepChange) bool { return c.Name != authority.RecordStep })
		}
	}
	return p, err
}

// override lets findings that the user has overridden block no more. What comes up after the question still blocks:
// nobody agreed to lose that.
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

// steps are all that shall be, as the components say; those of hosts that did not answer are not among them.
func (s *Session) steps(ctx context.Context, hosts map[string]facts.Host) (plan.Input, error) {
	c := complete(s.o.Cluster, hosts)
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
		w.Keys = func() (Keys, []plan.Finding) { return s.seeKeys(ctx, w) }
		var unasked []plan.Finding
		var err error
		if w.External, unasked, err = s.external(ctx, w); err != nil {
			return in, err
		}
		more, problems := s.o.Components(w)
		in.Steps, in.Problems = append(in.Steps, more...), slices.Concat(in.Problems, unasked, problems)
	}
	// first, where nobody overlooks it
	in.Problems = append(manyLeave(c, hosts, s.o.Forget, leavers, in.Steps), in.Problems...)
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
	in.Steps, problems = own(c, in.Steps)
	in.Problems = append(in.Problems, problems...)
	in.Groups = groups(c)
	for i, g := range in.Groups {
		if s.urgent && g.Name == cluster.Workers { // as many may fail as component.KeysOnWorkers allows
			in.Groups[i].StopAfter = g.AtOnce + 1
		}
	}
	in.Steps = addPlaceholders(in.Steps, hosts)
	return in, nil
}

// own takes files of the user's out that Kubewright writes itself, and says so. Those that host preparation writes it
// has found already.
func own(c *cluster.Cluster, steps []plan.Step) ([]plan.Step, []plan.Finding) {
	users := map[string]bool{}
	for _, f := range c.Files {
		users[f.Path] = true
	}
	// Some are written in the step of what reads them. Unlike Kubewright's own, they always name their owner.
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
			for _, path := range places(r) {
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
					Message: fmt.Sprintf("the cluster file places a file at %s, which Kubewright writes itself",
						r.ID().Name),
					Remedy: "Take it out of \"files\"", Blocks: true})
			return true
		})
	}
	return steps, problems
}

// places are the paths that a resource writes.
func places(r resource.Resource) []string {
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

// groups rule how many hosts are disrupted at once.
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
			// A tenth, as kOps and managed services do by default; the first one alone shows whether it goes well at
			// all.
			g.AtOnce, g.Canary, g.StopAfter = max(1, n/10), true, max(1, n/20)
		default:
			g.MinHealthy = min(n/2+1, n-1)
		}
		all = append(all, g)
	}
	return all
}

// Lock takes the locks of most of the hosts that hold the cluster together. It waits for another run, and says so, no
// longer than Options.LockTimeout.
func (s *Session) Lock(ctx context.Context) error { return s.lockOf(ctx, s.o.Cluster.CoreHosts()) }

// lockOf takes the locks of most of some hosts.
func (s *Session) lockOf(ctx context.Context, hosts []v1alpha1.Host) error {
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
	// The limit is on waiting for another run only, not on what is done before and after it.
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
	if err := s.fleet.take(ctx, s.o.Holder, names); err != nil {
		return err
	}
	s.fleet.event(event.Event{Kind: event.LockTaken})
	return nil
}

// compareAddresses puts IP addresses in their order and before names.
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

// ErrDeclined is that a person did not want what a plan shows.
var ErrDeclined = errors.New("nothing was changed")

// ErrInterrupted is that a run was interrupted, and all that it had begun is finished.
var ErrInterrupted = errors.New(
	"interrupted: what was in progress is finished, the rest is left; run it again to go on")

// maxRounds bounds how often it is planned and run again; what takes more rounds by nature goes further in each.
const maxRounds = 70

// Apply takes the locks, plans, asks, runs, and again until nothing remains. ask sees the first plan. When the context
// ends, what is in progress on hosts is finished.
func (s *Session) Apply(ctx context.Context, ask func(*plan.Plan) error) error {
	return s.ended(ctx, s.apply(ctx, ask))
}

// ended is what a run ends with: what fails because it was interrupted is told as that.
func (s *Session) ended(ctx context.Context, err error) error {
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
	// Another run may have been at work before.
	if err := s.fleet.look(ctx); err != nil {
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
		settled := p.Empty() || onlyHealthy(p)
		if settled { // before control planes remember this file as one by which all was healthy
			if err := s.awaitPodNetwork(ctx, changed); err != nil {
				return err
			}
		}
		if work == 0 {
			return s.nothingLeft(p, last)
		}
		s.fleet.event(event.Event{Kind: event.RoundStarted, Total: work})
		o := s.o.Run
		o.Host, o.Events, o.Interrupt, o.Broken = s.fleet.work, s.o.Events, ctx.Done(), last.Broken
		last, err = run.Run(context.WithoutCancel(ctx), p, o)
		if err != nil {
			return err
		}
		if last.Interrupted {
			return ErrInterrupted
		}
		if last.Done == 0 || broken(last) && !s.pressesOn(ctx) {
			return &IncompleteError{p, last, s.wayBack}
		}
		if settled { // what was left changes nothing else: nobody has to look again
			p.Steps = withoutHealthy(p.Steps)
			return s.nothingLeft(p, last)
		}
		// What hosts are may have changed: what they belong to, who keeps the clock.
		if err := s.fleet.look(ctx); err != nil {
			return err
		}
	}
	return fmt.Errorf(
		"internal error, please report it: after %d rounds there is still something to do; \"kubewright plan\" shows "+
			"what", maxRounds)
}

// nothingLeft is how a run ends whose last plan has nothing to do.
func (s *Session) nothingLeft(p *plan.Plan, last run.Result) error {
	for _, q := range p.Problems {
		if q.Kind == plan.KindRotation {
			s.fleet.event(event.Event{Kind: event.Note, Message: q.String()})
		}
	}
	if p.Empty() {
		return nil
	}
	return &IncompleteError{p, last, s.wayBack}
}

// broken reports whether a step failed in a way that another round would only repeat. Another host can take over the
// cluster-wide steps of a lost one, and the repairs of this round may make a refused outage safe.
func broken(r run.Result) bool {
	return slices.ContainsFunc(r.Failed, func(f run.Failure) bool {
		_, lost := errors.AsType[*agent.LostError](f.Err)
		return !lost && !errors.Is(f.Err, run.ErrHostLost) && !errors.Is(f.Err, run.ErrUnknown) &&
			!errors.Is(f.Err, run.ErrUnsafe)
	})
}

// NewRunID names a run, so that names sort by time.
func NewRunID(now time.Time) (string, error) {
	b := make([]byte, 3)
	if _, err := rand.Read(b); err != nil {
		return "", err
	}
	return now.UTC().Format("20060102-150405") + "-" + hex.EncodeToString(b), nil
}

package converge

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/client/agent"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/run"
)

// resetStep is the step name in the events of a reset.
const resetStep = "reset"

// ResettableHosts returns the names of the hosts that can be reset: those in the cluster file, and those that were
// removed from it but are still in the inventory.
func (s *Session) ResettableHosts() []string {
	var names []string
	for _, h := range s.o.Cluster.Hosts {
		names = append(names, h.Name)
	}
	return append(names, slices.Sorted(maps.Keys(s.formerHosts()))...)
}

// formerHosts returns the inventory entries of the hosts that are no longer in the cluster file, by name.
func (s *Session) formerHosts() map[string]facts.InventoryHost {
	hosts, _ := s.fileHosts()
	return notInFile(s.o.Cluster, hosts, nil)
}

// Reset resets hosts in parallel, control-plane and etcd hosts last. It takes the host locks. Hosts that are no longer
// in the cluster file are then removed from the inventory. If ctx is canceled, the operations in progress on the hosts
// are completed.
func (s *Session) Reset(ctx context.Context, names []string) error {
	return s.finalError(ctx, s.resetAll(ctx, names))
}

// Forget removes hosts that are no longer in the cluster file from the inventory, without connecting to them. It takes
// the locks.
func (s *Session) Forget(ctx context.Context, names []string) error {
	return s.finalError(ctx, func() error {
		if err := s.lockAndGather(ctx); err != nil {
			return err
		}
		left := s.formerHosts()
		for _, name := range names {
			if _, ok := left[name]; !ok {
				return fmt.Errorf(
					"cannot forget %s: it is not a host that was removed from the cluster file; remove it from the "+
						"file first", name)
			}
		}
		return s.forget(ctx, names, nil)
	}())
}

// lockAndGather takes the locks and gathers facts again, because another run may have changed the hosts before the
// locks were taken.
func (s *Session) lockAndGather(ctx context.Context) error {
	err := s.Lock(ctx)
	if few, ok := errors.AsType[*run.FewLocksError](err); ok {
		return fmt.Errorf(
			"%w\nBring these hosts back, or remove the permanently lost ones from the cluster file, then run the "+
				"command again", few)
	}
	if err != nil {
		return err
	}
	return s.fleet.gatherFacts(ctx)
}

func (s *Session) resetAll(ctx context.Context, names []string) error {
	if err := s.lockAndGather(ctx); err != nil {
		return err
	}
	left := s.formerHosts()
	var gone []string
	leave := func() {
		for _, name := range gone {
			m := s.fleet.members[name]
			delete(s.fleet.members, name)
			if m != nil && m.client != nil {
				m.client.Close()
			}
		}
		gone = nil
	}
	defer leave()
	for _, name := range names {
		if s.o.Cluster.Host(name) != nil {
			continue
		}
		h, ok := left[name]
		if !ok {
			return fmt.Errorf("unknown host %s: it is neither in the cluster file nor among the hosts that were "+
				"removed from it", name)
		}
		gone = append(gone, name)
		if s.fleet.members[name] == nil {
			s.fleet.members[name] = newMember(hostFromInventory(h))
		}
	}
	// Connect to the former hosts too, because the facts of all hosts determine which cluster may be reset.
	if err := s.fleet.gatherFacts(ctx); err != nil {
		return err
	}
	hosts, _ := s.Facts()
	r := resetRun{Session: s, named: names, left: left, hosts: hosts}
	r.cluster, r.unclear = clusterToReset(s.o.Cluster, hosts, names)
	if err := checkMountsForReset(s.o.Cluster, hosts, names); err != nil {
		return err
	}
	if err := checkSafeToReset(s.o.Cluster, hosts, names); err != nil {
		return err
	}

	coreHosts := map[string]bool{}
	for _, h := range s.o.Cluster.CoreHosts() {
		coreHosts[h.Name] = true
	}
	s.fleet.event(event.Event{Kind: event.RoundStarted, Total: len(names)})
	if s.o.Run.Waits != nil {
		s.o.Run.Waits(resetWaits(names, coreHosts))
	}
	// Reset control-plane and etcd hosts last. A reset may remove a host's lock, and another run could then lock a
	// majority of these hosts while this run is still working.
	err := r.each(ctx, func(name string) bool { return !coreHosts[name] })
	if err == nil {
		err = r.each(ctx, func(name string) bool { return coreHosts[name] })
	}
	if err != nil {
		return err
	}
	free := slices.DeleteFunc(slices.Clone(gone), func(name string) bool { return !r.done[name] })
	leave()
	if len(free) > 0 {
		r.failed = append(r.failed, s.forget(ctx, free, names))
	}
	return errors.Join(r.failed...)
}

// resetWaits returns what each host waits for before it is reset.
func resetWaits(names []string, coreHosts map[string]bool) []run.Wait {
	var list []run.Wait
	for _, name := range names {
		w := run.Wait{Step: plan.StepID{Host: name, Name: resetStep}, For: run.Slot,
			Why: fmt.Sprintf("at most %d hosts are reset at a time", maxHandshakes)}
		if coreHosts[name] {
			w.Why = "hosts whose locks the run needs are reset last"
		}
		list = append(list, w)
	}
	return list
}

// clusterToReset returns the ID of the cluster whose hosts may be reset. If neither the control-plane and etcd hosts
// nor the named hosts identify the cluster, the ID is empty and the second result gives the reason.
func clusterToReset(c *cluster.Cluster, hosts map[string]facts.Host, names []string) (id, unclear string) {
	id, problems := identify(c, hosts, "")
	if id != "" {
		called, of, coreHosts := "", 0, c.CoreHosts()
		for _, h := range coreHosts {
			if i := hosts[h.Name].Identity; i.Cluster == id {
				called, of = i.ClusterName, of+1
			}
		}
		if called == c.Name || 2*of > len(coreHosts) {
			return id, ""
		}
		return "", fmt.Sprintf("only %d of %d control-plane and etcd hosts belong to it, and its name is not %s", of,
			len(coreHosts), c.Name)
	}
	unclear = "no control-plane or etcd host in the cluster file belongs to a cluster"
	for _, p := range problems {
		if p.Host == "" {
			unclear = p.Message
		}
	}
	byID := map[string][]string{}
	for _, name := range names {
		if f := hosts[name]; f.Identity.Cluster != "" {
			byID[f.Identity.Cluster] = append(byID[f.Identity.Cluster], name)
		}
	}
	if len(byID) > 1 {
		return "", unclear + ", and the named hosts belong to different clusters"
	}
	for i, of := range byID {
		if f := hosts[of[0]]; f.Identity.ClusterName == c.Name {
			id = i
		}
	}
	return id, unclear
}

// checkSafeToReset refuses to reset hosts that the remaining cluster needs. These are hosts with an etcd member, which
// would still count toward the quorum without its data, and the last hosts that have the cluster's keys. Resetting all
// hosts in the file together is allowed, since that deletes the cluster.
func checkSafeToReset(c *cluster.Cluster, hosts map[string]facts.Host, names []string) error {
	all, formed := true, false
	for _, h := range c.Hosts {
		all = all && slices.Contains(names, h.Name)
		formed = formed || hosts[h.Name].Kubernetes.Formed
	}
	if all || !formed {
		return nil
	}
	for _, etcd := range []string{facts.MainEtcd, facts.EventsEtcd} {
		if err := checkNoMembers(etcd, c, hosts, names); err != nil {
			return err
		}
	}
	return checkKeysSurvive(c, hosts, names)
}

// checkKeysSurvive refuses to reset all reachable control planes that have the CA keys while etcd keeps running
// elsewhere. Without the keys, encrypted data in etcd cannot be read and no certificate can be signed.
func checkKeysSurvive(c *cluster.Cluster, hosts map[string]facts.Host, names []string) error {
	var last []string
	for name, f := range hosts {
		if !f.Kubernetes.CAs[pki.Kubernetes].Key {
			continue
		}
		if slices.Contains(names, name) {
			last = append(last, name)
		} else if h := c.Host(name); h != nil && slices.Contains(h.Roles, v1alpha1.ControlPlane) {
			return nil // a remaining control plane has the keys; copies on other hosts are never used
		}
	}
	if len(last) == 0 {
		return nil
	}
	slices.Sort(last)
	return fmt.Errorf(
		"%s: nothing was reset: no other reachable host has the cluster's keys, and without them the encrypted "+
			"data in etcd cannot be read. Once there is another control plane, remove the host from the cluster "+
			"file and apply; \"kubewright reset --all\" deletes the whole cluster", strings.Join(last, ", "))
}

// checkNoMembers refuses to reset hosts that have a member of the named etcd cluster.
func checkNoMembers(etcd string, c *cluster.Cluster, hosts map[string]facts.Host, names []string) error {
	var stay, leave, unproven []string
	for _, name := range slices.Sorted(slices.Values(names)) {
		f, answered := hosts[name]
		member, known := isMember(etcd, hosts, name)
		switch {
		case !answered || !f.Kubernetes.EtcdOf(etcd).Log || known && !member || etcdBelongsToUser(c, f):
		case c.Host(name) != nil:
			stay = append(stay, name)
		case member:
			leave = append(leave, name)
		default:
			unproven = append(unproven, name)
		}
	}
	const why = "nothing was reset: the host runs a member of %s, which would still count toward the quorum without " +
		"its data. "
	switch {
	case len(stay) > 0:
		return fmt.Errorf("%s: "+why+
			"To remove it gracefully, remove the host from the cluster file and apply; \"kubewright reset --all\" "+
			"deletes the whole cluster", strings.Join(stay, ", "), etcd)
	case len(leave) > 0:
		return fmt.Errorf("%s: "+why+
			"The host is no longer in the cluster file: \"kubewright apply\" removes it gracefully and resets it",
			strings.Join(leave, ", "), etcd)
	case len(unproven) > 0:
		return fmt.Errorf("%s: nothing was reset: the host has data of %s, and there is no quorum to confirm that "+
			"its member was removed. Restore the quorum first; \"kubewright reset --all\" deletes the whole "+
			"cluster",
			strings.Join(unproven, ", "), etcd)
	}
	return nil
}

// isMember reports whether a host's etcd member is in the member list of another member that has a quorum. The second
// result is false if there is no such other member. A member that does not respond is matched by name, which every
// member has once it has started.
func isMember(etcd string, hosts map[string]facts.Host, name string) (member, known bool) {
	id := hosts[name].Kubernetes.EtcdOf(etcd).ID
	for other, f := range hosts {
		e := f.Kubernetes.EtcdOf(etcd)
		if other == name || !e.Quorum {
			continue
		}
		known = true
		member = member || slices.ContainsFunc(e.Members, func(m facts.EtcdMember) bool {
			return m.ID == id || id == "" && m.Name == name
		})
	}
	return member, known
}

// resetRun holds the state of a reset in progress.
type resetRun struct {
	*Session
	named   []string
	left    map[string]facts.InventoryHost
	hosts   map[string]facts.Host
	cluster string // ID of the cluster whose hosts may be reset; empty if none
	unclear string

	mu                sync.Mutex
	interruptReported bool // the interrupt has been reported
	failed            []error
	done              map[string]bool
	inProgress        map[string]*agent.Client
}

// each resets the requested hosts that the given predicate selects. It fails only if it is interrupted; other errors
// are collected in r.failed.
func (r *resetRun) each(ctx context.Context, chosen func(name string) bool) error {
	var owned sync.WaitGroup
	defer owned.Wait()
	over := make(chan struct{})
	defer close(over)
	owned.Go(func() {
		select {
		case <-over:
		case <-ctx.Done():
			r.interrupted(owned.Go)
		}
	})
	err := r.fleet.each(ctx, func(m *member) {
		name := m.host.Name
		if !slices.Contains(r.named, name) || !chosen(name) {
			return
		}
		err := r.reset(ctx, m)
		if err != nil && ctx.Err() != nil {
			return
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		if err != nil {
			r.failed = append(r.failed, err)
			r.fleet.event(event.Event{Kind: event.StepFailed, Host: name, Step: resetStep, Error: err.Error()})
			return
		}
		if r.done == nil {
			r.done = map[string]bool{}
		}
		r.done[name] = true
	})
	if err != nil {
		r.interrupted(owned.Go)
		return ErrInterrupted
	}
	return nil
}

// interrupted tells all hosts that are being reset to stop after their current resource.
func (r *resetRun) interrupted(start func(func())) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.interruptReported {
		return
	}
	r.interruptReported = true
	r.fleet.event(event.Event{Kind: event.RunInterrupted, Message: run.InterruptedMessage})
	for _, c := range r.inProgress {
		start(c.Finish) // asynchronously, because an unresponsive host takes a long time
	}
}

func (r *resetRun) reset(ctx context.Context, m *member) error {
	name, start := m.host.Name, time.Now()
	r.fleet.event(event.Event{Kind: event.StepStarted, Host: name, Step: resetStep})
	h, err := r.fleet.lockedHost(ctx, name)
	if err != nil {
		return err
	}
	if err := m.acquire(ctx); err != nil {
		return err
	}
	identity := m.facts.Identity
	m.release()
	if err := r.mayReset(name, identity); err != nil {
		return err
	}
	c := h.(*agent.Client)
	if !r.begin(ctx, name, c) {
		return ErrInterrupted
	}
	defer r.end(name)
	// Ignore cancellation so that work in progress completes. An interrupt stops the reset through Client.Finish
	// instead.
	err = c.ResetWithData(context.WithoutCancel(ctx), func(p agent.Progress) {
		v := event.Event{Kind: event.ResourceStarted, Host: name, Step: resetStep, Resource: p.Resource.String()}
		if p.Phase == agent.At {
			v.Kind, v.Message = event.ResourceProgress, p.Message
		}
		if p.Phase != agent.End {
			r.fleet.event(v)
		}
	})
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	r.fleet.event(event.Event{Kind: event.StepDone, Host: name, Step: resetStep, Elapsed: time.Since(start)})
	return nil
}

// begin records that a host's reset is in progress. It returns false if the reset was already interrupted.
func (r *resetRun) begin(ctx context.Context, name string, c *agent.Client) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if ctx.Err() != nil {
		return false
	}
	if r.inProgress == nil {
		r.inProgress = map[string]*agent.Client{}
	}
	r.inProgress[name] = c
	return true
}

func (r *resetRun) end(name string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.inProgress, name)
}

// mayReset returns an error if the host belongs to another cluster or is not the machine that the inventory records.
func (r *resetRun) mayReset(name string, i facts.Identity) error {
	switch of := fmt.Sprintf("%s (%s)", i.ClusterName, i.Cluster); {
	case i.Cluster == "" || r.cluster != "" && i.Cluster == r.cluster:
	case r.unclear == "":
		return fmt.Errorf("%s was not reset: it belongs to another cluster, %s", name, of)
	default:
		return fmt.Errorf(
			"%s was not reset: it belongs to cluster %s, which may not be the cluster in the cluster file: %s. "+
				"Bring the control-plane and etcd hosts back, or name only hosts of one cluster and use a file "+
				"with that cluster's name",
			name, of, r.unclear)
	}
	h, left := r.left[name]
	if !left {
		return nil
	}
	if h.Machine != "" && h.Machine != i.Machine {
		return fmt.Errorf(
			"the machine at %s was not reset: it is not the %s that was removed from the cluster file; if %s is "+
				"permanently gone, run: kubewright reset --forget %s",
			h.Address, name, name, name)
	}
	for _, of := range r.o.Cluster.Hosts {
		if f, ok := r.hosts[of.Name]; ok && i.Machine != "" && f.Identity.Machine == i.Machine &&
			!slices.Contains(r.named, of.Name) {
			return fmt.Errorf(
				"the machine at %s was not reset: it is now %s; to stop tracking %s, run: kubewright reset --forget %s",
				h.Address, of.Name, name, name)
		}
	}
	return nil
}

// forget removes hosts from the inventory on the control planes. It skips control planes that were just reset, which
// must stay empty.
func (s *Session) forget(ctx context.Context, names, reset []string) error {
	if err := s.fleet.gatherFacts(ctx); err != nil {
		return err
	}
	hosts, _ := s.Facts()
	s.o.Forget = append(s.o.Forget, names...)
	// Plan without components. Other hosts that await removal then stay in the inventory, and findings about their
	// removal cannot block this operation.
	s.o.Components = nil
	remembers := func(host string) bool {
		f, ok := hosts[host]
		return ok && !slices.Contains(reset, host) && f.Inventory != nil && slices.ContainsFunc(f.Inventory.Hosts,
			func(h facts.InventoryHost) bool { return slices.Contains(names, h.Name) })
	}
	p, err := s.Plan(ctx)
	if err != nil {
		return err
	}
	p.Steps = slices.DeleteFunc(p.Steps, func(c plan.StepChange) bool {
		return c.Name != inventoryStep || !remembers(c.Host)
	})
	o := s.o.Run
	o.Host, o.Events, o.Interrupt = s.fleet.lockedHost, s.o.Events, ctx.Done()
	result, err := run.Run(context.WithoutCancel(ctx), p, o)
	switch {
	case err != nil:
		return err
	case result.Interrupted:
		return ErrInterrupted
	case result.Done < len(p.Steps):
		return fmt.Errorf("%s: not removed from the inventory of every control plane: %w", strings.Join(names, ", "),
			&IncompleteError{Plan: p, Result: result})
	}
	return nil
}

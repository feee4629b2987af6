package operation

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/event"
	"github.com/kubewright/kubewright/internal/engine/inventory"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/run"
	"github.com/kubewright/kubewright/internal/operation/adopt"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
)

// round holds the state that the test's safety rules need while one plan is running.
type round struct {
	*build
	op engine.Operation
	// missing holds the hosts that were unreachable when the plan was made.
	missing facts.UnreachableHosts
	// The failed field holds the steps that failed or were skipped, and done those that succeeded. The repairs field
	// holds the steps whose health probes failed during planning.
	failed, done, repairs map[plan.StepID]bool
	// disrupted holds, for each service, the hosts on which a step stopped it while it was ready.
	disrupted map[string][]string
	// prepared lists the steps that have started to prepare joined hosts.
	prepared []plan.StepID
}

// applies reports whether the round belongs to an apply or an adoption, which must keep the cluster available.
func (r round) applies() bool {
	_, is := r.op.(Apply)
	_, adopts := r.op.(adopt.Stage)
	return is || adopts
}

// reboots reports whether the round reboots hosts, which must keep the cluster available too.
func (r round) reboots() bool {
	_, is := r.op.(Reboot)
	return is
}

// modelledOperation reduces the rounds of an operation, and of those that follow it, to what the model supports.
type modelledOperation struct {
	engine.Operation
	w *clusterModel
}

func (o modelledOperation) Next(v engine.Snapshot) (engine.Round, error) {
	w := o.w
	b := w.build(w.t, o.Operation, v)
	w.round = round{build: b, op: o.Operation, missing: v.Missing, failed: map[plan.StepID]bool{},
		done: map[plan.StepID]bool{}, repairs: map[plan.StepID]bool{}, disrupted: map[string][]string{}}
	for _, s := range b.Steps {
		w.round.failed[s.StepID] = w.lost(s.Host)
		w.notePlanned(s.StepID)
		// Pending proofs of earlier releases hold the name without the host.
		if stored := strings.TrimSuffix(s.Name, " "+s.TargetHost()); b.Pacing != nil && string(s.Key()) != stored {
			w.violation("%s has the key %q, want %q", s.StepID, s.Key(), stored)
		}
	}

	w.note("%T plans %d steps", o.Operation, len(b.Steps))
	next := b.Round
	if next.Then != nil {
		next.Then = modelledOperation{next.Then, w}
	}
	return next, b.err
}

func (w *clusterModel) notePlanned(id plan.StepID) {
	if len(w.faults) == 0 && !w.healed && !slices.Contains(w.planned, id) {
		w.planned = append(w.planned, id)
	}
}

var (
	errKilled    = errors.New("the process was killed")
	errLocksLost = errors.New("the locks are lost")
)

func (w *clusterModel) killed() bool { return w.hasFault(runIsKilled, "", "") }

// lock begins a command that needs the locks of a majority of the given hosts.
func (w *clusterModel) lock(hosts []v1alpha1.Host) error {
	w.skipped = lists.Map(w.excluded,
		func(h string) facts.Skip { return facts.Skip{Host: h, Reason: facts.SkipExcluded} })
	w.lockHosts = hosts
	w.excluded = nil
	if w.gather(); !w.holdsLocks() {
		return errLocksLost
	}
	return nil
}

func (w *clusterModel) holdsLocks() bool {
	reachable := slices.DeleteFunc(slices.Clone(w.lockHosts), func(h v1alpha1.Host) bool { return w.lost(h.Name) })
	return 2*len(reachable) > len(w.lockHosts)
}

// run runs an operation with the real loop.
func (w *clusterModel) run(op engine.Operation) error {
	ctx := w.t.Context()
	for _, f := range w.faults {
		if f.kind == runIsKilled || f.kind == runIsInterrupted {
			var cancel context.CancelFunc
			ctx, cancel = context.WithDeadline(ctx, w.start.Add(f.at))
			defer cancel()
		}
	}

	loop := engine.Loop{Target: w, Events: w.record, Hooks: w.hooks(op)}
	switch op.(type) {
	case adopt.Stage, adopt.Abort: // the user has typed the cluster's name
		loop.ConfirmRemovals = func(*engine.ProtectedError) error { return nil }
	}
	_, err := loop.Run(ctx, modelledOperation{op, w})
	w.note("the run ends: %v", err)
	switch {
	case errors.Is(err, engine.ErrInterrupted) && ctx.Err() == nil:
		w.violation("the engine left steps waiting")
	case err != nil && strings.Contains(err.Error(), "internal error"):
		w.violation("%v", err)
	}
	return err
}

// lockAndRun runs an operation that needs the usual locks.
func (w *clusterModel) lockAndRun(op engine.Operation) error {
	if err := w.lock(w.input.Cluster.CoreHosts()); err != nil {
		return err
	}
	return w.run(op)
}

func (w *clusterModel) apply() error { return w.lockAndRun(w.applyOperation()) }

// plan returns the plan of an apply.
func (w *clusterModel) plan() *plan.Plan {
	w.gather()
	return w.planOf(w.applyOperation())
}

func (w *clusterModel) planOf(op engine.Operation) *plan.Plan {
	p, err := engine.Loop{Target: w}.Plan(w.t.Context(), modelledOperation{op, w})
	if err != nil {
		w.t.Fatalf("%s\nplanning %T failed: %v", w.history(), op, err)
	}
	return p
}

func (w *clusterModel) gather() {
	w.gathered = map[string]facts.Host{}
	for name := range w.machines {
		if !w.lost(name) && !w.skipped.Has(name) {
			w.gathered[name] = w.factsOf(name)
		}
	}
}

// Refresh implements engine.Target.
func (w *clusterModel) Refresh(ctx context.Context) error {
	w.gather()
	return ctx.Err()
}

// Snapshot implements engine.Target.
func (w *clusterModel) Snapshot(ctx context.Context, needs engine.Needs) (engine.Snapshot, error) {
	switch {
	case w.killed():
		return engine.Snapshot{}, errKilled
	case needs.Nodes && !w.apiReady():
		return engine.Snapshot{}, errors.New("no API server is ready")
	}
	return w.snapshot(needs), ctx.Err()
}

func (w *clusterModel) snapshot(needs engine.Needs) engine.Snapshot {
	c := w.input.Cluster
	v := engine.Snapshot{Time: time.Now(), Cluster: c, Skipped: w.skipped,
		Hosts: map[string]facts.Host{}, Missing: facts.UnreachableHosts{},
		Former: map[string]facts.Host{}, FormerMissing: facts.UnreachableHosts{}}
	connect := func(name string, hosts map[string]facts.Host, missing facts.UnreachableHosts) {
		if f, reachable := w.gathered[name]; reachable {
			hosts[name] = f
		} else {
			missing[name] = facts.Unreachable{Host: name, Detail: "no route to host"}
		}
	}

	for _, h := range c.Hosts {
		connect(h.Name, v.Hosts, v.Missing)
	}

	v.ID, v.Conflicts = inventory.Identify(c, v.Hosts, modelClusterID)
	for name := range inventory.NotInFile(c, v.Hosts, needs.Forget) {
		if slices.Contains(needs.Former, name) {
			connect(name, v.Former, v.FormerMissing)
		}
	}

	if needs.Leaving {
		left := inventory.HostsToRemove(c, v.Hosts, needs.Forget)
		for _, name := range slices.Sorted(maps.Keys(left)) {
			connect(name, v.Former, v.FormerMissing)
			l := facts.Leaver{InventoryHost: left[name], Unreachable: v.FormerMissing[name].String()}
			if f, reachable := v.Former[name]; reachable {
				l.Host = &f
			}
			v.Leaving = append(v.Leaving, l)
		}
	}

	nodes := lists.Map(w.nodes(), func(name string) kubenode.NodeFound {
		n := kubenode.NodeFound{Name: name}
		if m := w.machines[name]; m != nil {
			n.Ready = w.nodeReady(name)
			n.Cordoned = m.cordoned || m.rebootCordon
			n.Kubelet = m.facts.Kubernetes.KubeletVersion
		}
		return n
	})

	d := details{keys: w.input.Keys, external: w.input.External}
	if needs.ClusterID == "" { // not a restore
		d.survivors = inventory.FindSurvivors(c, v.Hosts)
	}
	if needs.Nodes {
		v.Nodes = nodes
	} else if c.Rollout.MaxSkipped != "" {
		d.nodes = nodes
		d.preflight = w.skewFindings(v, nodes)
	} else if len(v.Skipped) > 0 {
		d.nodes = nodes
	}
	v.Details = d
	return v
}

// Observe implements engine.Target.
func (w *clusterModel) Observe(ctx context.Context, steps []plan.Step, hosts []string,
	report func(string, resource.Observation, error)) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	byHost := plan.IndexByHost(steps)
	for _, host := range hosts {
		if w.lost(host) {
			report(host, resource.Observation{}, &agent.LostError{Host: host, Err: errors.New("no route to host")})
			continue
		}
		report(host, w.observe(host, byHost.Of(host)), nil)
	}
	return ctx.Err()
}

// Authorize implements engine.Target. The model has no secrets.
func (*clusterModel) Authorize([]plan.Step) {}

// Host implements engine.Target. It fails for a lost host, and for all hosts once the run has lost most of its locks.
func (w *clusterModel) Host(_ context.Context, host string) (run.Host, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case w.killed():
		return nil, errKilled
	case w.skipped.Has(host):
		w.violation("a step runs on the skipped host %s", host)
	case w.lost(host):
		return nil, &agent.LostError{Host: host, Err: errors.New("no route to host")}
	case !w.holdsLocks():
		return nil, &agent.LostError{Host: "the run", Err: errLocksLost}
	}
	return modelHost{w, host}, nil
}

func (w *clusterModel) record(v event.Event) {
	if v.Kind == event.RoundStarted {
		time.Sleep(time.Minute) // let faults occur between planning and running
	}
	w.mu.Lock()
	defer w.mu.Unlock()

	id := plan.StepID{Host: v.Host, Name: v.Step}
	switch v.Kind {
	case event.StepStarted:
		w.checkPreparation(id)
		w.notePlanned(id) // the planner adds steps of its own
		w.started++
		if !w.healed {
			w.worked[id] = true
			w.starts = append(w.starts, time.Since(w.start))
		}
	case event.StepDone:
		w.round.done[id] = true
	case event.StepFailed, event.StepSkipped:
		w.round.failed[id] = true
	}
	w.trace.addEvent(v)
	w.note("%s %s %s%s", v.Kind, id, v.Message, v.Error)
}

package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/history"
	"github.com/kubewright/kubewright/internal/engine/agent"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/revisions"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// Fence records which run changes the cluster, so that a run which lost its locks notices. fleet.Fleet implements it.
type Fence interface {
	RecordRun(ctx context.Context, host string, self history.Run) error
	ExpectReset(host string)
	Superseded() error
}

// Recorder writes one run into the cluster's history. A failure to write is only a warning, because a full disk must
// not prevent a repair. A nil Recorder records nothing.
type Recorder struct {
	Run history.Run
	// Spec is the parsed cluster file, with all its hosts.
	Spec  *v1alpha1.Cluster
	Store *revisions.Store
	Fence Fence
	Warn  func(string)
	// BeforeChanges is called before each plan that has work. It may be nil.
	BeforeChanges func(context.Context)
	// CopyActions adds actions to a host's copy of the history. It is needed only if the Store has actions.
	CopyActions func(ctx context.Context, host string, actions history.Actions) error

	// begun is true once the run has a revision.
	begun bool
	// keepers holds the hosts that were last chosen to keep the history, and whether each keeps the cluster files.
	keepers map[string]bool
	warned  sync.Map // by host
}

// beforeSteps writes the run into the history on the control plane and etcd hosts before a plan of the round runs.
// Hosts that missed the record get it before the next plan. It returns an error only if another run has superseded this
// one.
func (r *Recorder) beforeSteps(ctx context.Context, round plannedRound, p *plan.Plan) error {
	if r == nil {
		return nil
	}
	blocked := p.BlockedHosts() // the key "" stands for the whole cluster
	mayRun := func(s plan.StepChange) bool { return s.HasWork() && blocked[""] == "" && blocked[s.Host] == "" }
	if !slices.ContainsFunc(p.Steps, mayRun) {
		return nil
	}

	// The first complete round that has work begins the revision.
	if complete := round.Complete; complete != nil && len(complete.File) > 0 && !r.begun {
		log := r.Store.Log().Restore(complete.Restored).Begin(r.Run, complete.File, r.Spec)
		// A run with --limit cannot turn deletion protection off, because its plan shows neither the changes to the
		// cluster file nor its removals.
		if complete.Limit != nil && r.Store.Log().DeletionProtection {
			log.DeletionProtection = true
		}
		log.Cluster = round.ID
		log.Notes = plan.StandingKeys(round.Findings)
		r.begun = true
		r.Store.Update(log, complete.File, complete.Restored.ClusterFile)
		restored, _ := history.ParseActions(complete.Restored.Actions) // a restore must work without them
		r.Store.AddActions(restored)
	}

	if complete := round.Complete; complete != nil && r.begun {
		r.Store.Update(r.Store.Log().Installing(complete.Installation))
	}

	// Every host that keeps the history records this run, so that another run notices it. The history itself changes
	// only once the run has a revision.
	r.keepers = keepers(round)
	r.onKeepers(ctx, func(host string) error {
		if err := r.Fence.RecordRun(ctx, host, r.Run); err != nil || !r.begun {
			return err
		}
		withClusterFiles := r.keepers[host]
		return r.Store.Save(ctx, host, withClusterFiles)
	})

	for _, s := range p.Steps {
		if s.Resets() {
			// The reset deletes the host's record of this run, which must not look like a takeover by another run.
			r.Fence.ExpectReset(s.Host)
		} else if r.begun && mayRun(s) && slices.ContainsFunc(s.Changes, removesClusterFile) {
			// A host that stops being a control plane also gives up the cluster files in its history.
			const withClusterFiles = false
			r.report(ctx, s.Host, r.Store.Save(ctx, s.Host, withClusterFiles))
		}
	}

	if err := r.Fence.Superseded(); err != nil {
		return err
	}
	if r.BeforeChanges != nil {
		r.BeforeChanges(ctx)
	}
	return nil
}

// removesClusterFile reports whether a change shows that its host is no longer a control plane.
func removesClusterFile(c plan.ResourceChange) bool {
	return c.Action == plan.Remove && c.Resource == files.File{Path: files.ClusterFilePath}.ID()
}

// end records the result of the run. A run that changed nothing adds no revision, but may have found that an earlier
// run's work is complete.
func (r *Recorder) end(ctx context.Context, x *execution, err error) {
	complete := x.latest.Complete
	appliedFile := err == nil && complete != nil && len(complete.File) > 0
	if r == nil || (!r.begun && !appliedFile) {
		return
	}
	log := r.Store.Log()
	if r.begun {
		log = log.End(resultOf(ctx, err))
	}

	if x.latest.plan != nil {
		log.Cluster = cmp.Or(log.Cluster, x.latest.ID)
		r.keepers = keepers(x.latest)
	}

	// Success is recorded despite an error if only unreachable hosts or unready applications remain.
	converged := err == nil || x.recordedSuccess
	if x.latest.hasApplications() && converged {
		log = log.Converged(r.Spec)
		// The inherited cluster file stands in for missing ownership records, which a fully successful run has written.
		if err == nil {
			log.Inherited = ""
		}
	}

	coversAllHosts := complete != nil && complete.Limit == nil
	if coversAllHosts && converged {
		p := x.latest.plan
		reachedAllHosts := p != nil && len(p.Missing)+len(p.Skipped)+len(p.BlockedHosts()) == 0
		log = log.Installed(complete.Installation, reachedAllHosts).WithInputs(complete.File, complete.Inputs)
	}

	r.Store.Update(log)
	// An interrupted run stores its result too.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), resultTime)
	defer cancel()
	r.onKeepers(ctx, func(host string) error {
		isControlPlane := r.keepers[host]
		if err := r.Store.Save(ctx, host, isControlPlane); err != nil {
			return err
		}
		if !isControlPlane || !r.Store.LacksActions(host) {
			return nil
		}
		// The host is new or was down. Without a copy, replacing the control plane nodes would lose the actions.
		return r.CopyActions(ctx, host, r.Store.Actions())
	})
}

// resultTime limits how long the end of a run waits for hosts to store its result.
const resultTime = 15 * time.Second

func resultOf(ctx context.Context, err error) history.Result {
	switch {
	case err == nil:
		return history.Succeeded
	case ctx.Err() != nil:
		return history.Interrupted
	}
	return history.Failed
}

// keepers returns the control plane and etcd hosts that a round may write to, and whether each is a control plane.
func keepers(round plannedRound) map[string]bool {
	hosts := map[string]bool{}
	blocked := round.plan.BlockedHosts()
	for _, h := range round.Cluster.CoreHosts() {
		f, reachable := round.Hosts[h.Name]
		member := f.Identity.Cluster == round.ID || (f.Identity.Cluster == "" && round.Complete != nil)
		if reachable && round.ID != "" && member && blocked[h.Name] == "" && round.plan.Missing[h.Name] == "" {
			hosts[h.Name] = slices.Contains(h.Roles, v1alpha1.ControlPlane)
		}
	}
	return hosts
}

func (r *Recorder) onKeepers(ctx context.Context, write func(host string) error) {
	var writers sync.WaitGroup
	for host := range r.keepers {
		writers.Go(func() { r.report(ctx, host, write(host)) })
	}
	writers.Wait()
}

// report warns once per host about a failed write, unless the run reports the cause anyway.
func (r *Recorder) report(ctx context.Context, host string, err error) {
	if err == nil || agent.IsLost(err) || ctx.Err() != nil || r.Fence.Superseded() != nil {
		return
	}
	if _, again := r.warned.LoadOrStore(host, true); !again {
		r.Warn(fmt.Sprintf("%s: this run is missing from the host's copy of the history: %v", host, err))
	}
}

// StoredSettings returns the settings that a loaded history holds.
func StoredSettings(ctx context.Context, store *revisions.Store) (cluster.Stored, error) {
	log := store.Log()
	stored := cluster.Stored{DeletionProtection: log.DeletionProtection}
	if log.Inherited == "" {
		return stored, nil
	}
	file, err := store.File(ctx, log.Inherited)
	if err != nil && !errors.Is(err, revisions.ErrNoCopy) {
		return stored, err
	}
	stored.Inherited, _ = v1alpha1.Parse("", file) // a lost or invalid file proves no ownership
	return stored, nil
}

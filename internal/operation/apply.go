package operation

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/history"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/component/assess"
	"github.com/kubewright/kubewright/internal/component/keyring"
	"github.com/kubewright/kubewright/internal/component/network"
	"github.com/kubewright/kubewright/internal/component/upgrade"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/inventory"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/run"
	"github.com/kubewright/kubewright/internal/inspect/proof"
	"github.com/kubewright/kubewright/internal/inspect/status"
	"github.com/kubewright/kubewright/internal/operation/adopt"
	"github.com/kubewright/kubewright/internal/operation/rollback"
	"github.com/kubewright/kubewright/internal/operation/rollout"
)

// Apply makes the cluster match the cluster file.
type Apply struct {
	// File is the raw content of the cluster file, to be stored on the control planes. If it is nil, no file is stored.
	File []byte
	// Refusals lists the values in File that must not be applied; see assess.RefusedValues.
	Refusals []v1alpha1.Problem
	// Components produces the steps. If it is nil, only the cluster's ID and inventory are written.
	Components all.Components
	// Kubernetes is the desired Kubernetes version, or empty if none was requested.
	Kubernetes string
	// Bundles lists all available bundles, newest first.
	Bundles []*bundle.Bundle
	// Reference is the bundle that Components was made for. If it is nil, component versions are not checked.
	Reference *bundle.Bundle
	// Dir is the directory of the cluster file, in which the commands of its rollout settings run.
	Dir string
	// Limit, if not nil, names the only hosts to change. Nothing is removed then.
	Limit []string
	// RollingBack is true if File is an earlier revision to which a rollback returns.
	RollingBack bool
	// LiftsHolds is true if File is also the last healthy one, and earlier failures must not hold the run up.
	LiftsHolds bool

	inputs  *history.Inputs
	restore restoreState
}

// applyStage tells an ordinary apply from the two parts of a restore that plan with an Apply.
type applyStage int

const (
	ordinaryApply applyStage = iota
	// startingFromBackup plans the cluster that starts from a backup. It lasts until the API servers run again.
	startingFromBackup
	// finishingRestore is the apply that ends a restore.
	finishingRestore
)

// restoreState holds the inputs that a restore passes to its Apply. In an ordinary apply, it is the zero value.
type restoreState struct {
	stage     applyStage
	clusterID string
	backup    history.Backup
	inventory facts.Inventory     // of the backup
	starting  *component.Restore  // set only in the stage startingFromBackup
	finishing *component.Restored // set only in the stage finishingRestore
}

// isRestore reports whether the apply is part of a restore.
func (a Apply) isRestore() bool { return a.restore.stage != ordinaryApply }

// Needs implements Operation.
func (a Apply) Needs() engine.Needs {
	return engine.Needs{Renames: true, Leaving: true, ClusterID: a.restore.clusterID, Details: a.observe,
		Sick: a.findSick}
}

// findSick implements engine.Needs.Sick.
func (a Apply) findSick(v engine.Snapshot) engine.Sick {
	d, _ := v.Details.(details)
	if rollout.MaxSkipped(v.Cluster) == 0 || a.isRestore() || d.keys.Compromised {
		return engine.Sick{}
	}
	v.Nodes = d.nodes
	sick := rollout.FindSick(v)
	if a.Limit != nil && lists.Count(a.Limit, sick.Workers.Has) == len(a.Limit) { // the user asks for just these hosts
		return engine.Sick{}
	}
	sick.Repairable = true
	return sick
}

// Next returns all steps of the cluster. Unreachable hosts get only empty placeholder steps.
func (a Apply) Next(v engine.Snapshot) (engine.Round, error) {
	d, _ := v.Details.(details)
	if d.survivors.Found() {
		return a.refuseSurvivors(v, d), nil
	}
	if a.isRestore() && a.restore.backup.MayLackOwnership() {
		// The backup may have no ownership records for the objects that its cluster file declares, so that file shows
		// which objects Kubewright owns. If it is invalid, Inherited is nil and no ownership is assumed.
		const unnamed = ""
		v.Stored.Inherited, _ = v1alpha1.Parse(unnamed, a.restore.backup.ClusterFile)
	}

	planned, err := a.planSteps(v, d)
	if err != nil {
		return engine.Round{}, err
	}
	r := engine.Round{Steps: all.AddPlaceholders(planned.steps, v.Hosts), Groups: all.Groups(v.Cluster),
		Complete: a.complete(v, d, planned.hosts)}
	if !a.isRestore() {
		r.Backup = removalBackup(v)
	}

	var versionFindings []plan.Finding
	r.Complete.Installation, versionFindings = a.checkVersions(v)
	r.Findings = plan.MarkTold(a.findings(v, d, planned, versionFindings), v.History.Notes)
	r.Complete.Reminders = reminders(r.Findings)

	a.pace(&r, v, d)
	return r, nil
}

// plannedSteps holds the steps of an apply, and the findings that arose while they were planned.
type plannedSteps struct {
	steps []plan.Step
	// hosts names the hosts that the apply covers.
	hosts []string

	massRemoval, componentFindings, inventoryFindings, fileConflicts []plan.Finding
}

// planSteps returns the steps that write the cluster's ID, the components, the inventory and the cluster file.
func (a Apply) planSteps(v engine.Snapshot, d details) (plannedSteps, error) {
	c := v.Cluster
	var p plannedSteps
	steps := inventory.IdentitySteps(c, v.Hosts, v.ID)
	if a.Components != nil {
		var componentSteps []plan.Step
		componentSteps, p.componentFindings = a.Components(all.Input{Cluster: c, Hosts: v.Hosts, Leaving: v.Leaving,
			Keys: d.keys, ClusterID: v.ID,
			External: d.external, Bundles: a.Bundles, Restore: a.restore.starting, Restored: a.restore.finishing,
			Stored: v.Stored, Untainted: d.untainted, FirstStep: inventory.IdentityStep, RollingBack: a.RollingBack,
			BackupInventory: a.restore.inventory, Policies: d.policies})
		steps = append(steps, componentSteps...)
	}

	// A backup without a cluster file may precede an adoption, so kubeadm may own the fields of its objects again.
	if a.restore.stage == finishingRestore && len(a.restore.backup.ClusterFile) == 0 {
		if err := adopt.TransferFields(v, engine.Round{Steps: steps, Findings: p.componentFindings}); err != nil {
			return plannedSteps{}, err
		}
	}

	var noneForgotten []string
	if a.Limit == nil { // a limited apply removes nothing
		p.massRemoval = inventory.GuardMassRemoval(c, v.Hosts, noneForgotten, v.Leaving, steps)
	}
	desiredInventory, inventoryFindings := inventory.Desired(c, v.Hosts, noneForgotten, v.Leaving, steps)
	p.inventoryFindings = inventoryFindings
	if a.isRestore() {
		desiredInventory.Removed = inventory.RemovedNames(v.Hosts, a.restore.inventory, desiredInventory.Hosts)
	}
	inventorySteps, err := inventory.Steps(c, v.Hosts, v.Leaving, desiredInventory, steps)
	if err != nil {
		return plannedSteps{}, err
	}

	steps = slices.Concat(steps, inventorySteps, inventory.FileSteps(c, v.Hosts, a.File))
	// A restore and an adoption select among these steps, and would drop the repairs that others wait for.
	if a.restore.stage != startingFromBackup && len(assess.UnfinishedAdoption(c, v.Hosts)) == 0 {
		if steps, err = withRecordRepairs(v, steps); err != nil {
			return plannedSteps{}, err
		}
	}
	p.hosts = coveredHosts(v, steps)
	p.steps, p.fileConflicts = all.DropConflictingFiles(c, steps)
	return p, nil
}

// complete returns the settings of a round that covers the given hosts, except for its versions and reminders.
func (a Apply) complete(v engine.Snapshot, d details, hosts []string) *engine.Complete {
	whole := &engine.Complete{Hosts: hosts, NotReady: rollout.NotReady(d.nodes), File: a.File, Inputs: a.inputs,
		Restored: a.restore.backup, Untested: slices.Collect(maps.Keys(proof.Stored(v.Cluster, v.Hosts).Pending))}
	if a.Reference != nil {
		whole.Bundle = plan.Bundle{Kubernetes: a.Reference.Kubernetes, Revision: a.Reference.Revision}
	}
	if d.keys.ReplacesExpiredCA() { // without a new CA all other steps would fail, and take minutes to do so
		whole.OnlyKeys = true
	} else if a.restore.stage != finishingRestore {
		whole.Applications = true
	}
	return whole
}

// findings returns the findings of a round, except for those of pace, in the order in which the user reads them.
func (a Apply) findings(v engine.Snapshot, d details, p plannedSteps, versionFindings []plan.Finding) []plan.Finding {
	c := v.Cluster
	var foreign, interrupted, fileFindings []plan.Finding
	if !a.isRestore() {
		foreign = inventory.FindForeignCore(c, v.Hosts).Findings()
		interrupted = slices.Concat(assess.InterruptedRestore(c, v.Hosts), assess.InterruptedRecovery(c, v.Hosts),
			assess.UnfinishedAdoption(c, v.Hosts))
		fileFindings = a.reviewFile(v)
	}

	return slices.Concat(
		foreign,
		a.recordFindings(v), // comes before the findings that a lost record may cause
		v.RefusedRenames,
		p.massRemoval, // comes early, so that it is not overlooked
		v.Conflicts,
		interrupted,
		d.externalErrors,
		a.relaxKeyRefusals(p.componentFindings, d.keys),
		p.inventoryFindings,
		p.fileConflicts,
		d.preflight,
		assess.UnfinishedReboot(c, v.Hosts),
		assess.NeededReboots(c, v.Hosts),
		versionFindings,
		fileFindings,
		proof.Findings(c, v.Hosts),
		assess.PendingSettings(c, v.Hosts),
		assess.InheritedProxies(c, v.Hosts),
		rollout.GuardAPIServers(v, p.steps),
		rollout.SkipFindings(v, "The first apply after their return changes them. To change a NotReady worker now, "+
			"name only it in --limit"),
	)
}

// relaxKeyRefusals turns a refused change of the encryption settings into a warning if the rest of the apply must not
// wait; see mustProceed. The encryption settings stay unchanged either way.
func (a Apply) relaxKeyRefusals(findings []plan.Finding, keys keyring.Keys) []plan.Finding {
	if !a.mustProceed(keys) {
		return findings
	}
	return lists.Map(findings, func(f plan.Finding) plan.Finding {
		if f.Blocks() && f.Reason == condition.RotationWaiting {
			f.Severity = plan.Risky
		}
		return f
	})
}

// reviewFile compares the cluster file with the cluster's history and with what the hosts already run.
func (a Apply) reviewFile(v engine.Snapshot) []plan.Finding {
	c := v.Cluster
	findings := slices.Concat(assess.DroppedProviders(v.History.DroppedProviders(c.Cluster)),
		assess.NothingAdopted(c, v.Hosts), assess.OutgrownPodRanges(c, v.Hosts))
	if !a.RollingBack { // a rollback must stay possible, and has no --allow for these reasons
		findings = slices.Concat(findings, assess.DockerDataLoss(c, v.Hosts, v.Leaving),
			assess.UnfilteredPodNetwork(c, v.Hosts))
	}
	if !a.RollingBack && !a.isRestore() {
		findings = slices.Concat(findings, network.EndsEncryption(c, v.Hosts),
			assess.DroppedRouters(c.Cluster, v.Hosts, v.History))
	}
	for _, warning := range v.History.Review(a.File, c.Cluster) {
		findings = append(findings, plan.Finding{Severity: plan.Risky, Message: warning})
	}
	return findings
}

// reminders returns the text of each finding about a key rotation that is waiting, or about NetworkPolicies or a
// registry that await the user's decision.
func reminders(findings []plan.Finding) (texts []string) {
	for _, f := range findings {
		undecided := f.Reason == condition.RegistryUndecided ||
			(f.Reason == condition.DormantPolicies && !f.Overridden())
		if f.Reason == condition.RotationWaiting || undecided {
			texts = append(texts, f.String())
		}
	}
	return texts
}

// pace applies the cluster file's rollout settings and the --limit flag to a round, which decide how fast it proceeds
// and which hosts it changes. It adds the resulting findings to the round.
func (a Apply) pace(r *engine.Round, v engine.Snapshot, d details) {
	v.Nodes = d.nodes
	// The replacement of a compromised key must reach all hosts quickly, so the rollout settings do not apply.
	if d.keys.Compromised {
		hurryRotation(*r, v)
		if len(v.Skipped) > 0 {
			r.Findings = append(r.Findings, plan.Finding{Severity: plan.Error, Remedy: "Apply without --exclude",
				Message: "no host can be skipped while a compromised key is replaced"})
		}
	} else if !a.isRestore() {
		rollout.Pace(r, v, a.leavesOut)
	}

	if a.Limit != nil {
		rollout.Limit(r, v, a.Limit, a.Kubernetes, d.keys)
	} else {
		// Refuse new add-on images that skipped workers would lack. A limited apply changes no add-on, so it needs no
		// such guard.
		r.Findings = append(r.Findings, rollout.GuardImages(v, a.Kubernetes, a.RollingBack)...)
	}
}

func (a Apply) leavesOut(host string) bool { return a.Limit != nil && !slices.Contains(a.Limit, host) }

// checkVersions returns the component versions to record, and the findings about mismatches and downgrades.
func (a Apply) checkVersions(v engine.Snapshot) (history.Installation, []plan.Finding) {
	if a.Reference == nil {
		return history.Installation{}, nil
	}
	state := upgrade.State{Cluster: v.Cluster, Hosts: v.Hosts, Bundles: a.Bundles, Restoring: a.isRestore(),
		RollingBack: a.RollingBack}
	return state.CheckVersions(a.Reference, v.History)
}

// hurryRotation keeps a few broken hosts from delaying the replacement of a compromised key.
func hurryRotation(r engine.Round, v engine.Snapshot) {
	before, _ := keyring.State(v.Cluster, v.Hosts)
	r.Complete.Advanced = func(now engine.Snapshot) bool {
		after, _ := keyring.State(v.Cluster, now.Hosts)
		return after.Serial > before.Serial
	}
	tolerated := max(1, rollout.CountWorkers(r.Groups)/10)
	for i, g := range r.Groups {
		if g.Canary { // tolerate as many failures as component.KeysOnWorkers does
			r.Groups[i].StopAfter, r.Groups[i].Urgent = tolerated+1, true
		}
	}
}

// coveredHosts returns the hosts in the cluster file, and the departing hosts that have steps.
func coveredHosts(v engine.Snapshot, steps []plan.Step) []string {
	names := cluster.Names(v.Cluster.Hosts)
	for _, l := range v.Leaving {
		if l.Host != nil && slices.ContainsFunc(steps, func(s plan.Step) bool { return s.Host == l.Name }) {
			names = append(names, l.Name)
		}
	}
	return names
}

// Run takes the host locks, then plans and runs repeatedly until no changes remain. It calls the ask callback to
// confirm the first plan. It returns the components, such as a network plugin, that the user still has to install.
func (a Apply) Run(ctx context.Context, s *engine.Session, ask func(*plan.Plan) error) ([]plan.Finding, error) {
	var last engine.Snapshot
	a = a.withInputs(s.Cluster())
	err := s.Lock(ctx)
	if err == nil {
		last, err = s.Run(ctx, a, a.hooks(s, ask))
	}
	d, _ := last.Details.(details)
	if err == nil && len(d.toInstall) > 0 { // the snapshot predates the manifests and charts
		d.toInstall, _ = observer{last, s}.checkPrerequisites(ctx)
	}
	return d.toInstall, s.FinalError(ctx, err)
}

// withInputs returns an apply whose revision a rollback can return to.
func (a Apply) withInputs(c *cluster.Cluster) Apply {
	a.inputs = rollback.ReadInputs(c, a.Dir, a.Reference)
	return a
}

// hooks returns the callbacks that confirm the plan, pace the hosts, and test them. ask may be nil.
func (a Apply) hooks(s *engine.Session, ask func(*plan.Plan) error) engine.Hooks {
	prover := newProver(s)
	if a.LiftsHolds { // a rollback to the last healthy file, which earlier failed tests must not block
		prover.ForRollback()
	}

	return a.withGate(s, prover, engine.Hooks{Confirm: ask, Prover: prover, Rollback: a.LiftsHolds,
		Cluster: prover, LeaseHolders: prover.LeaseHolders,
		Turns: rollout.Turns{Prover: prover, Cluster: s.Cluster(), Dir: a.Dir},
		Verify: func(ctx context.Context, changed map[string]bool) error {
			if err := verifyHosts(prover)(ctx, changed); err != nil {
				return err
			}
			if err := verifyPodNetwork(s)(ctx, changed); err != nil {
				return err
			}
			return a.verifyProvidedNetwork(ctx, s, changed)
		}})
}

// newProver returns a prover for a session that holds the locks and has changed nothing yet.
func newProver(s *engine.Session) *proof.Prover {
	hosts, _ := s.Facts()
	return proof.NewProver(s.Fleet(), s.Cluster(), hosts, s.Fleet().Event, s.Allowed())
}

// verifyHosts returns a hook that tests the hosts which have not passed since they were changed.
func verifyHosts(prover *proof.Prover) func(context.Context, map[string]bool) error {
	return func(ctx context.Context, _ map[string]bool) error {
		if failed := prover.Settle(ctx); len(failed) > 0 {
			return cmp.Or[error](ctx.Err(), &engine.IncompleteError{Plan: &plan.Plan{},
				Result: run.Result{Failed: failed}})
		}
		return nil
	}
}

// verifyPodNetwork returns a hook that tests the Pod network.
func verifyPodNetwork(s *engine.Session) func(context.Context, map[string]bool) error {
	return func(ctx context.Context, changed map[string]bool) error {
		return status.AwaitPodNetwork(ctx, s, changed)
	}
}

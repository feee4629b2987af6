package engine

import (
	"context"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/history"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/engine/run"
	"github.com/kubewright/kubewright/internal/resource"
)

// An Operation computes the next round of steps from what was observed. Its methods have no side effects, so an
// interrupted operation resumes when it is run again.
type Operation interface {
	// Needs states what the snapshot must contain.
	Needs() Needs
	// Next returns the steps to run. Its rounds are either all complete or all partial. An error ends the operation.
	Next(Snapshot) (Round, error)
}

// Round holds the steps that an operation wants to run next.
type Round struct {
	Steps    []plan.Step
	Groups   []plan.Group
	Findings []plan.Finding
	// Pacing is nil if the round neither follows the rollout settings nor finishes the turns of earlier runs.
	Pacing plan.Pacing
	// Then is the operation that follows once this one has finished, or nil.
	Then Operation
	// Removes lists what the operation removes, as far as its steps do not show that. Deletion protection covers it.
	Removes []resource.Subject
	// Backup is taken if the operation's first plan needs one.
	Backup Backup

	// Complete is set if the steps describe everything that belongs on their hosts. Only then are orphaned resources
	// removed. The loop repeats a complete round until no changes remain, and runs a partial round until it has
	// succeeded once.
	Complete *Complete
	// Partial applies if Complete is nil.
	Partial
}

// Partial holds the settings of a round that describes only some changes.
type Partial struct {
	// Refused lists the steps that must not run, and why. They count as failed.
	Refused []run.Failure
	// Retries limits the further attempts after a failure. Each compares the same steps with the hosts again.
	Retries int
	// KeepGoing continues with Then even if the round fails. The run still ends with the error.
	KeepGoing bool
	// Irreversible makes the loop ignore interrupts once this round has succeeded.
	Irreversible bool
	// Minor marks a round that only updates records. It does not restart the count of steps that the user sees.
	Minor bool
	// Explain, if not nil, adds consequences and advice to the error of a failed round.
	Explain func(error) error
}

// Complete holds the settings of a round that describes the whole cluster.
type Complete struct {
	// Hosts lists the hosts that the round covers, in display order.
	Hosts []string
	// Untested lists the hosts that have not passed their test since a change.
	Untested []string
	// NotReady is true for the hosts whose node is known to be NotReady.
	NotReady map[string]bool
	// File is the cluster file that becomes a revision if the run changes anything. Restored holds the files of the
	// backup, if the round completes a restore.
	File     []byte
	Restored history.Backup
	// Bundle is the wanted bundle, for the plan. Installation is the software of this round, for the history.
	Bundle       plan.Bundle
	Installation history.Installation
	// Inputs is recorded in the revision if the cluster ends healthy. It may be nil.
	Inputs *history.Inputs
	// OnlyKeys restricts the round to plan.KeysPhase.
	OnlyKeys bool
	// Limit, if not nil, restricts the round to some hosts.
	Limit *plan.Limit
	// Advanced, if not nil, marks urgent work. The run continues despite failed steps, as long as Advanced reports
	// progress in the snapshot after each round. That snapshot has no details.
	Advanced func(Snapshot) bool
	// Reminders holds the notes to show when no work is left.
	Reminders []string
	// If Applications is false, applications stay unchanged, as they do in partial rounds, and no step waits for them.
	Applications bool
}

// Hooks holds the optional callbacks of a run.
type Hooks struct {
	// Confirm receives the first plan before anything changes. An error ends the run.
	Confirm func(*plan.Plan) error
	// Prover tests hosts before and after they are changed, except in rounds that continue despite failures.
	Prover run.Prover
	// Rollback sets run.Options.Rollback.
	Rollback bool
	// Cluster tests the cluster as a whole.
	Cluster ClusterProver
	// LeaseHolders implements run.Options.LeaseHolders.
	LeaseHolders func(context.Context) []string
	// Turns serves the rounds that have Pacing.
	Turns run.Turns
	// Verify is called when a complete round has no changes left, with the hosts that the operation changed. An error
	// fails the run.
	Verify func(ctx context.Context, changed map[string]bool) error
}

// Target is the cluster that a loop acts on. Session implements it for real hosts.
type Target interface {
	// Snapshot returns the observed state, based on the facts that were gathered last.
	Snapshot(context.Context, Needs) (Snapshot, error)
	// Refresh gathers the facts of all hosts again.
	Refresh(context.Context) error
	// Skip makes workers count as unreachable in all later snapshots.
	Skip(context.Context, facts.Skipped) error
	// Observe calls report once for each of the hosts, possibly concurrently, with the state of the steps' resources.
	Observe(ctx context.Context, steps []plan.Step, hosts []string,
		report func(host string, o resource.Observation, err error)) error
	// Authorize lets each host request the certificates and secrets of only the given steps.
	Authorize([]plan.Step)
	// Host returns a connected and locked host on which steps can run.
	Host(ctx context.Context, name string) (run.Host, error)
}

package run

import (
	"context"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
)

// Prover records what works before a change, and finds out whether it works again afterwards. The scheduler decides
// when. Its methods are called concurrently.
type Prover interface {
	Drains
	// Covers reports whether changes to a host are checked.
	Covers(host string) bool
	// Planned receives each plan that describes whole hosts, before it runs.
	Planned(*plan.Plan)
	// Pending returns the proofs that have not passed, also those of earlier commands. A host has at most one.
	Pending() []Proof
	// Begin stores the baseline of a host, unless its proof is already pending. It never prevents the change.
	Begin(ctx context.Context, host string, c Change)
	// Run compares the present with a baseline. The proof stays pending if it fails, or if ctx is canceled.
	Run(context.Context, Proof) Verdict
}

// ProofKind states what a proof compares.
type ProofKind int

// The kinds of proofs. A changed host first has a HostProof, which becomes a WorkloadsProof when it passes.
const (
	// HostProof covers the login, the node and a test Pod. It precedes the uncordon.
	HostProof ProofKind = iota
	// WorkloadsProof covers the Pods that stayed on a host, its DaemonSets and the workloads that were evicted from
	// it. It follows the uncordon, because they may need the node.
	WorkloadsProof
	// ClusterProof covers a new Deployment and Service. It precedes the first drain.
	ClusterProof
	// TrialProof tries a change on a copy, before the step that would apply it to all replicas at once.
	TrialProof
)

// ProofState is the state of a pending proof. One that passes is removed.
type ProofState int

// The states.
const (
	// Changing means that the baseline is stored, and that the moment for the proof has not come.
	Changing ProofState = iota
	// Due means that the proof starts as soon as no step changes its host.
	Due
	Running
	Failed
)

// Proof is a comparison with a baseline that has not passed yet.
type Proof struct {
	Kind ProofKind
	// Host is empty for a ClusterProof and a TrialProof.
	Host string
	// Steps holds the keys of the steps that the proof can hold back. For a host, they are the steps that changed it.
	Steps []plan.Key
	State ProofState
	// Failure is the regression that an earlier run found, if any. Reported is true if that run was an earlier round
	// of this command.
	Failure  condition.Condition
	Reported bool
	// Canary is true if no other host of the group had passed with the same change.
	Canary bool
	// Evicted is true if workloads that left the host are not known to be back.
	Evicted bool
	// Corrected lists the steps that an earlier rollback has changed on the host since the regression.
	Corrected []plan.Key

	// The scheduler sets the remaining fields.

	// Settings lists the changed resources that must still be in effect after the test Pod.
	Settings []resource.Resource
	// SettledAt is the time since which no step has changed the host, and its restarted services have been healthy. It
	// precedes the proof by the time for which they had to stay so. It is zero if this run has not changed the host.
	SettledAt time.Time
	// Repeated is true if the previous attempt failed while a repair ran, so that its verdict was discarded.
	Repeated bool
	// Step is the step that waits for the verdict, if any: the uncordon of a WorkloadsProof, or the step that a
	// ClusterProof or a TrialProof precedes.
	Step *plan.StepChange
}

// Verdict is the result of a proof.
type Verdict struct {
	// Err is nil unless something that worked before no longer does.
	Err error
	// PodRan is true if a test Pod has shown that the host works.
	PodRan bool
	// LostWorkloads is true if the error concerns evicted workloads.
	LostWorkloads bool
}

// Change describes a step to a Prover.
type Change struct {
	Step plan.Key
	// Resources names all that the step changes, and Settings those that Proof.Settings will hold.
	Resources, Settings []string
	// Canary is true if no host of the step's group has passed yet.
	Canary bool
}

// ProofStep names a proof in events and failures.
const ProofStep = "test after the change"

// StepID names the proof in events and failures.
func (c Proof) StepID() plan.StepID {
	if c.Host == "" {
		return plan.StepID{Host: "cluster", Name: ProofStep}
	}
	return plan.StepID{Host: c.Host, Name: ProofStep}
}

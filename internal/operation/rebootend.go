package operation

import (
	"context"
	"fmt"
	"slices"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/component/assess"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/inspect/proof"
	"github.com/kubewright/kubewright/internal/operation/rollout"
	"github.com/kubewright/kubewright/internal/resource/kube/drain"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
)

// settleReboot follows the last reboot, and waits until the add-ons have all their Pods again.
type settleReboot struct{}

func (settleReboot) Needs() engine.Needs { return engine.Needs{} }

func (settleReboot) Next(v engine.Snapshot) (engine.Round, error) {
	host, api, err := readyAPI(v)
	if err != nil {
		return engine.Round{}, explainReboot(err)
	}
	return engine.Round{Partial: engine.Partial{Minor: true, Explain: explainReboot}, Steps: []plan.Step{{
		StepID: plan.StepID{Host: host, Name: "add-ons"},
		Health: plan.Health{Ensures: component.AsProbes(all.Declared().Rollouts(v.Cluster, api))},
	}}}, nil
}

// closingSteps returns the steps that mark the last request as closed.
func closingSteps(v engine.Snapshot) []plan.Step {
	last := assess.LastReboot(v.Cluster, v.Hosts)
	return recordSteps(v, facts.RebootRequest{ID: last.ID, Serial: last.Serial, Closed: true})
}

// closeReboot closes the record of a request. The next reboot then starts afresh.
type closeReboot struct{}

func (closeReboot) Needs() engine.Needs { return engine.Needs{} }

func (closeReboot) Next(v engine.Snapshot) (engine.Round, error) {
	// The advice is not to repeat the command, which would start afresh if only a reply was lost.
	return engine.Round{Steps: closingSteps(v), Partial: engine.Partial{Minor: true, Explain: func(err error) error {
		return fmt.Errorf("all hosts have rebooted, but the request may still count as unfinished: %w\nTo close it, run "+
			"\"kubewright node reboot --cancel\"", err)
	}}}, nil
}

// CancelReboot gives up an unfinished reboot: it uncordons the nodes that the reboot drained, closes its record, and
// ends the turns of its hosts.
type CancelReboot struct {
	// Dir is the directory of the cluster file, in which rollout.afterReady runs.
	Dir string
}

// Needs implements Operation.
func (CancelReboot) Needs() engine.Needs { return engine.Needs{Nodes: true} }

// Next returns the steps that uncordon the drained nodes and then close the request, or no steps if no reboot is
// unfinished.
func (CancelReboot) Next(v engine.Snapshot) (engine.Round, error) {
	request := assess.PendingReboot(v.Cluster, v.Hosts)
	if request == nil {
		return engine.Round{Findings: lostRecordWarnings(v)}, nil
	}

	host, api, err := readyAPI(v)
	if err != nil {
		return engine.Round{}, err
	}
	uncordon := plan.Step{StepID: plan.StepID{Host: host, Name: "uncordon nodes"}}
	for _, n := range v.Nodes {
		if n.Cordoned { // BackInService removes only a cordon that a reboot has set
			uncordon.Resources = append(uncordon.Resources, drain.BackInService{API: api, Node: n.Name})
		}
	}

	steps := closingSteps(v)
	for i := range steps {
		steps[i].Requires = []plan.Prerequisite{plan.After(uncordon.StepID)}
	}

	// The following round ends the turns that the reboot left open, in which hosts are out of service between their
	// rollout hooks. Plan it now, so that the user sees its findings before confirming.
	endTurns := endCanceledTurns{request: request}
	nextRound, err := endTurns.Next(v)
	return engine.Round{Steps: append([]plan.Step{uncordon}, steps...), Then: endTurns,
		Findings: slices.Concat(v.Conflicts, nextRound.Findings)}, err
}

// endCanceledTurns runs afterReady for the hosts of a canceled request. A host that is down keeps its turn.
type endCanceledTurns struct{ request *facts.RebootRequest }

func (endCanceledTurns) Needs() engine.Needs { return engine.Needs{Nodes: true} }

func (e endCanceledTurns) Next(v engine.Snapshot) (engine.Round, error) {
	r := engine.Round{Groups: all.Groups(v.Cluster)}
	pending := proof.Stored(v.Cluster, v.Hosts).Pending
	rollout.Pace(&r, v, func(host string) bool {
		notReady := slices.ContainsFunc(v.Nodes, func(n kubenode.NodeFound) bool { return n.Name == host && !n.Ready })
		return !e.request.Includes(host) || notReady || v.Missing.Has(host) || pending[host].Failure.Failed()
	})
	return r, nil
}

// Run takes the host locks and runs the operation. It calls the ask callback to confirm the plan, which may be empty.
func (c CancelReboot) Run(ctx context.Context, s *engine.Session, ask func(*plan.Plan) error) error {
	if err := lockOrAdvise(ctx, s); err != nil {
		return s.FinalError(ctx, err)
	}
	prover := newProver(s)
	_, err := s.Run(ctx, c, engine.Hooks{Confirm: ask,
		Turns: rollout.Turns{Prover: prover, Cluster: s.Cluster(), Dir: c.Dir}})
	if err == nil {
		forgetCanceled(ctx, prover)
		newGate(s, prover, nil).ForgetIfPassing(ctx)
	}
	return s.FinalError(ctx, err)
}

// forgetCanceled drops the pending tests of the hosts that only a reboot has changed, and what its drains left.
func forgetCanceled(ctx context.Context, prover *proof.Prover) {
	prover.ForgetCanceled(ctx, plan.DrainKey, plan.CommandKey, plan.RebootKey)
}

package drain

import (
	"context"

	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
	"github.com/kubewright/kubewright/internal/resource/kube/replicas"
)

// ResidentsReport lists the workloads whose Pods a drain would evict, or a reboot would end. Its result is a list of
// replicas.Resident.
type ResidentsReport struct {
	Drain Drain `json:"drain"`
}

// ID is named after the node.
func (r ResidentsReport) ID() resource.ID {
	return resource.ID{Kind: "resident-workloads", Name: r.Drain.Node}
}

// Look returns the current state of each workload that the drain or the reboot would take Pods from.
func (r ResidentsReport) Look(ctx context.Context, env *resource.Env) ([]replicas.Resident, error) {
	c, err := r.Drain.API.Open(ctx, env)
	if err != nil {
		return nil, err
	}
	pods, err := c.PodsOn(ctx, r.Drain.Node)
	if err != nil {
		return nil, err
	}

	d := r.Drain
	now := env.Kernel.Now()
	residents, err := d.survey(ctx, c, d.podsToEvict(pods), now)
	replicas.ExplainDegraded(ctx, c, residents, now)
	if err != nil || !d.Reboot {
		return residents, err
	}

	// A reboot also ends the Pods that this drain spares, such as critical Pods that tolerate the cordon. Their
	// workloads must recover too, so they are listed, but without the fields that would stop or delay the drain.
	notEvicted := lists.Filter(pods, func(p *corev1.Pod) bool { return !d.evicts(p) && !staysOnNode(p) })
	endedByReboot, err := d.survey(ctx, c, notEvicted, now)
	for _, resident := range endedByReboot {
		resident.Degraded = false
		resident.LastReplica = ""
		residents = append(residents, resident)
	}
	return residents, err
}

// BudgetReport describes a PodDisruptionBudget that would block a drain now. Its result is a string, which is empty if
// there is none.
type BudgetReport struct {
	Drain Drain `json:"drain"`
}

// ID is named after the node.
func (r BudgetReport) ID() resource.ID {
	return resource.ID{Kind: "blocking-budget", Name: r.Drain.Node}
}

// Look describes the first budget that blocks the eviction of a Pod on the node, or returns "".
func (r BudgetReport) Look(ctx context.Context, env *resource.Env) (string, error) {
	c, err := r.Drain.API.Open(ctx, env)
	if err != nil {
		return "", err
	}
	pods, budgets, err := (&evictor{Drain: r.Drain}).listPods(ctx, c)
	for _, pod := range pods {
		if b := blockingBudgets(pod, budgets); len(b) > 0 {
			return "PodDisruptionBudget " + kube.NameOf(b[0]) + " " + b[0].describe(), nil
		}
	}
	return "", err
}

// RecoveryReport reads how far the workloads that were evicted from a node are back. Its result is a RecoveryFound.
type RecoveryReport struct {
	API     kubeapi.API     `json:"api"`
	Node    string          `json:"node"`
	Evicted []facts.Evicted `json:"evicted"`
}

// RecoveryFound is the result of a RecoveryReport.
type RecoveryFound struct {
	// Closed is true if the node is cordoned or gone. Drained is true if Kubewright is still to uncordon it.
	Closed  bool `json:"closed,omitempty"`
	Drained bool `json:"drained,omitempty"`
	// Workloads has an entry for each evicted workload, in the same order.
	Workloads []replicas.Recovery `json:"workloads"`
}

// ID is named after the node.
func (r RecoveryReport) ID() resource.ID { return resource.ID{Kind: "evicted-workloads", Name: r.Node} }

// Look returns whether the node is cordoned, and how far each evicted workload has recovered. It adds Kubernetes'
// explanation for the first maxShown workloads that are not back.
func (r RecoveryReport) Look(ctx context.Context, env *resource.Env) (RecoveryFound, error) {
	c, node, err := kubenode.Read(ctx, env, r.API, r.Node)
	if err != nil {
		return RecoveryFound{}, err
	}

	now := env.Kernel.Now()
	found := RecoveryFound{Closed: node == nil || node.Spec.Unschedulable, Drained: node != nil && isDrained(node)}
	found.Workloads, err = replicas.Recoveries(r.Evicted, replicas.NewReader(ctx, c, now), now)

	explained := 0
	for i, w := range found.Workloads {
		if !w.Back() && explained < maxShown {
			explained++
			found.Workloads[i].Why = replicas.Explain(ctx, c, w.Progress, now)
		}
	}
	return found, err
}

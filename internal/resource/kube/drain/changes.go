package drain

import (
	"fmt"
	"maps"
	"slices"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// Diff describes what happens to the Pods and which budgets delay their eviction.
func (d Drain) Diff(o resource.Observed) []resource.Change {
	details := resource.DetailsOf[*Details](o)
	if details == nil {
		return nil
	}

	pods := details.podsByEffect()
	return slices.Concat(
		d.cordonChanges(details),
		details.routeChanges(),
		details.workloadChanges(),
		details.outageChanges(),
		details.blockedPodChanges(),
		d.evictionChanges(pods, details),
		d.budgetChanges(pods, details),
		details.serviceChanges(),
	)
}

// podsByEffect holds the names of the Pods to evict. A Pod is in at most one of the first three lists.
type podsByEffect struct {
	lost    []string // have no controller
	stopped []string // run to completion
	moved   []string // can run on another node

	losingEmptyDir []string // lose emptyDir data, and are not lost altogether
	severalBudgets []string // cannot be evicted, because several PodDisruptionBudgets select them
}

// podsByEffect groups the Pods by the effect that the drain has on them.
func (d Details) podsByEffect() podsByEffect {
	var stranded []string
	for _, outage := range d.Outages {
		stranded = append(stranded, outage.Pods...)
	}

	var pods podsByEffect
	for _, pod := range d.Pods {
		switch {
		case pod.Unmanaged:
			pods.lost = append(pods.lost, pod.Name)
		case pod.RunsToCompletion:
			pods.stopped = append(pods.stopped, pod.Name)
		// Pods with a volume on the node, or that no other node can run, are reported separately.
		case len(pod.Volumes) == 0 && !slices.Contains(stranded, pod.Name):
			pods.moved = append(pods.moved, pod.Name)
		}

		if pod.EmptyDir && !pod.Unmanaged {
			pods.losingEmptyDir = append(pods.losingEmptyDir, pod.Name)
		}
		if pod.SeveralBudgets {
			pods.severalBudgets = append(pods.severalBudgets, pod.Name)
		}
	}
	return pods
}

// cordonChanges describes the cordon, unless the node is already cordoned.
func (d Drain) cordonChanges(details *Details) []resource.Change {
	cordon := resource.Change{What: "cordoned", Old: "no", New: "yes", Disturbs: d.Returns,
		Sentence: "the node is cordoned"}
	if len(details.Staying) > 0 {
		cordon.Why = "not drained; the outage affects " + words.Join(details.Staying, maxLeft)
	}
	return resource.ChangeIf(!details.Cordoned, cordon)
}

// outageChanges names the workloads whose Pods no other node can run.
func (d Details) outageChanges() []resource.Change {
	var changes []resource.Change
	for _, outage := range d.Outages {
		count := words.Count(len(outage.Pods), "Pod")
		changes = append(changes, resource.Change{What: outage.String(), Old: count, New: "Pending", Why: outage.Why,
			Disturbs: true, Sentence: fmt.Sprintf("%s: %s will be Pending", outage, count)})
	}
	return changes
}

// blockedPodChanges names the Pods that a volume ties to the node, and those whose replacement would be rejected.
func (d Details) blockedPodChanges() []resource.Change {
	var changes []resource.Change
	for _, pod := range d.Pods {
		if len(pod.Volumes) > 0 {
			volumes := words.Join(pod.Volumes, kubeapi.MaxNames)
			changes = append(changes, resource.Change{What: "Pod " + pod.Name, Disturbs: true,
				Old: "uses volume " + volumes + " on this node",
				New: "cannot run until the node is back in service",
				Sentence: fmt.Sprintf("Pod %s cannot run until the node is back, because it uses volume %s",
					pod.Name, volumes)})
		}

		if pod.RejectedBy != "" {
			changes = append(changes, resource.Change{What: "Pod " + pod.Name, Disturbs: true,
				Old: "its replacement would be rejected by " + pod.RejectedBy,
				New: "no Pod is evicted until that ends",
				Sentence: "no Pod is evicted while a replacement for " + pod.Name + " would be rejected by " +
					pod.RejectedBy})
		}
	}
	return changes
}

// evictionChanges names the Pods that are moved, stopped or lost, and those that lose data.
func (d Drain) evictionChanges(pods podsByEffect, details *Details) []resource.Change {
	var changes []resource.Change
	if len(pods.moved) > 0 {
		changes = append(changes, d.describeMove(pods.moved, details))
	}

	if len(pods.stopped) > 0 {
		names := words.Join(pods.stopped, kubeapi.MaxNames)
		changes = append(changes, resource.Change{What: "Pods that run to completion", Old: names, New: "stopped",
			Why: "they lose their progress, and their Jobs may fail", Disturbs: true,
			Sentence: "the drain stops " + names})
	}

	for _, pod := range pods.lost {
		changes = append(changes, resource.Change{What: "Pod " + pod, Old: "present", New: "lost: it has no controller",
			Disturbs: true, Sentence: "Pod " + pod + " is lost: it has no controller"})
	}

	if len(pods.losingEmptyDir) > 0 {
		names := words.Join(pods.losingEmptyDir, kubeapi.MaxNames)
		changes = append(changes, resource.Change{What: "data in emptyDir volumes", Old: "used by " + names,
			New: "lost", Disturbs: true, Sentence: "the drain deletes the emptyDir data of " + names})
	}
	return changes
}

// budgetChanges describes how PodDisruptionBudgets delay or prevent evictions.
func (d Drain) budgetChanges(pods podsByEffect, details *Details) []resource.Change {
	var changes []resource.Change
	for _, name := range slices.Sorted(maps.Keys(details.Budgets)) {
		status := details.Budgets[name]
		changes = append(changes, resource.Change{What: "PodDisruptionBudget " + name, Disturbs: true,
			Old: "blocks eviction: it " + status,
			New: fmt.Sprintf("wait up to %s", d.Limit()),
			Sentence: fmt.Sprintf("the drain waits up to %s for PodDisruptionBudget %s, which %s", d.Limit(), name,
				status)})
	}

	for _, pod := range pods.severalBudgets {
		changes = append(changes, resource.Change{What: "Pod " + pod, Old: "has several PodDisruptionBudgets",
			New: "cannot be evicted until it has only one", Disturbs: true,
			Sentence: "Pod " + pod + " cannot be evicted while it has several PodDisruptionBudgets"})
	}
	return changes
}

// workloadChanges describes the drain's effects on whole workloads: which ones a new taint keeps off the node, which
// ones stop the drain, and which ones it interrupts.
func (d Details) workloadChanges() []resource.Change {
	taint := resource.Change{What: "NoExecute taint", Old: "absent", New: "set after the drain", Disturbs: true,
		Sentence: "the node gets a NoExecute taint after the drain"}
	if len(d.Repelled) > 0 {
		taint.Why = "not tolerated by " + words.Join(d.Repelled, maxLeft)
	}

	var degraded []resource.Change
	for _, workload := range d.Degraded {
		degraded = append(degraded, resource.Change{What: workload, Old: "down to one ready replica",
			New: "stops the drain", Why: "unless you pass " + condition.InterruptionFlag(workload), Disturbs: true,
			Sentence: "the drain goes last, and stops at " + workload + ", which is down to one ready replica"})
	}

	sharing := words.Join(d.Sharing, maxLeft)
	sharedClaim := resource.Change{What: "workloads that share a ReadWriteOnce claim",
		Old: sharing, New: "interrupted until a new Pod is ready", Disturbs: true,
		Sentence: "the drain interrupts workloads whose Pods share a ReadWriteOnce claim: " + sharing}

	interrupted := words.Join(d.Interrupted, maxLeft)
	oneReplica := resource.Change{What: "workloads with one ready replica",
		Old: interrupted, New: "interrupted until a new Pod is ready", Disturbs: true,
		Sentence: "the drain interrupts workloads with one ready replica: " + interrupted}

	return slices.Concat(
		resource.ChangeIf(d.Untainted, taint),
		degraded,
		resource.ChangeIf(len(d.Sharing) > 0, sharedClaim),
		resource.ChangeIf(len(d.Interrupted) > 0, oneReplica),
	)
}

// serviceChanges names the Services that may drop requests.
func (d Details) serviceChanges() []resource.Change {
	return resource.ChangeIf(len(d.WithoutPreStop) > 0, resource.Change{What: "Services without a preStop delay",
		Old: words.Join(d.WithoutPreStop, kubeapi.MaxNames), New: "may drop requests", Disturbs: true,
		Sentence: "Services may drop requests, because their Pods have no preStop delay", Names: d.WithoutPreStop})
}

// describeMove describes what happens to the Pods for which no outage is predicted.
func (d Drain) describeMove(pods []string, details *Details) resource.Change {
	c := resource.Change{What: "Pods", Old: fmt.Sprintf("%d (%s)", len(pods), words.Join(pods, kubeapi.MaxNames)),
		New: "evicted", Disturbs: true,
		Sentence: "the drain evicts " + words.Join(pods, kubeapi.MaxNames)}
	switch {
	case details.Unresponsive != "":
		c.Why = "they stay Terminating while the node is down"
	case slices.Contains(d.Unreachable, d.Node):
		c.Why = "the host is unreachable; they stay Terminating if it is down"
	case details.ForecastError != "":
		c.Why = noForecast + details.ForecastError
	default:
		c.New = "moved to other nodes"
		c.Sentence = "the drain moves " + words.Join(pods, kubeapi.MaxNames) + " to other nodes"
	}
	return c
}

package drain

import (
	"fmt"
	"maps"
	"slices"

	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
)

// Diff describes what happens to the Pods and which budgets delay their eviction.
func (d Drain) Diff(o resource.Observed) []resource.Change {
	details := resource.DetailsOf[*Details](o)
	if details == nil {
		return nil
	}

	var changes []resource.Change
	if !details.Cordoned {
		changes = append(changes, resource.Change{What: "cordoned", Old: "no", New: "yes", Disturbs: d.Returns,
			Sentence: "the node is cordoned"})
		if len(details.Staying) > 0 {
			changes[0].Why = "not drained; the outage affects " + words.Join(details.Staying, maxLeft)
		}
	}

	changes = append(changes, details.workloadChanges()...)
	var stranded []string
	for _, outage := range details.Outages {
		stranded = append(stranded, outage.Pods...)
		changes = append(changes, resource.Change{What: outage.String(), Old: words.Count(len(outage.Pods), "Pod"),
			New: "Pending", Why: outage.Why, Disturbs: true,
			Sentence: fmt.Sprintf("%s: %s will be Pending", outage, words.Count(len(outage.Pods), "Pod"))})
	}

	var move, stopped, alone, emptyDir, several []string
	for _, pod := range details.Pods {
		if len(pod.Volumes) > 0 {
			changes = append(changes, resource.Change{What: "Pod " + pod.Name, Disturbs: true,
				Old: "uses volume " + words.Join(pod.Volumes, kubeapi.MaxNames) + " on this node",
				New: "cannot run until the node is back in service",
				Sentence: fmt.Sprintf("Pod %s cannot run until the node is back, because it uses volume %s",
					pod.Name, words.Join(pod.Volumes, kubeapi.MaxNames))})
		}

		switch {
		case pod.Unmanaged:
			alone = append(alone, pod.Name)
		case pod.RunsToCompletion:
			stopped = append(stopped, pod.Name)
		case len(pod.Volumes) == 0 && !slices.Contains(stranded, pod.Name):
			move = append(move, pod.Name)
		}

		if pod.EmptyDir && !pod.Unmanaged {
			emptyDir = append(emptyDir, pod.Name)
		}
		if pod.RejectedBy != "" {
			changes = append(changes, resource.Change{What: "Pod " + pod.Name, Disturbs: true,
				Old: "its replacement would be rejected by " + pod.RejectedBy,
				New: "no Pod is evicted until that ends",
				Sentence: "no Pod is evicted while a replacement for " + pod.Name + " would be rejected by " +
					pod.RejectedBy})
		}

		if pod.SeveralBudgets {
			several = append(several, pod.Name)
		}
	}

	if len(move) > 0 {
		changes = append(changes, d.describeMove(move, details))
	}
	if len(stopped) > 0 {
		names := words.Join(stopped, kubeapi.MaxNames)
		changes = append(changes, resource.Change{What: "Pods that run to completion", Old: names, New: "stopped",
			Why: "they lose their progress, and their Jobs may fail", Disturbs: true,
			Sentence: "the drain stops " + names})
	}

	for _, pod := range alone {
		changes = append(changes, resource.Change{What: "Pod " + pod, Old: "present", New: "lost: it has no controller",
			Disturbs: true, Sentence: "Pod " + pod + " is lost: it has no controller"})
	}

	if len(emptyDir) > 0 {
		changes = append(changes, resource.Change{What: "data in emptyDir volumes",
			Old: "used by " + words.Join(emptyDir, kubeapi.MaxNames), New: "lost", Disturbs: true,
			Sentence: "the drain deletes the emptyDir data of " + words.Join(emptyDir, kubeapi.MaxNames)})
	}

	for _, name := range slices.Sorted(maps.Keys(details.Budgets)) {
		changes = append(changes, resource.Change{What: "PodDisruptionBudget " + name, Old: "blocks eviction: it " +
			details.Budgets[name], New: fmt.Sprintf("wait up to %s", d.Limit()), Disturbs: true,
			Sentence: fmt.Sprintf("the drain waits up to %s for PodDisruptionBudget %s, which %s", d.Limit(), name,
				details.Budgets[name])})
	}

	for _, pod := range several {
		changes = append(changes, resource.Change{What: "Pod " + pod, Old: "has several PodDisruptionBudgets",
			New: "cannot be evicted until it has only one", Disturbs: true,
			Sentence: "Pod " + pod + " cannot be evicted while it has several PodDisruptionBudgets"})
	}
	return changes
}

// workloadChanges names the workloads that the drain interrupts, or keeps off the node for good.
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
	return slices.Concat(resource.ChangeIf(d.Untainted, taint), degraded,
		resource.ChangeIf(len(d.Sharing) > 0, resource.Change{What: "workloads that share a ReadWriteOnce claim",
			Old: sharing, New: "interrupted until a new Pod is ready", Disturbs: true,
			Sentence: "the drain interrupts workloads whose Pods share a ReadWriteOnce claim: " + sharing}),
		resource.ChangeIf(len(d.Interrupted) > 0, resource.Change{What: "workloads with one ready replica",
			Old: words.Join(d.Interrupted, maxLeft), New: "interrupted until a new Pod is ready", Disturbs: true,
			Sentence: "the drain interrupts workloads with one ready replica: " + words.Join(d.Interrupted, maxLeft)}))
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

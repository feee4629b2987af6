package capacity

import (
	"cmp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
)

// Pending are the Pods that are pending for want of CPU or memory, by what would help them.
type Pending struct {
	// Like is the worker of whose size, labels and taints one more would take the most of them; empty if none would.
	Like string `json:"like,omitempty"`
	// OneWorker are those that it would take, beside its DaemonSets. MoreWorkers fit on an empty worker, too.
	OneWorker   Pods `json:"oneWorker,omitzero"`
	MoreWorkers Pods `json:"moreWorkers,omitzero"`
	// LargerWorker fit on no worker, even if it were empty.
	LargerWorker Pods `json:"largerWorker,omitzero"`
	// NoWorker may run only on certain nodes, as the Pods of DaemonSets do.
	NoWorker Pods `json:"noWorker,omitzero"`
}

// Pods are a number of them, and the names of the first: "shop/web-0".
type Pods struct {
	Count int      `json:"count"`
	Names []string `json:"names"`
}

// named is how many are.
const named = 20

func (l *Pods) add(p Pod) {
	if l.Count++; l.Count <= named {
		l.Names = append(l.Names, p.name)
	}
}

// Count is how many there are in all.
func (p Pending) Count() int {
	return p.OneWorker.Count + p.MoreWorkers.Count + p.LargerWorker.Count + p.NoWorker.Count
}

// Starved says whether a Pod is pending for want of CPU or memory. The scheduler names for each node the first filter
// that fails, and those of taints and node affinity come before resources. Volumes and Pod affinity come after them: if
// they are named, a node has space and the Pod cannot use it.
func Starved(pod *corev1.Pod) bool {
	for _, c := range pod.Status.Conditions {
		if c.Type == corev1.PodScheduled && c.Reason == corev1.PodReasonUnschedulable {
			why, _, _ := strings.Cut(strings.ToLower(c.Message), "preemption:")
			says := func(words string) bool { return strings.Contains(why, words) }
			return (says("insufficient cpu") || says("insufficient memory")) && !says("volume") &&
				!says("pod affinity") && pod.Status.NominatedNodeName == "" && pod.DeletionTimestamp == nil
		}
	}
	return false
}

// Place tries starved Pods on one more worker like each of some.
func Place(starved []Pod, workers []Worker) Pending {
	// The largest first, or small ones would leave no space for them.
	starved = slices.SortedFunc(slices.Values(starved), func(a, b Pod) int {
		return cmp.Or(cmp.Compare(b.requests[corev1.ResourceCPU], a.requests[corev1.ResourceCPU]),
			cmp.Compare(b.requests[corev1.ResourceMemory], a.requests[corev1.ResourceMemory]),
			strings.Compare(a.name, b.name))
	})
	var result Pending
	var empty []bin
	var best map[string]bool
	for _, w := range workers {
		b, taken := w.another(), map[string]bool{}
		empty = append(empty, b.clone())
		for _, p := range starved {
			if b.fits(p) {
				b.put(p)
				taken[p.name] = true
			}
		}
		if len(taken) > len(best) {
			best, result.Like = taken, w.Node.Name
		}
	}
	for _, p := range starved {
		switch {
		case best[p.name]:
			result.OneWorker.add(p)
		case slices.ContainsFunc(empty, func(b bin) bool { return b.fits(p) }):
			result.MoreWorkers.add(p)
		case slices.ContainsFunc(empty, func(b bin) bool { return p.mayRunOn(b.node) }):
			result.LargerWorker.add(p)
		default:
			result.NoWorker.add(p)
		}
	}
	return result
}

// another is a new worker like this one: with another name, and only the Pods of DaemonSets.
func (w Worker) another() bin {
	node := w.Node.DeepCopy()
	node.Name = "(new)"
	if node.Labels != nil {
		node.Labels[corev1.LabelHostname] = node.Name
	}
	return newBin(node, slices.DeleteFunc(slices.Clone(w.Pods), func(p Pod) bool { return !p.daemon }))
}

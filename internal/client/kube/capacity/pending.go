package capacity

import (
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
)

// Pending groups the Pods that are pending for lack of CPU or memory by what would help them.
type Pending struct {
	// Like names the worker whose copy (same size, labels and taints) would take the most Pods. It is empty if no copy
	// would take any.
	Like string `json:"like,omitempty"`
	// OneWorker are the Pods that the copy would take in addition to its DaemonSet Pods. MoreWorkers are the other Pods
	// that fit on an empty worker.
	OneWorker   Pods `json:"oneWorker,omitzero"`
	MoreWorkers Pods `json:"moreWorkers,omitzero"`
	// LargerWorker are the Pods that do not fit even on an empty worker.
	LargerWorker Pods `json:"largerWorker,omitzero"`
	// NoWorker are the Pods that can run only on specific nodes, such as DaemonSet Pods.
	NoWorker Pods `json:"noWorker,omitzero"`
}

// Pods holds a count of Pods and the names of the first few: "shop/web-0".
type Pods struct {
	Count int      `json:"count"`
	Names []string `json:"names"`
}

// maxNames is the number of names that Pods keeps.
const maxNames = 20

func (l *Pods) add(p Pod) {
	l.Count++
	if l.Count <= maxNames {
		l.Names = append(l.Names, p.name)
	}
}

// Count returns the total number of pending Pods.
func (p Pending) Count() int {
	return p.OneWorker.Count + p.MoreWorkers.Count + p.LargerWorker.Count + p.NoWorker.Count
}

// Starved reports whether a Pod is pending for lack of CPU or memory. For each node, the scheduler reports the first
// filter that fails. Taints and node affinity are checked before resources, and volumes and Pod affinity after them. If
// the message mentions one of the latter, some node has room but the Pod cannot use it.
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

// Place finds out which new worker would help the starved Pods, which are pending for lack of CPU or memory. It
// simulates scheduling them on an empty copy of each worker, and names the worker whose copy takes the most Pods in the
// result's Like. It then groups the Pods by what they need: that one new worker, more workers, or a larger one. The
// other Pods are those whose tolerations and node affinity allow none of the workers.
func Place(starved []Pod, workers []Worker) Pending {
	starved = slices.SortedFunc(slices.Values(starved), largestFirst)
	var result Pending
	var emptyCopies []bin
	var mostPlaced map[string]bool
	for _, w := range workers {
		b := w.emptyCopy()
		placed := map[string]bool{}
		emptyCopies = append(emptyCopies, b.clone())
		for _, p := range starved {
			if b.fits(p) {
				b.put(p)
				placed[p.name] = true
			}
		}

		if len(placed) > len(mostPlaced) {
			mostPlaced = placed
			result.Like = w.Node.Name
		}
	}

	for _, p := range starved {
		switch {
		case mostPlaced[p.name]:
			result.OneWorker.add(p)
		case slices.ContainsFunc(emptyCopies, func(b bin) bool { return b.fits(p) }):
			result.MoreWorkers.add(p)
		case slices.ContainsFunc(emptyCopies, func(b bin) bool { return p.MayRunOn(b.node) }):
			result.LargerWorker.add(p)
		default:
			result.NoWorker.add(p)
		}
	}
	return result
}

// emptyCopy returns a new worker like this one, with a different name and only the DaemonSet Pods.
func (w Worker) emptyCopy() bin {
	node := w.Node.DeepCopy()
	node.Name = "(new)"
	if node.Labels != nil {
		node.Labels[corev1.LabelHostname] = node.Name
	}
	return newBin(node, slices.DeleteFunc(slices.Clone(w.Pods), func(p Pod) bool { return !p.daemon }))
}

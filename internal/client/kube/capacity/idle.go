package capacity

import (
	"cmp"
	"slices"

	corev1 "k8s.io/api/core/v1"
)

// Idle is a worker that can be removed together with the other idle workers, because its Pods fit on the remaining
// ones.
type Idle struct {
	Name string `json:"name"`
	// Pods is the number of Pods that would move. DaemonSet Pods do not move.
	Pods int `json:"pods"`
	// Percent is the share of allocatable CPU or memory that those Pods request, whichever is higher.
	Percent int `json:"percent"`
}

const (
	// idlePercent is the usage below which a worker is idle.
	idlePercent = 20
	// minWorkers is the number of workers that always remain, so that one can fail.
	minWorkers = 2
)

// FindIdle returns the workers that can all be removed together, least used first. Each uses less than idlePercent of
// its capacity, and its Pods fit on the remaining workers. A tainted worker is reserved for a purpose, so it is neither
// idle nor a replacement for others.
func FindIdle(workers []Worker) []Idle {
	workers = slices.DeleteFunc(slices.Clone(workers), func(w Worker) bool { return len(w.Node.Spec.Taints) > 0 })
	slices.Reverse(workers) // among equally used workers, remove the newest
	slices.SortStableFunc(workers, func(a, b Worker) int { return cmp.Compare(a.percent(), b.percent()) })

	// Offer Pods to the fullest workers first, so that other idle workers receive none and can be removed too.
	var staying []bin
	for _, w := range slices.Backward(workers) {
		staying = append(staying, newBin(w.Node, w.Pods))
	}

	var idle []Idle
	received := map[string]bool{} // workers that must stay, because they take the Pods of an idle one
	for _, w := range workers {
		if !w.Removable || w.percent() >= idlePercent || received[w.Node.Name] || len(staying) <= minWorkers {
			continue
		}
		var others []bin
		for _, b := range staying {
			if b.node != w.Node {
				others = append(others, b.clone())
			}
		}

		destinations, fits := w.movePodsTo(others)
		if !fits {
			continue
		}
		for _, name := range destinations {
			received[name] = true
		}
		staying = others
		idle = append(idle, Idle{Name: w.Node.Name, Pods: len(destinations), Percent: w.percent()})
	}
	return idle
}

// percent returns the share of the worker's allocatable CPU or memory, whichever is higher, that its Pods request.
// DaemonSet Pods do not count.
func (w Worker) percent() int {
	allocatable := amountsOf(w.Node.Status.Allocatable)
	highest := int64(0)
	for _, name := range []corev1.ResourceName{corev1.ResourceCPU, corev1.ResourceMemory} {
		sum := int64(0)
		for _, p := range w.Pods {
			if !p.daemon {
				sum += p.requestsWithDefaults[name]
			}
		}
		highest = max(highest, 100*sum/max(1, allocatable[name]))
	}
	return int(highest)
}

// movePodsTo simulates placing the worker's Pods on other nodes, whose free capacity it reduces, and returns the new
// node of each Pod. ok is false if a Pod fits nowhere, or if a drain would lose a Pod or its data.
func (w Worker) movePodsTo(others []bin) (destinations []string, ok bool) {
	for _, p := range w.Pods {
		if p.daemon {
			continue // DaemonSet Pods disappear with their node
		}
		// The new node must be in the same topology domains, so that rules about other Pods still hold.
		i := slices.IndexFunc(others, func(b bin) bool {
			differs := func(key string) bool { return b.node.Labels[key] != w.Node.Labels[key] }
			return b.fits(p) && !slices.ContainsFunc(p.topologyKeys, differs)
		})
		lostInDrain := p.owner == "" || p.static || p.tiedToNode // not re-created elsewhere, or not with its data
		if i < 0 || lostInDrain {
			return nil, false
		}
		others[i].put(p)
		destinations = append(destinations, others[i].node.Name)
	}
	return destinations, true
}

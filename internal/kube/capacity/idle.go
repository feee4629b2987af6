package capacity

import (
	"cmp"
	"slices"

	corev1 "k8s.io/api/core/v1"
)

// Idle is a worker that can go, together with the other idle ones: its Pods fit on those that stay.
type Idle struct {
	Name string `json:"name"`
	// Pods is how many would move; those of DaemonSets do not.
	Pods int `json:"pods"`
	// Percent is how much of its allocatable CPU or memory they request, whichever is more.
	Percent int `json:"percent"`
}

const (
	// idlePercent is below what share a worker is idle.
	idlePercent = 20
	// fewest is how many workers stay in any case, so that one may fail.
	fewest = 2
)

// FindIdle finds those among some workers, the least used first.
func FindIdle(workers []Worker) []Idle {
	workers = slices.Clone(workers)
	slices.Reverse(workers) // of equal ones the newest goes
	slices.SortStableFunc(workers, func(a, b Worker) int { return cmp.Compare(a.percent(), b.percent()) })
	var staying []bin // the fullest first, which keeps idle ones empty
	for _, w := range slices.Backward(workers) {
		staying = append(staying, newBin(w.Node, w.Pods))
	}
	var idle []Idle
	received := map[string]bool{}
	for _, w := range workers {
		if !w.Removable || w.percent() >= idlePercent || received[w.Node.Name] || len(staying) <= fewest {
			continue
		}
		var others []bin
		for _, b := range staying {
			if b.node != w.Node {
				others = append(others, b.clone())
			}
		}
		to, fit := w.move(others)
		if !fit {
			continue
		}
		for _, name := range to {
			received[name] = true
		}
		staying, idle = others, append(idle, Idle{w.Node.Name, len(to), w.percent()})
	}
	return idle
}

func (w Worker) percent() int {
	has, most := amountsOf(w.Node.Status.Allocatable), int64(0)
	for _, name := range []corev1.ResourceName{corev1.ResourceCPU, corev1.ResourceMemory} {
		sum := int64(0)
		for _, p := range w.Pods {
			if !p.daemon {
				sum += p.load[name]
			}
		}
		most = max(most, 100*sum/max(1, has[name]))
	}
	return int(most)
}

// move puts its Pods on others, and names the node of each. Not all fit if a drain would lose one, or its data.
func (w Worker) move(others []bin) (to []string, fit bool) {
	for _, p := range w.Pods {
		if p.daemon {
			continue
		}
		i := slices.IndexFunc(others, func(b bin) bool {
			differs := func(key string) bool { return b.node.Labels[key] != w.Node.Labels[key] }
			return b.fits(p) && !slices.ContainsFunc(p.within, differs)
		})
		if i < 0 || p.owner == "" || p.static || p.pinned {
			return nil, false
		}
		others[i].put(p)
		to = append(to, others[i].node.Name)
	}
	return to, true
}

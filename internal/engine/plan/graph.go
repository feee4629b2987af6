package plan

import "slices"

// Graph finds the steps that are connected by conditions. It points into the slice that it was made from.
type Graph map[StepID]*Step

// NewGraph returns the graph of the steps. Their conditions may name other steps too.
func NewGraph(steps []Step) Graph {
	g := make(Graph, len(steps))
	for i := range steps {
		g[steps[i].StepID] = &steps[i]
	}
	return g
}

// WithPrerequisites returns the roots, and the steps that they require directly or through steps of the graph.
func (g Graph) WithPrerequisites(roots ...StepID) map[StepID]bool {
	return reach(roots, func(id StepID) (required []StepID) {
		if s := g[id]; s != nil {
			for _, c := range s.Requires {
				required = append(required, c.Of...)
			}
		}
		return required
	})
}

// Dependents returns the steps that name one of the roots in a condition, directly or indirectly.
func (g Graph) Dependents(roots ...StepID) map[StepID]bool {
	next := g.successors(func(Prerequisite) int { return 0 })
	var direct []StepID
	for _, id := range roots {
		direct = append(direct, next(id)...)
	}
	return reach(direct, next)
}

// WithBlocked returns the roots, and the steps that cannot start without them. The end of a drain needs the drain.
func (g Graph) WithBlocked(roots ...StepID) map[StepID]bool {
	next := g.successors(func(c Prerequisite) int { return len(c.Of) - c.Needed() })
	return reach(roots, func(id StepID) []StepID {
		if s := g[id]; s != nil && s.Drains() {
			return append(next(id), s.Until)
		}
		return next(id)
	})
}

// successors returns a function that finds the steps which cannot start if other steps are missing. The argument spare
// returns how many of a prerequisite's steps may be missing.
//
// Each call of the returned function marks one more step as missing, and returns the steps that it thereby blocks. The
// function counts across calls, so call it only once for each step.
func (g Graph) successors(spare func(Prerequisite) int) func(StepID) []StepID {
	type waiter struct {
		step  StepID
		spare int // how many more steps of the prerequisite may be missing
	}

	waiters := map[StepID][]*waiter{}
	for _, s := range g {
		for _, required := range s.Requires {
			w := &waiter{step: s.StepID, spare: spare(required)}
			for _, id := range required.Of {
				waiters[id] = append(waiters[id], w)
			}
		}
	}

	return func(id StepID) (steps []StepID) {
		for _, w := range waiters[id] {
			w.spare--
			if w.spare < 0 {
				steps = append(steps, w.step)
			}
		}
		return steps
	}
}

// reach returns the roots and all steps that next leads to. It calls next once for each.
func reach(roots []StepID, next func(StepID) []StepID) map[StepID]bool {
	found := map[StepID]bool{}
	for queue := slices.Clip(roots); len(queue) > 0; queue = queue[1:] {
		if id := queue[0]; !found[id] {
			queue = append(queue, next(id)...)
			found[id] = true
		}
	}
	return found
}

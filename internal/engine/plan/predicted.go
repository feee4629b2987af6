package plan

import (
	"slices"

	"github.com/kubewright/kubewright/internal/resource"
)

// predictRestarts adds to the steps of a host the restarts that follow when other steps rewrite a process's files.
func predictRestarts(steps []StepChange, all resource.Observation) {
	rewritten := map[resource.ID]bool{}
	for _, s := range steps {
		for _, r := range s.Changes {
			if slices.ContainsFunc(r.Changes, writesContent) {
				rewritten[r.Resource] = true
			}
		}
	}
	for i := range steps {
		s := &steps[i]
		for _, r := range s.Resources {
			reader, ok := r.(resource.Downstream)
			if !ok || all.Resources[r.ID().String()].State == resource.Absent || s.changes(r.ID()) {
				continue
			}
			process, writers := reader.Upstream()
			w := slices.IndexFunc(writers, func(id resource.ID) bool { return rewritten[id] })
			if w < 0 || s.starts(process) {
				continue
			}
			s.Changes = append(s.Changes, ResourceChange{Resource: r.ID(), Action: Update, Changes: []resource.Change{{
				What: resource.WhatRestart, Why: "it reads " + writers[w].String() + " only at startup",
				Disturbs: true}}})
			s.Escalations = s.escalations()
		}
	}
}

func writesContent(c resource.Change) bool {
	return c.What == resource.WhatPresent || c.What == resource.WhatContent
}

// changes reports whether the plan changes one of the step's resources.
func (s *StepChange) changes(id resource.ID) bool {
	return slices.ContainsFunc(s.Changes, func(c ResourceChange) bool { return c.Resource == id })
}

package plan

import (
	"slices"

	"github.com/kubewright/kubewright/internal/resource"
)

// predictRestarts adds to the steps of a host the restarts that follow when other steps rewrite a file, or restart a
// service, that a process has read at its start. It drops such a restart if the process restarts anyway.
func predictRestarts(steps []StepChange, observation resource.Observation) {
	reasons := restartReasons(steps)
	for i := range steps {
		s := &steps[i]
		for _, r := range s.Resources {
			reader, ok := r.(resource.Downstream)
			// Only a process that already exists can have read an old version.
			if !ok || observation.Resources[r.ID().String()].State == resource.Absent {
				continue
			}

			process, sources := reader.Upstream()
			if s.starts(process) {
				s.Changes = slices.DeleteFunc(s.Changes, func(c ResourceChange) bool { return c.Resource == r.ID() })
				continue
			}

			changedSource := slices.IndexFunc(sources, func(id resource.ID) bool { return reasons[id] != "" })
			if changedSource < 0 || s.changes(r.ID()) { // no source changes, or the restart is already planned
				continue
			}
			restart := resource.Change{What: resource.WhatRestart, Why: reasons[sources[changedSource]], Disturbs: true}
			s.Changes = append(s.Changes,
				ResourceChange{Resource: r.ID(), Action: Update, Changes: []resource.Change{restart}})
			s.Escalations = s.escalations() // they depend on the changes
		}
	}
}

// restartReasons returns, for each resource that the steps rewrite or restart, why its readers must restart.
func restartReasons(steps []StepChange) map[resource.ID]string {
	reasons := map[resource.ID]string{}
	for _, s := range steps {
		for _, r := range s.Changes {
			switch {
			case slices.ContainsFunc(r.Changes, writesContent):
				reasons[r.Resource] = "it reads " + r.Resource.String() + " only at startup"
			case slices.ContainsFunc(r.Changes, startsProcess):
				reasons[r.Resource] = "it reads the settings of " + r.Resource.Name + " only at startup"
			}
		}
	}
	return reasons
}

func writesContent(c resource.Change) bool {
	return c.What == resource.WhatPresent || c.What == resource.WhatContent
}

func startsProcess(c resource.Change) bool {
	return c.What == resource.WhatRestart || c.Action == resource.Start
}

// changes reports whether the plan changes one of the step's resources.
func (s *StepChange) changes(id resource.ID) bool {
	return slices.ContainsFunc(s.Changes, func(c ResourceChange) bool { return c.Resource == id })
}

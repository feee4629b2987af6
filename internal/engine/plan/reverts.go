package plan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource"
)

// revertWarnings returns warnings for the changes that overwrite manual edits: one for each edit of a file, and one for
// each API object with fields that another field manager, such as kubectl, has set.
func (s *StepChange) revertWarnings() (warnings []Finding) {
	for _, r := range s.Changes {
		var fields, managers, remedies []string
		for _, c := range r.Changes {
			if c.Edited {
				warnings = append(warnings, Finding{Reason: condition.ManualChange, Subject: r.Resource.Name,
					Message: "apply reverts a manual change to " + r.Resource.Name,
					Remedy:  "To keep it, " + s.howToKeep(r.Resource, c.What)})
			}
			if len(c.Reverts) > 0 {
				fields = append(fields, c.What)
				managers = lists.AppendNew(managers, c.Reverts...)
				remedies = lists.AppendNew(remedies, s.howToKeep(r.Resource, c.What))
			}
		}

		if len(fields) > 0 {
			warnings = append(warnings, Finding{Reason: condition.ManualChange, Subject: r.Resource.Name,
				Message: fmt.Sprintf("apply reverts a manual change to %s: %s, set by %s", r.Resource.Name,
					words.Join(fields, 3), words.Join(managers, 3)),
				Remedy: "To keep it, " + strings.Join(remedies, "; ")})
		}
	}
	return warnings
}

// reverts reports whether a warning about a manual change concerns the step.
func (s *StepChange) reverts(warning Finding) bool {
	return s.Host == warning.Host &&
		slices.ContainsFunc(s.Changes, func(r ResourceChange) bool { return r.Resource.Name == warning.Subject })
}

func (s *StepChange) howToKeep(id resource.ID, field string) string {
	for _, r := range s.Resources {
		if c, ok := r.(resource.Configurable); ok && r.ID() == id {
			return c.HowToKeep(field)
		}
	}
	return "make the same change in the manifest, or in the chart's values"
}

package operation

import (
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// withheldFileChecks returns steps that change nothing, and are blocked if a host lacks a file that cannot be written
// because its secret is not available.
func withheldFileChecks(steps []plan.Step) (checks []plan.Step) {
	for _, s := range steps {
		check := plan.Step{StepID: plan.StepID{Host: s.Host, Name: "secrets of " + s.Name}}
		for _, r := range s.Resources {
			if f, ok := r.(files.File); ok && f.Withheld {
				check.Resources = append(check.Resources, f)
			}
		}
		if len(check.Resources) > 0 {
			checks = append(checks, check)
		}
	}
	return checks
}

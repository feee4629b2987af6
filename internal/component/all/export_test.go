package all

import (
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// The tests are in an external package, because their fixtures import this one.

// Build returns the steps of the listed components, before they are wired.
func Build(w Input, b *bundle.Bundle, list component.List) ([]plan.Step, []plan.Finding) {
	return w.build(b, func(Input) component.List { return list })
}

// HostSteps returns the steps of the components that prepare hosts.
func HostSteps(c component.Context) []plan.Step {
	steps, _ := componentSteps(c, true, omissions{})
	return steps
}

package component

import "github.com/kubewright/kubewright/internal/plan"

// Component is a part of a cluster, with all that others have to know of it. What it has no use for is nil.
type Component struct {
	// Steps are its steps, and what blocks them. Every component has them.
	Steps func(Context) ([]plan.Step, []plan.Finding)
	// PreparesHosts says that its steps need neither the keys of the cluster nor a reachable control plane.
	PreparesHosts bool
}

// List is the components of a cluster.
type List []Component

package component

import (
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// Recreate returns the remedy for a bundle that lacks a standard part, as bundles of early releases do.
func Recreate(b *bundle.Set) string { return "Create the bundle again with " + b.Request().String() }

// Lacks returns the blocking finding for a bundle that lacks an optional component. Its command adds all components
// that the cluster needs, so that the user runs only one.
func Lacks(c *cluster.Cluster, b *bundle.Set, what string) plan.Finding {
	return plan.Finding{Severity: plan.Error,
		Message: "the bundle for Kubernetes " + b.Kubernetes + " does not contain " + what,
		Remedy:  "Add it with " + b.Request(c.OptionalComponents()...).String()}
}

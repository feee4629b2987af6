package runtime

import (
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/plan"
)

// Lacking says which runtimes of a cluster a bundle was built without.
func Lacking(c *cluster.Cluster, b *bundle.Bundle) []plan.Finding {
	var list []plan.Finding
	for _, name := range []string{v1alpha1.CRIO, v1alpha1.Docker} {
		uses := func(h v1alpha1.Host) bool { return c.HasKubelet(h) && c.RuntimeOf(h).Name == name }
		if !slices.Contains(b.Optional, name) && slices.ContainsFunc(c.Hosts, uses) {
			list = append(list, plan.Finding{Blocks: true,
				Message: "the bundle of Kubernetes " + b.Kubernetes + " has no " + name,
				Remedy:  "Add it: \"kubewright bundle build --kubernetes " + b.Kubernetes + " --with " + name + "\""})
		}
	}
	return list
}

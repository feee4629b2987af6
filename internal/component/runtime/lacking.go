package runtime

import (
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// Lacking returns a blocking finding for each runtime that the cluster uses and the bundle does not contain.
func Lacking(c *cluster.Cluster, b *bundle.Bundle) []plan.Finding {
	var list []plan.Finding
	for _, name := range []string{v1alpha1.CRIO, v1alpha1.Docker} {
		uses := func(h v1alpha1.Host) bool { return c.HasKubelet(h) && c.RuntimeOf(h).Name == name }
		if !slices.Contains(b.Optional, name) && slices.ContainsFunc(c.Hosts, uses) {
			list = append(list, plan.Finding{Blocks: true,
				Message: "the bundle for Kubernetes " + b.Kubernetes + " does not contain " + name,
				Remedy: "Add it with \"kubewright bundle build --kubernetes " + b.Kubernetes + " --with " + name +
					"\""})
		}
	}
	return list
}

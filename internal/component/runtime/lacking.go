package runtime

import (
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// Lacking returns a blocking finding for each runtime that the cluster uses and the bundle does not contain.
func Lacking(c *cluster.Cluster, b *bundle.Set) []plan.Finding {
	var list []plan.Finding
	for _, name := range []string{v1alpha1.CRIO, v1alpha1.Docker} {
		if !b.Includes(name) && slices.Contains(c.OptionalComponents(), name) {
			list = append(list, component.Lacks(c, b, name))
		}
	}
	return list
}

package cluster

import (
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

// OptionalComponents returns the sorted names of the optional components that the cluster needs in its bundle. It uses
// only the cluster file, and none of the files that Load reads.
func (c *Cluster) OptionalComponents() []string {
	var names []string
	if c.Network.UsesCalico() && c.Network.Calico.Manifest == "" { // a manifest names its own images
		names = append(names, "calico")
	}
	for _, runtime := range []string{v1alpha1.CRIO, v1alpha1.Docker} {
		uses := func(h v1alpha1.Host) bool { return c.HasKubelet(h) && c.RuntimeOf(h).Name == runtime }
		if slices.ContainsFunc(c.Hosts, uses) {
			names = append(names, runtime)
		}
	}
	if c.HasRegistry() {
		names = append(names, "registry")
	}
	return names
}

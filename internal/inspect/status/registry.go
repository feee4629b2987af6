package status

import "github.com/kubewright/kubewright/internal/component/registry"

// addRegistryFindings reports access to the cluster's own registry that awaits the user's decision.
func (c *checker) addRegistryFindings() {
	for _, f := range registry.Undecided(c.cluster, c.hosts) {
		c.fail(f.Reason, "", f.Message, f.Remedy)
	}
}

package status

import "github.com/kubewright/kubewright/internal/component/assess"

// addInheritedProxyFindings reports the proxies from systemd's environment that await the user's decision.
func (c *checker) addInheritedProxyFindings() {
	for _, f := range assess.InheritedProxies(c.cluster, c.hosts) {
		c.failWith(f.Host, f.Condition(), f.Remedy)
	}
}

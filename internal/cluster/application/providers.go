package application

import (
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

// Providers returns the names of the manifests and charts that provide the network plugin or the cloud controller, and
// of their direct and indirect prerequisites (the field after). These entries are applied before the cluster can run
// ordinary Pods.
func Providers(spec *v1alpha1.Cluster) map[string]bool {
	prerequisites := map[string][]string{}
	var queue []string
	for _, m := range spec.Manifests {
		prerequisites[m.Name] = m.After
		if m.Provides != "" {
			queue = append(queue, m.Name)
		}
	}

	for _, c := range spec.Charts {
		prerequisites[c.Name] = c.After
		if c.Provides != "" {
			queue = append(queue, c.Name)
		}
	}

	providers := map[string]bool{}
	for len(queue) > 0 {
		name := queue[0]
		queue = queue[1:]
		if !providers[name] {
			providers[name] = true
			queue = append(queue, prerequisites[name]...)
		}
	}
	return providers
}

// ProviderWait returns the longest timeout of the entries that have provides.
func (s Set) ProviderWait() (wait time.Duration) {
	for _, m := range s.Manifests {
		if m.Provides != "" {
			wait = max(wait, m.Wait)
		}
	}
	for _, c := range s.Charts {
		if c.Provides != "" {
			wait = max(wait, c.Wait)
		}
	}
	return wait
}

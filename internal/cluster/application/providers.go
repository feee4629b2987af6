package application

import (
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

// Providers returns the names of the entries that have provides, and of those that they come after, directly or
// indirectly. These entries are applied before the cluster can run ordinary Pods.
func Providers(spec *v1alpha1.Cluster) map[string]bool {
	after := map[string][]string{}
	var queue []string
	for _, m := range spec.Manifests {
		after[m.Name] = m.After
		if m.Provides != "" {
			queue = append(queue, m.Name)
		}
	}

	for _, c := range spec.Charts {
		after[c.Name] = c.After
		if c.Provides != "" {
			queue = append(queue, c.Name)
		}
	}

	found := map[string]bool{}
	for ; len(queue) > 0; queue = queue[1:] {
		if name := queue[0]; !found[name] {
			found[name] = true
			queue = append(queue, after[name]...)
		}
	}
	return found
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

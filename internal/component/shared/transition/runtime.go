package transition

import (
	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/component"
)

// ChangesRuntime reports whether a host currently uses a container runtime other than the desired one.
func ChangesRuntime(c component.Context, h v1alpha1.Host) bool {
	current := c.Hosts[h.Name].Kubernetes.Runtime
	return current != "" && current != c.Runtime(h).Name && c.Cluster.HasKubelet(h)
}

// ChangesRuntimeLast reports whether a host changes its runtime last, after all other changes and a drain. An unhealthy
// host changes it first instead, because the runtime may be the cause and the change may be a rollback.
func ChangesRuntimeLast(c component.Context, h v1alpha1.Host) bool {
	return ChangesRuntime(c, h) && steady(c, h)
}

// RuntimeUnproven reports whether a node has switched to a new container runtime but still has the old runtime
// installed, because an apply stopped halfway.
func RuntimeUnproven(c component.Context, h v1alpha1.Host) bool {
	f := c.Hosts[h.Name]
	return f.Kubernetes.Runtime == c.Runtime(h).Name && f.Kubernetes.Joined && c.Cluster.IsNode(h) &&
		c.Restore == nil && !OlderKubelet(c, h) && f.HasFormerRuntime()
}

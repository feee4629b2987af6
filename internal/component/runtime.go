package component

import (
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/facts"
)

// Runtime is the container runtime that a host is to have.
func (c Context) Runtime(h v1alpha1.Host) facts.ContainerRuntime {
	return facts.RuntimeNamed(c.Cluster.RuntimeOf(h).Name)
}

// ChangesRuntime says whether it has another.
func (c Context) ChangesRuntime(h v1alpha1.Host) bool {
	is := c.Hosts[h.Name].Kubernetes.Runtime
	return is != "" && is != c.Runtime(h).Name && c.Cluster.HasKubelet(h)
}

// ChangesRuntimeLast says whether it does so when all else is settled, and its node drained. A host that is unhealthy
// changes first instead: its runtime may be why, and this the way back.
func (c Context) ChangesRuntimeLast(h v1alpha1.Host) bool { return c.ChangesRuntime(h) && c.steady(h) }

// steady says whether a host is healthy as it is, so that a change of its kubelet or runtime can wait for all else.
func (c Context) steady(h v1alpha1.Host) bool {
	f := c.Hosts[h.Name]
	k := f.Kubernetes
	return c.Restore == nil && k.Kubelet && !k.RuntimeDown && (k.API || !Serves(f)) &&
		k.Etcd.Unhealthy == "" && k.Events.Unhealthy == ""
}

// RuntimeUnproven says whether a node has changed its runtime, and still has the old one: an apply ended in between.
func (c Context) RuntimeUnproven(h v1alpha1.Host) bool {
	f, name := c.Hosts[h.Name], c.Runtime(h).Name
	former := func(r facts.ContainerRuntime) bool {
		if r.Name == v1alpha1.Containerd && f.Docker.External { // that Docker runs on it
			return false
		}
		return r.Name != name && (slices.Contains(f.Carries, r.Unit) || r.Name == v1alpha1.Docker && f.Docker.Bundled)
	}
	return f.Kubernetes.Runtime == name && f.Kubernetes.Joined && c.Cluster.IsNode(h) &&
		c.Restore == nil && !c.olderKubelet(h) && slices.ContainsFunc(facts.ContainerRuntimes(), former)
}

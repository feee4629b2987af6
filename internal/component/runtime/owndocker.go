package runtime

import (
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/plan"
	"github.com/kubewright/kubewright/internal/resource"
)

// A host's own Docker runs on a containerd that has the unit, the socket and the configuration file of the bundle's. So
// when Pods leave that Docker, the bundle's containerd takes that place with the same data, and serves both.

// keepsContainerd says whether Pods are back in such a Docker. The bundle's containerd stays then: an older one could
// not take over the containers that it started.
func keepsContainerd(in component.Context, h v1alpha1.Host) bool {
	r := in.Cluster.RuntimeOf(h)
	return r.Name == v1alpha1.Docker && r.Docker.External && in.Hosts[h.Name].Docker.ContainerdBundled
}

// onContainerd is the engine of that Docker with what it runs on.
func onContainerd(docker engine, in component.Context, h v1alpha1.Host) engine {
	h.Runtime = v1alpha1.HostRuntime{Name: v1alpha1.Containerd, Root: in.Hosts[h.Name].Docker.ContainerdRoot}
	below, e := containerdEngine(in.Cluster.RuntimeOf(h)), docker
	e.programs = append(below.programs, criDockerd)
	e.resources = func(in component.Context, h v1alpha1.Host, pause string) []resource.Resource {
		own, bare := docker.resources(in, h, pause), *in.Cluster
		bare.Files, in.Cluster = nil, &bare // drop-ins for containerd are among the user's other files now
		return slices.Concat(below.resources(in, h, pause), own)
	}
	return e
}

// ownDockerInTheWay is why the host's own Docker rules out the runtime that it is to have, or its root; may be nil.
func ownDockerInTheWay(in component.Context, h v1alpha1.Host) *plan.Finding {
	to, d := in.Cluster.RuntimeOf(h), in.Hosts[h.Name].Docker
	switch {
	case !d.External || to.Name == v1alpha1.Docker:
	case to.Name != v1alpha1.Containerd:
		return &plan.Finding{Host: h.Name, Blocks: true,
			Message: "it has a Docker of its own, beside which only containerd can run Pods",
			Remedy:  "Change to containerd first, and uninstall Docker before you change to " + to.Name}
	case to.Root != d.ContainerdRoot:
		return &plan.Finding{Host: h.Name, Blocks: true,
			Message: "runtime.root is " + to.Root + ", but its own Docker would lose what its containerd has in " +
				d.ContainerdRoot,
			Remedy: "Set runtime.root of this host to " + d.ContainerdRoot +
				". It can move when Docker is uninstalled, and apply has run once since"}
	}
	return nil
}

package runtime

import (
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
)

// An external Docker runs on a containerd with the same unit, socket and configuration file as the bundle's. When Pods
// move from that Docker to containerd, the bundle's containerd replaces the existing one, keeps its data, and serves
// both the kubelet and Docker.

// keepsContainerd reports whether Pods have moved back to an external Docker that runs on the bundle's containerd. That
// containerd must stay, because an older one could not take over the containers that it started.
func keepsContainerd(in component.Context, h v1alpha1.Host) bool {
	r := in.Cluster.RuntimeOf(h)
	return r.Name == v1alpha1.Docker && r.Docker.External && in.Hosts[h.Name].Docker.ContainerdBundled
}

// onContainerd extends the engine of such a Docker with the bundle's containerd.
func onContainerd(docker engine, in component.Context, h v1alpha1.Host) engine {
	h.Runtime = v1alpha1.HostRuntime{Name: v1alpha1.Containerd, Root: in.Hosts[h.Name].Docker.ContainerdRoot}
	below := containerdEngine(in.Cluster.RuntimeOf(h))
	e := docker
	e.programs = append(below.programs, criDockerd)
	e.resources = func(in component.Context, h v1alpha1.Host, pause string) []resource.Resource {
		own := docker.resources(in, h, pause)
		bare := *in.Cluster
		bare.Files, in.Cluster = nil, &bare // containerd drop-ins are now installed as ordinary user files
		return slices.Concat(below.resources(in, h, pause), own)
	}
	return e
}

// externalDockerConflict returns a blocking finding if a host's own Docker conflicts with the configured runtime or its
// root directory, and nil otherwise.
func externalDockerConflict(in component.Context, h v1alpha1.Host) *plan.Finding {
	wanted := in.Cluster.RuntimeOf(h)
	hostDocker := in.Hosts[h.Name].Docker
	switch {
	case !hostDocker.External || wanted.Name == v1alpha1.Docker: // no conflict
	case wanted.Name != v1alpha1.Containerd:
		return &plan.Finding{Host: h.Name, Severity: plan.Error,
			Message: "the host has its own Docker, and the only other runtime that can run alongside it is containerd",
			Remedy:  "Switch to containerd first, and uninstall Docker before you switch to " + wanted.Name}
	case wanted.Root != hostDocker.ContainerdRoot:
		return &plan.Finding{Host: h.Name, Severity: plan.Error,
			Message: "runtime.root is " + wanted.Root +
				", but the host's own Docker would lose its containerd data in " +
				hostDocker.ContainerdRoot,
			Remedy: "Set runtime.root of this host to " + hostDocker.ContainerdRoot +
				". To move it, uninstall Docker and run apply once before you change the setting"}
	}
	return nil
}

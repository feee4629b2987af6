package runtime

import (
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/shared/transition"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container/containerd"
)

// imagesStep returns the step that loads a host's images into a runtime.
func imagesStep(in component.Context, h v1alpha1.Host, e engine, after ...plan.Prerequisite) plan.Step {
	s := plan.Step{
		StepID:    plan.StepID{Host: h.Name, Name: Images},
		Resources: []resource.Resource{e.images(in, h, imagesOf(in, h))},
		Order:     plan.Order{Requires: after, Provides: []plan.Goal{component.Images(h.Name)}},
	}
	// Install the binaries first: they share blobs with image layers, which are then transferred only once. On a node
	// that is drained, this order would be a cycle, because the binaries wait for the drain, which needs the images.
	if !transition.Drains(in, h) {
		s.Needs = []plan.Goal{component.Binaries(h.Name)}
	}

	// Workloads wait for the images on joined nodes. In a new cluster with standalone control planes they wait for all
	// nodes, because the first rollouts would otherwise time out while slow workers are prepared.
	inNewStandaloneCluster := !in.Running && in.Cluster.ControlPlane.Standalone && in.Cluster.IsNode(h)
	if in.Hosts[h.Name].Kubernetes.Joined || inNewStandaloneCluster {
		s.Provides = append(s.Provides, component.NodeImages)
	}
	return s
}

// imagesOf returns the images that a host needs from the bundle. During an upgrade, control plane nodes also get the
// newer control plane images, and keep the current ones for a rollback.
func imagesOf(in component.Context, h v1alpha1.Host) []containerd.Image {
	names := in.All.Images(in, h)
	list := imagesFrom(in.BundleOf(h), names)
	if in.NextBundle != nil {
		ahead := slices.DeleteFunc(component.ControlPlanePods(),
			func(n string) bool { return !slices.Contains(names, n) })
		list = append(list, imagesFrom(in.BundleFrom(in.NextBundle, h), ahead)...)
	}
	return list
}

// imagesFrom returns the bundle's images with the given short names, except test images.
func imagesFrom(b *bundle.Bundle, names []string) []containerd.Image {
	var list []containerd.Image
	for _, p := range b.Parts {
		if p.Kind == bundle.Image && !p.Test && slices.Contains(names, p.ShortName()) {
			list = append(list, containerd.Image{Name: p.Name, Manifest: p.Digest})
		}
	}
	return list
}

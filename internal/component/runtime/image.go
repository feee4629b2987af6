package runtime

import (
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container/containerd"
)

// imagesStep loads the images of a host into a runtime.
func imagesStep(in component.Context, h v1alpha1.Host, e engine, after ...plan.Condition) plan.Step {
	s := plan.Step{
		StepID:    plan.StepID{Host: h.Name, Name: Images},
		Resources: []resource.Resource{e.images(in, h, imagesOf(in, h))},
		Requires:  after,
		Provides:  []plan.Goal{component.Images(h.Name)},
	}
	if !in.Drains(h) { // or the binaries wait until it is drained
		// of the same blobs as layers of images, which travel once then
		s.Needs = []plan.Goal{component.Binaries(h.Name)}
	}
	// With standalone control planes, the first rollouts would time out while slow workers are prepared.
	if in.Hosts[h.Name].Kubernetes.Joined || !in.Running && in.Cluster.ControlPlane.Standalone && in.Cluster.IsNode(h) {
		s.Provides = append(s.Provides, component.NodeImages)
	}
	return s
}

// imagesOf are the images that a host needs: those of the bundle, and of control planes that go ahead in an upgrade.
// They keep the others to go back by.
func imagesOf(in component.Context, h v1alpha1.Host) []containerd.Image {
	names := in.Images(h)
	list := imagesFrom(in.Bundle, names)
	if in.Ahead != nil {
		ahead := slices.DeleteFunc(component.ControlPlanePods(),
			func(n string) bool { return !slices.Contains(names, n) })
		list = append(list, imagesFrom(in.Ahead, ahead)...)
	}
	return list
}

// imagesFrom are the images of a bundle with some names, except those for tests.
func imagesFrom(b *bundle.Bundle, names []string) []containerd.Image {
	var list []containerd.Image
	for _, p := range b.Parts {
		if p.Kind == bundle.Image && !p.Test && slices.Contains(names, p.ShortName()) {
			list = append(list, containerd.Image{Name: p.Name, Manifest: p.Digest})
		}
	}
	return list
}

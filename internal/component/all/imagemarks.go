package all

import (
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// markImages annotates the Pod templates of Kubewright's workloads with the content of their images from the bundle. A
// patched image often keeps its name, as kube-proxy's does, and running Pods would otherwise keep the old one.
func markImages(b *bundle.Set, steps []plan.Step) {
	markOfImage := b.ImageMarks()
	if len(markOfImage) == 0 {
		return
	}

	for _, s := range steps {
		for i, r := range s.Resources {
			object, isObject := r.(kubeapi.Object)
			if !isObject {
				continue
			}
			marks := resource.ImageMarks{}
			for container, image := range object.LocalImages() {
				if mark := markOfImage[image]; mark != "" {
					marks[container] = mark
				}
			}
			if len(marks) > 0 {
				s.Resources[i], _ = object.WithPodAnnotation(resource.ImagesAnnotation, marks.String())
			}
		}
	}
}

package runtime

import (
	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/resource/container/collected"
	"github.com/kubewright/kubewright/internal/resource/container/containerd"
)

// ArchivedImages returns the resource that loads the images of a user's archive into the runtime that a host's kubelet
// uses now, which may not be the one in the cluster file. It needs no bundle.
func ArchivedImages(in component.Context, h v1alpha1.Host, images []containerd.Image) collected.Archived {
	loader := collected.LoaderOf(engineOf(formerRuntime(in, h)).images(in, h, images))
	if loader.Containerd != nil {
		loader.Containerd.Unmanaged = true
	}
	return collected.Archived{Loader: loader}
}

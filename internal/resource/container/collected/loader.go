package collected

import (
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container/containerd"
	"github.com/kubewright/kubewright/internal/resource/container/crio"
	"github.com/kubewright/kubewright/internal/resource/container/docker"
)

// Loader holds the resource that loads images into a host's runtime. At most one field is set.
type Loader struct {
	Containerd *containerd.Images `json:"containerd,omitempty"`
	CRIO       *crio.Images       `json:"crio,omitempty"`
	Docker     *docker.Images     `json:"docker,omitempty"`
}

// LoaderOf returns the Loader that holds a resource. It is empty unless the resource is that of a runtime's images.
func LoaderOf(r resource.Resource) (l Loader) {
	switch images := r.(type) {
	case containerd.Images:
		l.Containerd = &images
	case crio.Images:
		l.CRIO = &images
	case docker.Images:
		l.Docker = &images
	}
	return l
}

// inRuntime returns the runtime's resource, or nil.
func (l Loader) inRuntime() resource.Resource {
	switch {
	case l.Containerd != nil:
		return *l.Containerd
	case l.CRIO != nil:
		return *l.CRIO
	case l.Docker != nil:
		return *l.Docker
	}
	return nil
}

// names returns the names of the images.
func (l Loader) names() (names []string) {
	var images []containerd.Image
	switch {
	case l.Containerd != nil:
		images = l.Containerd.Images
	case l.CRIO != nil:
		images = l.CRIO.Images
	case l.Docker != nil:
		images = l.Docker.Images
	}
	for _, image := range images {
		names = append(names, image.Name)
	}
	return names
}

package kubeapi

import (
	"encoding/json"
	"slices"
)

// PodImages returns the images in the Pod template of a workload, by container name. Other objects have none.
func (k Object) PodImages() map[string]string {
	type container struct{ Name, Image string }
	var workload struct {
		Spec struct {
			Template struct {
				Spec struct{ InitContainers, Containers []container }
			}
		}
	}
	if json.Unmarshal(k.Object, &workload) != nil {
		return nil
	}

	pod := workload.Spec.Template.Spec
	images := map[string]string{}
	for _, c := range slices.Concat(pod.InitContainers, pod.Containers) {
		images[c.Name] = c.Image
	}
	return images
}

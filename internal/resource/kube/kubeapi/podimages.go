package kubeapi

import (
	"encoding/json"
	"slices"
)

// LocalImages returns the images that a workload's Pods take from their node, by container name. It leaves out those
// that are always pulled. Other objects have none.
func (k Object) LocalImages() map[string]string {
	type container struct{ Name, Image, ImagePullPolicy string }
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
		if c.ImagePullPolicy != "Always" {
			images[c.Name] = c.Image
		}
	}
	return images
}

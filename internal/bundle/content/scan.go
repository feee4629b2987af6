package content

import (
	"encoding/json"
	"maps"
	"slices"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/application"
)

// imageUse is one occurrence of an image in a manifest or chart.
type imageUse struct {
	Image  string // as written
	Policy string // empty for the default
	// ControlPlanes is true if the Pod may run on a control plane node that is not a worker.
	ControlPlanes bool
}

// listedUses returns the uses for an entry's images field. Their Pods are unknown, and so may run on any node.
func listedUses(images []string) []imageUse {
	return lists.Map(images, func(image string) imageUse { return imageUse{Image: image, ControlPlanes: true} })
}

func manifestUses(m application.Manifest) []imageUse {
	uses := listedUses(m.Images)
	for _, o := range m.Objects {
		var object any
		if json.Unmarshal(o.JSON, &object) == nil { // loading has validated the JSON
			uses = append(uses, findUses(object)...)
		}
	}
	return uses
}

// findUses returns the images of all Pod specifications in a decoded object, at any depth. It recognizes them by their
// lists of containers, and so also finds those in custom resources.
func findUses(value any) (uses []imageUse) {
	switch value := value.(type) {
	case []any:
		for _, item := range value {
			uses = append(uses, findUses(item)...)
		}
	case map[string]any:
		if value["kind"] == "CustomResourceDefinition" { // a schema has only examples and defaults
			return nil
		}
		uses = podUses(value)
		for _, key := range slices.Sorted(maps.Keys(value)) {
			uses = append(uses, findUses(value[key])...)
		}
	}
	return uses
}

// podUses returns the images of the containers and image volumes in a decoded Pod specification. It returns none for
// other objects.
func podUses(spec map[string]any) (uses []imageUse) {
	add := func(from map[string]any, imageField, policyField string) {
		if image, _ := from[imageField].(string); image != "" {
			policy, _ := from[policyField].(string)
			uses = append(uses, imageUse{Image: image, Policy: policy, ControlPlanes: runsOnControlPlanes(spec)})
		}
	}

	for _, field := range []string{"initContainers", "containers", "ephemeralContainers"} {
		for _, container := range objects(spec[field]) {
			add(container, "image", "imagePullPolicy")
		}
	}

	for _, volume := range objects(spec["volumes"]) {
		source, _ := volume["image"].(map[string]any)
		add(source, "reference", "pullPolicy")
	}
	return uses
}

// runsOnControlPlanes reports whether a Pod bypasses the scheduler or tolerates the taint of control plane nodes.
func runsOnControlPlanes(spec map[string]any) bool {
	node, _ := spec["nodeName"].(string)
	return node != "" || slices.ContainsFunc(objects(spec["tolerations"]), func(t map[string]any) bool {
		key, _ := t["key"].(string)
		return key == "" || key == "node-role.kubernetes.io/control-plane"
	})
}

// objects returns the objects in a decoded list. It returns none for other values.
func objects(value any) (list []map[string]any) {
	items, _ := value.([]any)
	for _, item := range items {
		if object, is := item.(map[string]any); is {
			list = append(list, object)
		}
	}
	return list
}

package kubeapi

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/kubewright/kubewright/internal/resource"
)

// ObjectsOf parses a manifest with one object per YAML document. It replaces each ${name} with that value as JSON,
// which is also valid YAML. Null fields are dropped, so that they do not remove values set by other managers. All
// objects get the component's labels.
func ObjectsOf(api API, component, manifest string, values map[string]any) ([]Object, error) {
	text, err := fill(manifest, values)
	if err != nil {
		return nil, fmt.Errorf("filling in the manifest of %s: %w", component, err)
	}
	var objects []Object
	for document := range strings.SplitSeq(text, "\n---\n") {
		var object map[string]any
		if err := yaml.Unmarshal([]byte(document), &object); err != nil {
			return nil, fmt.Errorf("reading the manifest of %s: %w", component, err)
		}
		label(object, component)
		o, err := NewObject(api, withoutNulls(object))
		if err != nil {
			return nil, err
		}
		objects = append(objects, o)
	}
	return objects, nil
}

// fill replaces the placeholders in a manifest with their values.
func fill(manifest string, values map[string]any) (string, error) {
	var wrong error
	text := os.Expand(manifest, func(name string) string { // leaves $(NAME) for Kubernetes to expand
		value, known := values[name]
		if !known {
			wrong = fmt.Errorf("unknown placeholder %q", name)
		}
		b, err := json.Marshal(value)
		if err != nil {
			wrong = fmt.Errorf("encoding %s as JSON: %w", name, err)
		}
		return string(b)
	})
	return text, wrong
}

// label adds the managed-by and component labels to an object.
func label(object map[string]any, component string) {
	metadata, ok := object["metadata"].(map[string]any)
	if !ok {
		return // the API rejects an object without a name
	}
	labels, ok := metadata["labels"].(map[string]any)
	if !ok {
		labels = map[string]any{}
		metadata["labels"] = labels
	}
	labels[ManagedByLabel], labels[ComponentLabel] = ManagedBy, component
}

// withoutNulls removes null fields from a value, recursively and in place.
func withoutNulls(value any) any {
	switch v := value.(type) {
	case map[string]any:
		for name, field := range v {
			if field == nil {
				delete(v, name)
				continue
			}
			v[name] = withoutNulls(field)
		}
	case []any:
		for i := range v {
			v[i] = withoutNulls(v[i])
		}
	}
	return value
}

// OnlyObjects returns the resources that make a component consist of exactly these objects: the objects in order,
// followed by the resource that prunes all others. If the component can have objects whose kinds are not in
// kube.Kinds, pass these kinds as extra, even while it has no such objects.
func OnlyObjects(api API, component string, objects []Object, extra ...metav1.TypeMeta) []resource.Resource {
	var list []resource.Resource
	for _, o := range objects {
		list = append(list, o)
	}
	return append(list, NewObjects(api, component, objects, extra...))
}

// NewObjects returns the resource that prunes all objects of a component except the given ones.
func NewObjects(api API, component string, objects []Object, extra ...metav1.TypeMeta) Objects {
	k := Objects{API: api, Component: component, ExtraKinds: extra}
	for _, o := range objects {
		k.Keep = append(k.Keep, o.ID().Name)
	}
	return k
}

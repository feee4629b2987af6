package kubeapi

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"
)

// ComponentLabel names the cluster component to which an object belongs. ManagedByLabel marks the objects that
// Kubewright applied. A user's copy of an object has them too, so they are no proof of ownership.
const (
	ComponentLabel = "kubewright.dev/component"
	ManagedByLabel = "app.kubernetes.io/managed-by"
	ManagedBy      = "kubewright"
)

// HasLabelsOf reports whether an object has both labels of a component.
func HasLabelsOf(component string, o metav1.Object) bool {
	labels := o.GetLabels()
	return labels[ManagedByLabel] == ManagedBy && labels[ComponentLabel] == component
}

// ObjectsOf parses a manifest with one object per YAML document. It replaces each ${name} with that value as JSON,
// which is also valid YAML. Null fields are dropped, so that they do not remove values set by other managers, and
// so are null list items. All objects get the component's labels.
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
	var lastErr error
	text := os.Expand(manifest, func(name string) string { // leaves $(NAME) for Kubernetes to expand
		value, known := values[name]
		if !known {
			lastErr = fmt.Errorf("unknown placeholder %q", name)
		}
		b, err := json.Marshal(value)
		if err != nil {
			lastErr = fmt.Errorf("encoding %s as JSON: %w", name, err)
		}
		return string(b)
	})
	return text, lastErr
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
	labels[ManagedByLabel] = ManagedBy
	labels[ComponentLabel] = component
}

// withoutNulls removes null fields and list items from a value, recursively and in place.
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
		v = slices.DeleteFunc(v, func(item any) bool { return item == nil })
		for i := range v {
			v[i] = withoutNulls(v[i])
		}
		return v
	}
	return value
}

package patches

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/json"

	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// checkResult finds the mistakes in a patched object that need no API server, which a new cluster does not have yet.
func checkResult(kind string, original, result []byte) error {
	before := decode(original)
	after := decode(result)
	if err := checkReserved(before, after); err != nil {
		return err
	}

	if typed := newTyped(kind); typed != nil {
		strictErrors, err := json.UnmarshalStrict(result, typed)
		if err = errors.Join(append(strictErrors, err)...); err != nil {
			return err
		}
	}
	if valueAt(before, "spec.replicas") != nil && valueAt(after, "spec.replicas") == nil {
		return errors.New("removing spec.replicas would scale it to 1; for an autoscaler, use ignore: [/spec/replicas]")
	}

	for _, list := range []string{"initContainers", "containers"} {
		containers, _ := valueAt(after, "spec.template.spec."+list).([]any)
		for _, item := range containers {
			if c, _ := item.(map[string]any); c["image"] == nil {
				return fmt.Errorf("container %v has no image; to change an existing container, use its name", c["name"])
			}
		}
	}
	return nil
}

// checkIgnored returns an error unless the field at a JSON pointer can be left to another controller.
func checkIgnored(object []byte, pointer string) error {
	if pointer == "/spec/template/metadata/annotations" {
		return errors.New("key rotations restart the Pods with an annotation; name a single annotation")
	}
	without, err := applyOperation(object, map[string]any{"op": "remove", "path": pointer})
	if err != nil {
		return errors.New("the add-on does not set this field, so apply never changes it")
	}
	return checkReserved(decode(object), decode(without))
}

// checkReserved returns an error if two versions of an object differ in a reserved field.
func checkReserved(before, after map[string]any) error {
	a := reservedFields(before)
	b := reservedFields(after)
	for _, path := range slices.Concat(slices.Sorted(maps.Keys(a)), slices.Sorted(maps.Keys(b))) {
		if !reflect.DeepEqual(a[path], b[path]) {
			return fmt.Errorf("%s must not change: Kubewright needs it to identify and manage the object", path)
		}
	}
	return nil
}

// reservedFields returns, by path, the values that identify an object, its owner and its Pods, and those that
// Kubewright maintains.
func reservedFields(object map[string]any) map[string]any {
	reserved := map[string]any{}
	for path := range strings.FieldsSeq("apiVersion kind status spec.selector spec.clusterIP spec.clusterIPs") {
		reserved[path] = valueAt(object, path)
	}

	reserve := func(path string, matches func(key string) bool) {
		fields, _ := valueAt(object, path).(map[string]any)
		for key, value := range fields {
			if matches(key) {
				reserved[path+"."+key] = value
			}
		}
	}

	reserve("metadata", func(key string) bool { return key != "labels" && key != "annotations" })
	for _, path := range []string{"metadata.labels", "metadata.annotations", "spec.template.metadata.annotations"} {
		reserve(path, func(key string) bool {
			return key == kubeapi.ManagedByLabel || strings.Contains(key, "kubewright.dev/") ||
				strings.HasSuffix(key, "/is-default-class")
		})
	}

	selectorLabels, _ := valueAt(object, "spec.selector.matchLabels").(map[string]any)
	reserve("spec.template.metadata.labels", func(key string) bool { return selectorLabels[key] != nil })
	return reserved
}

// valueAt returns the value at a path such as "spec.replicas", or nil.
func valueAt(object map[string]any, path string) any {
	value, _, _ := unstructured.NestedFieldNoCopy(object, strings.Split(path, ".")...)
	return value
}

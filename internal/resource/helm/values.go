package helm

import (
	"maps"
	"reflect"
	"slices"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
)

// lookUp returns the value at a path, or nil if there is none.
func lookUp(v any, path ...string) any {
	for _, key := range path {
		m, _ := v.(map[string]any)
		v = m[key]
	}
	return v
}

// valueChanges names the values that differ, without their content. A list counts as one value, as it does for Helm.
func valueChanges(path string, old, updated map[string]any) []resource.Change {
	var changes []resource.Change
	for _, key := range slices.Sorted(maps.Keys(sets.KeySet(old).Union(sets.KeySet(updated)))) {
		oldValue, inOld := old[key]
		newValue, inNew := updated[key]
		if inOld == inNew && reflect.DeepEqual(oldValue, newValue) {
			continue
		}

		c := resource.Change{What: path + "." + kube.OneLine(key)}
		oldMap, wasMap := oldValue.(map[string]any)
		newMap, isMap := newValue.(map[string]any)
		onlyMaps := (wasMap || !inOld) && (isMap || !inNew) // a missing value counts as an empty map
		switch {
		case onlyMaps && len(oldMap)+len(newMap) > 0:
			changes = append(changes, valueChanges(c.What, oldMap, newMap)...)
			continue
		case !inOld:
			c.New = resource.Hidden
		case !inNew:
			c.Old = resource.Hidden
		default:
			c.Old = resource.Hidden
			c.New = hiddenChanged
		}

		changes = append(changes, c)
	}
	return changes
}

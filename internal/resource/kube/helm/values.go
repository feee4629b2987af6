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

// valueChanges names the values that differ between two maps of Helm values, without showing their content. path is the
// dotted name of the maps. It descends into nested maps; a list counts as one value, as it does for Helm.
func valueChanges(path string, old, updated map[string]any) []resource.Change {
	var changes []resource.Change
	for _, key := range slices.Sorted(maps.Keys(sets.KeySet(old).Union(sets.KeySet(updated)))) {
		oldValue, inOld := old[key]
		newValue, inNew := updated[key]
		if inOld == inNew && reflect.DeepEqual(oldValue, newValue) {
			continue
		}

		change := resource.Change{What: path + "." + kube.OneLine(key)}
		oldMap, wasMap := oldValue.(map[string]any)
		newMap, isMap := newValue.(map[string]any)
		onlyMaps := (wasMap || !inOld) && (isMap || !inNew) // a missing value counts as an empty map
		switch {
		case onlyMaps && len(oldMap)+len(newMap) > 0:
			changes = append(changes, valueChanges(change.What, oldMap, newMap)...)
			continue
		case !inOld:
			change.New = resource.Hidden
		case !inNew:
			change.Old = resource.Hidden
		default:
			change.Old = resource.Hidden
			change.New = hiddenChanged
		}

		changes = append(changes, change)
	}
	return changes
}

package kubeapi

import (
	"maps"
	"reflect"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/json"
)

// WasAppliedBy reports whether a field manager has applied any of an object's fields.
func WasAppliedBy(manager string, o metav1.Object) bool {
	return slices.ContainsFunc(o.GetManagedFields(), func(e metav1.ManagedFieldsEntry) bool {
		return e.Manager == manager && e.Operation == metav1.ManagedFieldsOperationApply
	})
}

// AppliedBy reports whether the live object shows that applying want as a field manager would change nothing. This
// avoids a dry run, which costs the API server and etcd much more than a read. When in doubt, it returns false.
//
// Server-side apply does three things to an object (sigs.k8s.io/structured-merge-diff): it sets each applied value; it
// removes the fields that the manager applied earlier but no longer applies, as recorded in metadata.managedFields; and
// it orders lists as they are applied. So nothing changes if
//   - each desired value is present and equal;
//   - the manager owns no field that is not desired;
//   - lists have the same number of items in the same order.
//
// Fields set by other managers or by defaulting are tolerated where the manager is known to own only some of a map's
// fields or a list's items. Everything else is compared as a whole, because it may be an atomic field such as a
// nodeSelector.
//
// Admission webhooks and policies do not affect the result. If one changed a desired value, that value is not equal.
// Their other effects on a write are irrelevant while no write is needed, although a dry run would show them as desired
// changes.
func AppliedBy(manager string, live, want *unstructured.Unstructured) bool {
	owned := appliedFields(manager, live, want.GetAPIVersion())
	if owned == nil {
		return false
	}

	// These fields identify the object and have no owner.
	applied := maps.Clone(want.Object)
	delete(applied, "apiVersion")
	delete(applied, "kind")
	if metadata, ok := applied["metadata"].(map[string]any); ok {
		metadata = maps.Clone(metadata)
		delete(metadata, "name")
		delete(metadata, "namespace")
		applied["metadata"] = metadata
		if len(metadata) == 0 {
			delete(applied, "metadata")
		}
	}
	return fieldApplied(owned, live.Object, applied)
}

// appliedFields returns the fields that a manager owns through server-side apply (FieldsV1 in
// https://kubernetes.io/docs/reference/kubernetes-api/common-definitions/object-meta/), or nil if they are not known
// for this API version.
func appliedFields(manager string, live *unstructured.Unstructured, apiVersion string) map[string]any {
	entries, _, _ := unstructured.NestedFieldNoCopy(live.Object, "metadata", "managedFields")
	list, _ := entries.([]any)
	var fields map[string]any
	for _, item := range list {
		e, _ := item.(map[string]any)
		if e["manager"] != manager || e["operation"] != "Apply" || e["subresource"] != nil {
			continue
		}
		// A second entry, or one in another version or format, leaves the ownership unclear.
		if fields != nil || e["apiVersion"] != apiVersion || e["fieldsType"] != "FieldsV1" {
			return nil
		}
		fields, _ = e["fieldsV1"].(map[string]any)
		if fields == nil {
			return nil
		}
	}
	return fields
}

// fieldApplied is AppliedBy for one field. The keys of owned are "f:NAME" for a map field, "k:KEYS" (the
// identifying fields of an item) or "v:VALUE" for a list item, and "." for the field itself. A field that is owned as a
// whole, or not at all, has no owned children.
func fieldApplied(owned map[string]any, live, want any) bool {
	if _, itself := owned["."]; len(owned) == 0 || (itself && len(owned) == 1) {
		return reflect.DeepEqual(live, want)
	}
	switch want := want.(type) {
	case map[string]any:
		live, ok := live.(map[string]any)
		return ok && mapApplied(owned, live, want)
	case []any:
		live, ok := live.([]any)
		return ok && listApplied(owned, live, want)
	}
	return false
}

// mapApplied is fieldApplied for a map. It reports whether every owned field is still wanted, and every wanted field
// already has its value in live. See fieldApplied for the keys of owned.
func mapApplied(owned, live, want map[string]any) bool {
	for key := range owned {
		if key == "." {
			continue // the map itself
		}
		name, isField := strings.CutPrefix(key, "f:")
		if _, wanted := want[name]; !isField || !wanted {
			return false // an apply may remove this field
		}
	}

	for name, value := range want {
		liveValue, exists := live[name]
		field, isOwned := owned["f:"+name]
		ownedChildren, isMap := field.(map[string]any)
		malformedOwnership := isOwned && !isMap
		if !exists || malformedOwnership || !fieldApplied(ownedChildren, liveValue, value) {
			return false
		}
	}
	return true
}

// listApplied is fieldApplied for a list. It reports whether live has the wanted items in the same order, and each
// owned key matches exactly one of them. See fieldApplied for the keys of owned.
func listApplied(owned map[string]any, live, want []any) bool {
	if len(live) != len(want) {
		return false
	}

	ownedByItem := make([]map[string]any, len(live))
	for key, v := range owned {
		if key == "." {
			continue // the list itself
		}
		fields, ok := v.(map[string]any)
		index := itemAt(live, key)
		if !ok || index < 0 {
			return false
		}
		ownedByItem[index] = fields
	}

	for i := range live {
		if !fieldApplied(ownedByItem[i], live[i], want[i]) {
			return false
		}
	}
	return true
}

// itemAt returns the index of the list item that a key from managedFields identifies, or -1 unless exactly one item
// matches. The key is either "k:" and a JSON object with the item's key fields, such as k:{"name":"dns"}, or "v:" and
// the item's whole value as JSON. A key field that the applied object omitted can still be compared, because the live
// item has its default value.
func itemAt(list []any, key string) int {
	kind, text, _ := strings.Cut(key, ":")
	var pattern any
	if err := json.Unmarshal([]byte(text), &pattern); err != nil {
		return -1
	}

	keyFields, _ := pattern.(map[string]any)
	matches := func(item any) bool {
		switch kind {
		case "k":
			m, ok := item.(map[string]any)
			for name, value := range keyFields {
				ok = ok && reflect.DeepEqual(m[name], value)
			}
			return ok && len(keyFields) > 0
		case "v":
			return reflect.DeepEqual(item, pattern)
		}
		return false
	}

	index := slices.IndexFunc(list, matches)
	if index >= 0 && slices.ContainsFunc(list[index+1:], matches) {
		return -1
	}
	return index
}

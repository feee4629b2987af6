package kubeapi

import (
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/client/kube"
)

// ownedField is a value with one of its field managers. The path has the format of fieldDiff.Path.
type ownedField struct{ manager, path string }

// markReverts records in each difference the other field managers, such as kubectl-edit, whose values an apply would
// overwrite. live and trial are the object before and after a dry run of the apply.
//
// A manager that edits a field becomes its only owner, and loses that ownership in the dry run, which changes the field
// back. A field that an installer (Kubewright, kubeadm or Helm) still owns in live was therefore not edited. Deleted
// fields cannot be attributed, because Kubernetes keeps no record of them.
func markReverts(diffs []fieldDiff, live, trial *unstructured.Unstructured) {
	ownedBefore := ownedFields(live)
	ownedAfter := ownedFields(trial)
	ownedByInstaller := map[string]bool{}
	for field := range ownedBefore {
		ownedByInstaller[field.path] = ownedByInstaller[field.path] || isInstaller(field.manager)
	}

	for field := range ownedBefore {
		if ownedAfter[field] || ownedByInstaller[field.path] {
			continue // the manager keeps the field, or the value is an installer's
		}
		for i, d := range diffs {
			related := d.Path == wholeObject || isWithin(d.Path, field.path) || isWithin(field.path, d.Path)
			if at, listed := slices.BinarySearch(d.Reverts, field.manager); related && !listed {
				diffs[i].Reverts = slices.Insert(d.Reverts, at, field.manager)
			}
		}
	}
}

// IsEdited reports whether a field that exists in an object, such as "spec.replicas", has a value from a manager other
// than an installer. That includes a field without a manager, as a request to the scale subresource can leave it. It
// returns false for an object that records no managers.
func IsEdited(u *unstructured.Unstructured, path string) bool {
	owned := ownedFields(u)
	ownedByInstaller := map[string]bool{}
	for field := range owned {
		if isWithin(field.path, path) {
			ownedByInstaller[field.path] = ownedByInstaller[field.path] || isInstaller(field.manager)
		}
	}
	if len(ownedByInstaller) == 0 {
		return len(owned) > 0
	}
	return slices.Contains(slices.Collect(maps.Values(ownedByInstaller)), false)
}

// isInstaller reports whether a field manager is Kubewright, or a program whose objects Kubewright maintains. The API
// server attributes fields of unknown origin to before-first-apply.
func isInstaller(manager string) bool {
	return strings.HasPrefix(manager, kube.FieldManager) ||
		slices.Contains([]string{"helm", "kubeadm", "before-first-apply"}, manager)
}

// isWithin reports whether a path is the same as parent, or below it.
func isWithin(path, parent string) bool {
	rest, found := strings.CutPrefix(path, parent)
	// The dots in the keys of a ConfigMap or Secret are not separators.
	return found && (rest == "" || rest[0] == '[' || (rest[0] == '.' && !strings.HasPrefix(parent, "data.")))
}

// ownedFields returns the leaves of an object's metadata.managedFields.
func ownedFields(u *unstructured.Unstructured) map[ownedField]bool {
	owned := map[ownedField]bool{}
	entries, _, _ := unstructured.NestedFieldNoCopy(u.Object, "metadata", "managedFields")
	list, _ := entries.([]any)
	for _, item := range list {
		entry, _ := item.(map[string]any)
		manager, _ := entry["manager"].(string)
		visitOwned(entry["fieldsV1"], u.Object, "", func(path string) {
			owned[ownedField{manager: printable(manager), path: path}] = true
		})
	}
	return owned
}

// visitOwned calls visit with the path of each leaf of a managedFields set. value is the part of the object at path; it
// is needed to name list items. See fieldApplied for the format of the set.
func visitOwned(set, value any, path string, visit func(path string)) {
	children, _ := set.(map[string]any)
	if len(children) == 0 {
		visit(path)
		return
	}

	fields, _ := value.(map[string]any)
	items, _ := value.([]any)
	names := itemNames(items)
	for key, below := range children {
		if name, isField := strings.CutPrefix(key, "f:"); isField {
			visitOwned(below, fields[name], childPath(path, name), visit)
		} else if i := itemAt(items, key); i >= 0 {
			visitOwned(below, items[i], path+"["+names[i]+"]", visit)
		}
	}
}

package v1alpha1

import (
	"fmt"
	"maps"
	"slices"
)

// Patch changes one object of a built-in add-on. Its parts take effect in the order patch, jsonPatch, ignore.
type Patch struct {
	// Target names the object.
	Target PatchTarget `json:"target"`
	// Patch is a strategic merge patch, as for kubectl patch: containers are merged by name, and null removes a field.
	// As in Kustomize, it can also be a string that holds either kind of patch.
	Patch map[string]any `json:"patch,omitempty"`
	// JSONPatch lists operations of RFC 6902 with op, path and value: add, remove, replace or test. Use it to append to
	// a list such as args.
	JSONPatch []map[string]any `json:"jsonPatch,omitempty"`
	// Ignore lists the fields that another controller manages, as JSON pointers such as /spec/replicas. Kubewright sets
	// them only when it creates the object.
	Ignore []string `json:"ignore,omitempty"`
}

// PatchTarget names an object of a built-in add-on.
type PatchTarget struct {
	// Kind of the object, such as Deployment.
	Kind string `json:"kind"`
	// Name of the object, such as coredns.
	Name string `json:"name"`
	// Namespace of the object. It is needed only if several objects have this kind and name.
	Namespace string `json:"namespace,omitempty"`
}

const (
	maxPatches = 50
	// maxPatchItems limits jsonPatch and ignore.
	maxPatchItems = 100
	wantPointer   = "a JSON pointer such as /spec/replicas"
)

var (
	patchContent = lazyRegexp(`^patches\[\d+\]\.(patch|jsonPatch\[\d+\])$`)
	jsonPointer  = lazyRegexp(`^(/([^/~]|~[01])+){1,32}$`)
	// itemPointer matches a pointer that ends at a list item, or that counts from the end of a list.
	itemPointer = lazyRegexp(`/\+?\d+$|/-\d*(/|$)`)
)

func (v *validation) checkPatches(list []Patch) {
	if !v.checkCount("patches", len(list), maxPatches) {
		return
	}

	for i, p := range list {
		at := fmt.Sprintf("patches[%d]", i)
		if v.faulty[at] {
			continue
		}
		if p.Target.Kind == "" {
			v.wrongOrMissing(at+".target.kind", "", "a kind such as Deployment")
		}

		if p.Target.Name == "" {
			v.wrongOrMissing(at+".target.name", "", "an object's name, such as coredns")
		}
		if len(p.Patch)+len(p.JSONPatch)+len(p.Ignore) == 0 {
			v.reject(at, "patch, jsonPatch or ignore", "it changes nothing")
		}
		v.checkCount(at+".jsonPatch", len(p.JSONPatch), maxPatchItems)
		for j, operation := range p.JSONPatch {
			v.checkOperation(fmt.Sprintf("%s.jsonPatch[%d]", at, j), operation)
		}

		v.checkCount(at+".ignore", len(p.Ignore), maxPatchItems)
		for j, pointer := range p.Ignore {
			if field := fmt.Sprintf("%s.ignore[%d]", at, j); !jsonPointer().MatchString(pointer) {
				v.wrongOrMissing(field, pointer, wantPointer)
			} else if itemPointer().MatchString(pointer) {
				v.wrongOrMissing(field, pointer, "a whole list, or a field of one item")
			}
		}
	}
}

// checkOperation checks one operation of a JSON patch. copy is not supported, because each one can double an object.
func (v *validation) checkOperation(field string, operation map[string]any) {
	op, _ := operation["op"].(string)
	path, _ := operation["path"].(string)
	keys := []string{"op", "path", "value"}
	if op == "remove" {
		keys = keys[:2]
	}

	switch got := slices.Sorted(maps.Keys(operation)); {
	case !slices.Contains([]string{"add", "remove", "replace", "test"}, op):
		v.wrongOrMissing(field+".op", op, "add, remove, replace or test")
	case !jsonPointer().MatchString(path):
		v.wrongOrMissing(field+".path", path, wantPointer)
	case !slices.Equal(got, keys):
		v.reject(field, fmt.Sprint(keys), "it has the fields %v", got)
	}
}

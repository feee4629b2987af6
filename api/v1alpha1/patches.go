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
		if field := fmt.Sprintf("patches[%d]", i); !v.faulty[field] {
			v.checkPatch(field, p)
		}
	}
}

// checkPatch validates one entry of patches: its target, its JSON patch operations, and the fields that it ignores.
func (v *validation) checkPatch(field string, p Patch) {
	if p.Target.Kind == "" {
		v.wrongOrMissing(field+".target.kind", "", "a kind such as Deployment")
	}
	if p.Target.Name == "" {
		v.wrongOrMissing(field+".target.name", "", "an object's name, such as coredns")
	}
	if len(p.Patch)+len(p.JSONPatch)+len(p.Ignore) == 0 {
		v.reject(field, "patch, jsonPatch or ignore", "it changes nothing")
	}

	v.checkCount(field+".jsonPatch", len(p.JSONPatch), maxPatchItems)
	for i, operation := range p.JSONPatch {
		v.checkOperation(fmt.Sprintf("%s.jsonPatch[%d]", field, i), operation)
	}

	v.checkCount(field+".ignore", len(p.Ignore), maxPatchItems)
	for i, pointer := range p.Ignore {
		item := fmt.Sprintf("%s.ignore[%d]", field, i)
		switch {
		case !jsonPointer().MatchString(pointer):
			v.wrongOrMissing(item, pointer, wantPointer)
		case itemPointer().MatchString(pointer): // it ends at a list item, or counts from the end of a list
			v.wrongOrMissing(item, pointer, "a whole list, or a field of one item")
		}
	}
}

// checkOperation checks one operation of a JSON patch. copy is not supported, because each one can double an object.
func (v *validation) checkOperation(field string, operation map[string]any) {
	op, _ := operation["op"].(string)
	path, _ := operation["path"].(string)
	wantKeys := []string{"op", "path", "value"}
	if op == "remove" {
		wantKeys = wantKeys[:2] // remove takes no value
	}

	switch gotKeys := slices.Sorted(maps.Keys(operation)); {
	case !slices.Contains([]string{"add", "remove", "replace", "test"}, op):
		v.wrongOrMissing(field+".op", op, "add, remove, replace or test")
	case !jsonPointer().MatchString(path):
		v.wrongOrMissing(field+".path", path, wantPointer)
	case !slices.Equal(gotKeys, wantKeys):
		v.reject(field, fmt.Sprint(wantKeys), "it has the fields %v", gotKeys)
	}
}

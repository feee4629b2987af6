package takeover

import (
	"context"
	"encoding/json"
	"fmt"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/util/csaupgrade"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// ObjectsFile holds the API objects that the adoption changes, as a List for "kubectl replace".
const ObjectsFile = Dir + "/objects.json"

// SavedObjects writes ObjectsFile once.
type SavedObjects struct {
	API  kubeapi.API `json:"api"`
	Refs []kube.Ref  `json:"refs"`
}

// ID is named after the file.
func (SavedObjects) ID() resource.ID { return resource.ID{Kind: "saved-objects", Name: ObjectsFile} }

// Observe reports whether the file exists.
func (SavedObjects) Observe(_ context.Context, env *resource.Env) (resource.Observed, error) {
	return observeFile(env, ObjectsFile)
}

// Diff reports the creation.
func (SavedObjects) Diff(o resource.Observed) []resource.Change { return Archive{}.Diff(o) }

// Apply saves the objects that exist.
func (s SavedObjects) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	items := []any{}
	err := visit(ctx, env, s.API, s.Refs, func(_ *kube.Client, live *unstructured.Unstructured) error {
		live.SetResourceVersion("") // the API server would reject the outdated version
		items = append(items, live.Object)
		return nil
	})
	if err != nil {
		return err
	}

	content, err := json.MarshalIndent(map[string]any{"apiVersion": "v1", "kind": "List", "items": items}, "", "  ")
	if err != nil {
		return err
	}
	return save(env, ObjectsFile, content)
}

// Fields makes Kubewright the manager of the fields that kubeadm set, so that server-side apply removes those that
// Kubewright does not set. It changes no value.
type Fields struct {
	API  kubeapi.API `json:"api"`
	Refs []kube.Ref  `json:"refs"`
}

// ID is the same in every cluster.
func (Fields) ID() resource.ID { return resource.ID{Kind: "field-manager", Name: "kubeadm"} }

// managerPatch returns a JSON patch for this version of an object, or nil if kubeadm manages none of its fields.
func managerPatch(live *unstructured.Unstructured) ([]byte, error) {
	return csaupgrade.UpgradeManagedFieldsPatch(live, sets.New("kubeadm"), kube.FieldManager)
}

// Observe lists the objects with fields of kubeadm.
func (f Fields) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	var names []string
	err := visit(ctx, env, f.API, f.Refs, func(_ *kube.Client, live *unstructured.Unstructured) error {
		patch, err := managerPatch(live)
		if patch != nil {
			names = append(names, kube.RefOf(live).String())
		}
		return err
	})
	return resource.Observed{State: resource.Present}.WithDetails(names), err
}

// Diff reports a change for each object.
func (Fields) Diff(o resource.Observed) []resource.Change {
	return listedChanges(o, "kubeadm", kube.FieldManager)
}

// Apply patches the objects' managedFields.
func (f Fields) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	return visit(ctx, env, f.API, f.Refs, func(c *kube.Client, live *unstructured.Unstructured) error {
		patch, err := managerPatch(live)
		if err != nil || patch == nil {
			return err
		}
		_, err = c.Patch(ctx, kube.RefOf(live), types.JSONPatchType, patch)
		if kube.IsConflict(err) {
			return resource.TransientError{Err: err}
		}
		return err
	})
}

// visit calls do for each of the objects that exists.
func visit(ctx context.Context, env *resource.Env, api kubeapi.API, refs []kube.Ref,
	do func(*kube.Client, *unstructured.Unstructured) error) error {
	c, err := api.Open(ctx, env)
	if err != nil {
		return err
	}

	for _, ref := range refs {
		live, err := c.Get(ctx, ref)
		if err == nil {
			err = do(c, live)
		}
		if err != nil && !kube.IsNotFound(err) {
			return kubeapi.MarkTransient(fmt.Errorf("%s: %w", ref, err))
		}
	}
	return nil
}

// listedChanges returns the same change for each name in the details of an observation.
func listedChanges(o resource.Observed, from, to string) []resource.Change {
	return lists.Map(resource.DetailsOf[[]string](o), func(name string) resource.Change {
		return resource.Change{What: name, Old: from, New: to}
	})
}

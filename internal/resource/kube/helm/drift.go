package helm

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/json"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

const (
	// comparisonsAtOnce is the number of objects that are compared concurrently.
	comparisonsAtOnce = 4
	// establishTime limits the wait for a new CustomResourceDefinition.
	establishTime = time.Minute
	crdKind       = "CustomResourceDefinition"
)

// difference is the result of comparing one object with the cluster.
type difference struct {
	object
	kubeapi.Comparison
	// err may quote secrets.
	err error
}

// differs reports whether the object is known to need an apply.
func (d difference) differs() bool {
	return d.err == nil && (d.Live == nil || d.Live.GetDeletionTimestamp() != nil || len(d.Changes) > 0)
}

// changes returns the object's changes for a plan.
func (d difference) changes(hide redactor) []resource.Change {
	switch {
	case !d.differs():
		return nil
	case d.Live == nil:
		return []resource.Change{{What: d.name(), Old: "absent", New: "present", Action: resource.Create}}
	case d.Live.GetDeletionTimestamp() != nil:
		return []resource.Change{{What: d.name(), Old: "being deleted", New: "present", Action: resource.Create}}
	}

	var changes []resource.Change
	for _, c := range d.Changes {
		c.What = d.name() + " " + c.What
		changes = append(changes, hide.change(c))
	}
	return changes
}

// webhookIsDown reports whether the comparison failed only because a webhook did not respond. The webhook may be part
// of the release, and may be starting or in need of a repair.
func (d difference) webhookIsDown() bool {
	r := kube.RefusalOf(d.err)
	return (r != nil && r.Unreachable) || (d.err != nil && strings.Contains(d.err.Error(), "conversion webhook for "))
}

// compareEach calls compare for several objects at a time, and returns the results in order.
func compareEach(objects []object, compare func(object) difference) []difference {
	results := make([]difference, len(objects))
	var g errgroup.Group
	g.SetLimit(comparisonsAtOnce)
	for i, o := range objects {
		g.Go(func() error {
			results[i] = compare(o)
			return nil
		})
	}
	_ = g.Wait() // the errors are in the results
	return results
}

// compareObject finds the fields that an apply of an object would change.
func compareObject(ctx context.Context, c *kube.Client, o object) difference {
	comparison, err := kubeapi.Compare(ctx, c, o.Unstructured, o.manager)
	return difference{object: o, Comparison: comparison, err: err}
}

// findDrift returns the objects that differ from the cluster or could not be compared. It ignores the fields that
// controllers have taken over, those that hooks changed before deployedAt, and Jobs that Kubernetes deletes when they
// finish.
func findDrift(ctx context.Context, c *kube.Client, objects []object, deployedAt time.Time) []difference {
	all := compareEach(objects, func(o object) difference {
		d := compareObject(ctx, c, o)
		if d.Live == nil || (d.err == nil && len(d.Changes) == 0) {
			return d
		}
		// The object differs, or its comparison failed. Compare again without the fields that others own.
		rest := withoutControlledFields(o.Unstructured, d.Live, deployedAt)
		if !reflect.DeepEqual(rest, o.Unstructured) {
			return compareObject(ctx, c, object{Unstructured: rest, source: o.source, manager: o.manager})
		}
		return d
	})

	return slices.DeleteFunc(all, func(d difference) bool {
		deletedWhenFinished := d.GetKind() == "Job" && lookUp(d.Object, "spec", "ttlSecondsAfterFinished") != nil
		gone := d.Live == nil || d.Live.GetDeletionTimestamp() != nil
		finishedJob := deletedWhenFinished && gone
		return d.err == nil && (!d.differs() || finishedJob)
	})
}

// isManualTool reports whether a field manager is a program with which people edit objects.
func isManualTool(manager string) bool {
	return slices.ContainsFunc([]string{"kubectl", "k9s", "headlamp", "dashboard", "node-fetch", "mozilla", "curl"},
		func(prefix string) bool { return strings.HasPrefix(strings.ToLower(manager), prefix) })
}

// withoutControlledFields returns a copy of want without the fields that controllers or hooks own in the live object.
// Examples are the replicas that an autoscaler sets and an injected caBundle. Repairing those would never converge.
func withoutControlledFields(want, live *unstructured.Unstructured, deployedAt time.Time) *unstructured.Unstructured {
	rest := want.DeepCopy()
	for _, entry := range live.GetManagedFields() {
		// An edit with a tool such as kubectl is drift, unless a hook of the chart made it. Hooks run before
		// deployedAt, the time at which the release counted as deployed.
		byHook := entry.Time != nil && entry.Time.Time.Before(deployedAt)
		ours := entry.Manager == helmManager || entry.Manager == kube.FieldManager
		manualEdit := isManualTool(entry.Manager) && !byHook
		if ours || manualEdit || entry.FieldsV1 == nil {
			continue // these fields are repaired
		}
		var fields map[string]any
		if json.Unmarshal(asJSON(entry.FieldsV1), &fields) == nil {
			removeOwned(rest.Object, fields, nil)
		}
	}
	return rest
}

// removeOwned deletes from value, a part of an object, the scalars and atomic lists that a field manager owns. fields
// is the matching part of the manager's managedFields set (FieldsV1). In such a set, "f:NAME" selects a field of a map,
// and "k:JSON" the list item with those keys. If value is a list item, keys holds the fields that identify it, which
// are kept; otherwise keys is nil.
func removeOwned(value any, fields, keys map[string]any) {
	for name, below := range fields {
		children, _ := below.(map[string]any)
		if field, ok := strings.CutPrefix(name, "f:"); ok {
			parent, _ := value.(map[string]any)
			_, isMap := parent[field].(map[string]any)
			_, isKey := keys[field]
			isLeaf := len(children) == 0 && !isMap // a scalar or an atomic list
			if isLeaf && !isKey {
				delete(parent, field)
			}
			removeOwned(parent[field], children, nil)
		}

		var itemKeys map[string]any
		if text, ok := strings.CutPrefix(name, "k:"); ok && json.Unmarshal([]byte(text), &itemKeys) == nil {
			list, _ := value.([]any)
			if i := slices.IndexFunc(list, func(item any) bool { return hasKeys(item, itemKeys) }); i >= 0 {
				removeOwned(list[i], children, itemKeys)
			}
		}
	}
}

// hasKeys reports whether a list item has the given identifying fields. A port may omit its protocol.
func hasKeys(item any, keys map[string]any) bool {
	for name, want := range keys {
		if v := lookUp(item, name); !reflect.DeepEqual(v, want) && (v != nil || name != "protocol") {
			return false
		}
	}
	return true
}

// applyDifferences applies the objects that differ, in order. Objects without a namespace go into the given one. It
// waits for each kind to be served, because its CRD may just have been applied.
func applyDifferences(ctx context.Context, env *resource.Env, c *kube.Client, differences []difference,
	namespace string, hide redactor) error {
	for _, d := range differences {
		if !d.differs() {
			continue
		}
		if d.Live != nil && d.Live.GetDeletionTimestamp() != nil {
			why := d.name() + " is being deleted; it is re-created once the deletion is complete"
			return resource.TransientError{Err: errors.New(c.Explain(ctx, why, env.Kernel.Now(), d.ref()))}
		}

		err := kubeapi.AwaitKind(ctx, env, c, d.ref(), establishTime)
		if err == nil {
			err = d.place(ctx, c, namespace)
		}
		if err == nil {
			const dryRun = false
			_, err = c.ApplyStrict(ctx, d.Unstructured, d.manager, dryRun)
		}
		if err != nil {
			return requestError("applying", d.object, err, hide)
		}
	}
	return nil
}

// requestError describes a failed request for an object, and marks it as transient if a retry may succeed.
func requestError(doing string, o object, err error, hide redactor) error {
	if errors.Is(err, context.Canceled) {
		return context.Canceled
	}
	described := fmt.Errorf("%s %s", doing, o.failed(err, hide))
	if kube.IsTransient(err) && !kube.IsSchemaViolation(err) && !kube.IsUnserved(err) {
		return resource.TransientError{Err: described}
	}
	return described
}

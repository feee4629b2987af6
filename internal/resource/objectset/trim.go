package objectset

import (
	"context"
	"fmt"

	"k8s.io/apimachinery/pkg/types"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
)

// Trimmed drops the leftovers that are not to be deleted from their records, and deletes the empty records of removed
// entries. Objects that are left behind lose their label.
type Trimmed struct {
	Leftovers `json:"leftovers"`
}

// ID is named after the entry.
func (t Trimmed) ID() resource.ID { return resource.ID{Kind: "manifest-record", Name: t.name()} }

// Observe records the objects that are left behind and the records that change, as a list of changes.
func (t Trimmed) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	records, err := t.observe(ctx, env)
	var changes []resource.Change
	for _, r := range records {
		before := len(changes)
		for _, o := range r.fates {
			if o.fate == leftBehind {
				changes = append(changes, resource.Change{What: describe(kube.RefOf(o.live)), Old: "managed",
					New: "left behind", Why: o.why})
			}
		}
		switch rest := r.remaining(); {
		case t.Entry == "" && len(rest) == 0:
			changes = append(changes, resource.Change{What: "record of manifest " + r.Entry, Old: "present",
				New: "absent"})
		case len(rest) < len(r.Objects) && len(changes) == before:
			changes = append(changes, recordChange(r.Entry, true))
		}
	}
	return resource.Observed{State: resource.Present}.WithDetails(changes), err
}

// Diff lists each object that is left behind, and each record that changes for another reason.
func (t Trimmed) Diff(o resource.Observed) []resource.Change {
	return resource.DetailsOf[[]resource.Change](o)
}

// remaining returns the objects that the record must keep.
func (r sortedRecord) remaining() []kube.Ref {
	var rest []kube.Ref
	for i, o := range r.fates {
		if o.fate == retained || o.fate == deleted {
			rest = append(rest, r.Objects[i])
		}
	}
	return rest
}

// Apply unlabels the objects that are left behind, and then rewrites or deletes the records.
func (t Trimmed) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	c, err := t.Open(ctx, env)
	if err != nil {
		return err
	}
	records, err := t.sort(ctx, c)
	if err != nil {
		return err
	}
	for _, r := range records {
		if err := concurrently(len(r.fates), func(i int) error { return unlabel(ctx, c, r.fates[i]) }); err != nil {
			return err
		}
		switch rest := r.remaining(); {
		case t.Entry == "" && len(rest) == 0:
			err = kubeapi.MarkTransient(c.Delete(ctx, recordRef(r.Entry)))
		case len(rest) < len(r.Objects):
			r.Objects = rest
			err = r.write(ctx, c)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// unlabel removes the marks of an object that is left behind, so that another owner can take it over.
func unlabel(ctx context.Context, c *kube.Client, o recordedObject) error {
	if o.fate != leftBehind {
		return nil
	}
	r := kube.RefOf(o.live)
	patch := fmt.Sprintf(`{"metadata":{"labels":{%q:null},"annotations":{%q:null}}}`, Label, AdoptedAnnotation)
	_, err := c.Patch(ctx, r, types.MergePatchType, []byte(patch))
	switch {
	case err == nil || kube.IsNotFound(err):
		return nil
	case isDisconnected(err):
		return kubeapi.MarkTransient(err)
	}
	return fmt.Errorf("removing the label %s from %s: %s", Label, describe(r), kubeapi.SafeMessage(err, o.live))
}

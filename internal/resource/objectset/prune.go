package objectset

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
)

// Pruned deletes the leftovers that still have their entry's label, that no entry lists, and that are safe to delete.
type Pruned struct {
	Leftovers `json:"leftovers"`
	// Wait limits the wait for finalizers and webhooks.
	Wait time.Duration `json:"wait"`
}

// ID is named after the entry.
func (p Pruned) ID() resource.ID { return resource.ID{Kind: "obsolete-objects", Name: p.name()} }

// Observe records the deletions as a list of changes.
func (p Pruned) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	records, err := p.observe(ctx, env)
	var changes []resource.Change
	for _, o := range obsolete(records) {
		changes = append(changes, resource.Change{What: describe(kube.RefOf(o.live)), Old: "present", New: "deleted",
			Why: "manifest " + o.entry + " no longer lists it", Disturbs: true, Action: resource.Delete})
		if p.Entry == "" {
			changes[len(changes)-1].Why = "manifest " + o.entry + " is no longer in the cluster file"
			changes[len(changes)-1].Removes = []resource.Subject{{Kind: resource.SubjectManifest, Name: o.entry}}
		}
	}
	return resource.Observed{State: resource.Present}.WithDetails(changes), err
}

// Diff lists each object to delete.
func (p Pruned) Diff(o resource.Observed) []resource.Change {
	return resource.DetailsOf[[]resource.Change](o)
}

// obsolete returns the objects to delete, in the reverse of the order in which they are applied.
func obsolete(records []sortedRecord) []recordedObject {
	var objects []recordedObject
	for _, r := range records {
		for _, o := range r.fates {
			if o.fate == deleted {
				objects = append(objects, o)
			}
		}
	}
	slices.SortStableFunc(objects, func(a, b recordedObject) int {
		return cmp.Compare(rank(kube.RefOf(a.live)), rank(kube.RefOf(b.live)))
	})
	slices.Reverse(objects)
	return objects
}

// Apply deletes the objects and waits until they are gone. Each attempt reads them again, and deletes an object only in
// the version that proved its ownership.
func (p Pruned) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	c, err := p.Open(ctx, env)
	if err != nil {
		return err
	}
	// Requests use the outer context, so that the time limit never cuts off an attempt.
	why, err := resource.Poll(ctx, env, retryInterval, p.Wait, func(context.Context) (string, error) {
		records, err := p.sort(ctx, c)
		if err != nil {
			return "", err
		}
		return deleteNext(ctx, c, obsolete(records), env.Kernel.Now())
	})
	if why != "" {
		return fmt.Errorf("%s (waited for %s)", why, p.Wait)
	}
	return err
}

// deleteNext starts deletions, and returns what remains to wait for. Workloads stay until the custom resources are
// gone, because they may be the controllers that remove the finalizers.
func deleteNext(ctx context.Context, c *kube.Client, objects []recordedObject, now time.Time) (string, error) {
	if len(objects) == 0 {
		return "", nil
	}
	custom := func(r kube.Ref) bool { return rank(r) == len(kindOrder) }
	var refs []kube.Ref
	for _, o := range objects {
		if r := kube.RefOf(o.live); custom(r) == custom(kube.RefOf(objects[0].live)) {
			refs = append(refs, r)
		}
	}
	var webhooks deadWebhooks
	reasons := make([]string, len(refs))
	err := kindByKind(refs, func(i int) error {
		if objects[i].live.GetDeletionTimestamp() != nil {
			return nil
		}
		err := webhooks.try(refs[i], func() error { return c.DeleteUnchanged(ctx, objects[i].live) })
		if err == nil || kube.IsConflict(err) {
			return nil
		}
		if isDisconnected(err) {
			return kubeapi.MarkTransient(err)
		}
		reasons[i] = "deleting " + describe(refs[i]) + ": " + kubeapi.SafeMessage(err, objects[i].live)
		if isInvalid(err) {
			return errors.New(reasons[i])
		}
		return nil
	})
	if why := summarize(reasons); why != "" || err != nil {
		return why, err
	}
	why := describe(refs[0]) + " is being deleted"
	if objects[0].live.GetDeletionTimestamp() != nil {
		why = c.Explain(ctx, why, now, refs[0])
	}
	return why, nil
}

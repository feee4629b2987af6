package objectset

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/volume"
)

const (
	// retryInterval is the time between attempts to apply, check or delete objects.
	retryInterval = 500 * time.Millisecond
	// definitionDelay is the time that an API server may need to use a CustomResourceDefinition that it has stored.
	// With several API servers, it establishes a new one after 5 seconds.
	definitionDelay = 20 * time.Second
	// schemaDelay is the time for which an API server may still validate objects against the previous definition.
	schemaDelay = 3 * time.Second
)

// Apply records the names of the objects before it applies them, so that those of an interrupted run can be pruned
// later. It records their UIDs afterwards.
func (e Entry) Apply(ctx context.Context, env *resource.Env, before resource.Observed) error {
	diff := resource.DetailsOf[difference](before)
	if diff.Obstacle != "" {
		return errors.New(diff.Obstacle)
	}

	c, err := e.Open(ctx, env)
	if err != nil {
		return err
	}
	stored, err := e.owner().readRecord(ctx, c)
	if err != nil {
		return err
	}
	a := applier{Entry: e, env: env, client: c, members: e.members(stored, diff), index: map[kube.Ref]int{}}
	for i, m := range a.members {
		a.index[m.Ref] = i
	}

	unfinished := func(why string) record {
		r := e.finalRecord(stored, a.members)
		r.Applied = false
		r.Error = kube.OneLineOf(why, maxError)
		r.FinishedJobs = stored.FinishedJobs
		return r
	}

	if !e.handedOver(stored) { // an entry with createOnce no longer touches its objects once it has been applied
		if err := e.owner().writeRecord(ctx, c, unfinished("")); err != nil {
			return err
		}
		if err := a.run(ctx, diff); err != nil {
			_ = e.owner().writeRecord(ctx, c, unfinished(err.Error())) // the names are already recorded
			return err
		}
	}
	return e.owner().writeRecord(ctx, c, e.finalRecord(stored, a.members))
}

// applier applies the pending objects of an entry.
type applier struct {
	Entry
	env    *resource.Env
	client *kube.Client
	// members receives the UID of each applied object, at its position in index.
	members []member
	index   map[kube.Ref]int
}

// run applies the pending objects, and waits for the entry's webhooks and short-lived objects. Namespaces and
// CustomResourceDefinitions go first, because the API server cannot check the other objects without them.
func (a applier) run(ctx context.Context, d difference) error {
	pending := a.at(d.Pending)
	slices.SortStableFunc(pending, func(a, b Object) int { return cmp.Compare(rank(a.Ref), rank(b.Ref)) })
	definitionCount := 0 // they are sorted to the front
	for definitionCount < len(pending) && isDefinition(pending[definitionCount].Ref) {
		definitionCount++
	}

	if err := a.applyAll(ctx, pending[:definitionCount]); err != nil {
		return err
	}
	if err := a.validate(ctx, a.at(d.Redefined)); err != nil {
		return err
	}

	// Scaling a StatefulSet down can delete its claims, so their volumes are retained first.
	if err := volume.Retain(ctx, a.env, a.client, d.ScaledDown); err != nil {
		return err
	}
	if err := a.applyAll(ctx, pending[definitionCount:]); err != nil {
		return err
	}
	if err := a.awaitWebhooks(ctx); err != nil {
		return err
	}

	// The step's probe cannot check these objects, because they may be gone by the time of the next plan.
	transient := a.expiringJobs()
	if a.CreateOnce {
		transient = a.Objects
	}
	return a.awaitReady(ctx, refsOf(transient))
}

func (a applier) at(indexes []int) []Object {
	return lists.Map(indexes, func(i int) Object { return a.Objects[i] })
}

// applyAll applies objects in order. An object that fails for a reason that may end, such as a webhook that does not
// respond yet, is retried after the others, because it may depend on them.
func (a applier) applyAll(ctx context.Context, objects []Object) error {
	var failure error // kept separately, because Poll drops the error of an attempt that ends after the time limit
	// Requests use the outer context, so that the time limit never cuts off the first pass over a large entry.
	why, err := resource.Poll(ctx, a.env, retryInterval, a.Wait, func(context.Context) (string, error) {
		var webhooks deadWebhooks
		reasons := make([]string, len(objects))
		failure = kindByKind(refsOf(objects), func(i int) (err error) {
			reasons[i], err = a.apply(ctx, objects[i], &webhooks)
			return err
		})

		var remaining []Object
		for i, why := range reasons {
			if why != "" {
				remaining = append(remaining, objects[i])
			}
		}
		objects = remaining
		return summarize(reasons), failure
	})

	err = cmp.Or(failure, err)
	if err == nil && why != "" {
		return fmt.Errorf("%s (retried for %s)", why, a.Wait)
	}
	return err
}

// apply applies one object, and notes its UID in a.members. It returns a reason if the attempt is worth repeating, and
// an error if the object is invalid or the connection is lost.
func (a applier) apply(ctx context.Context, o Object, webhooks *deadWebhooks) (why string, err error) {
	t, err := a.prepare(ctx, a.client, o)
	switch {
	case err != nil: // classified below
	case t.live != nil && a.CreateOnce: // an existing object stays untouched
	case t.live != nil && t.live.GetDeletionTimestamp() != nil:
		return a.client.Explain(ctx, describe(t.Ref)+" is re-created once its deletion is complete",
			a.env.Kernel.Now(), t.Ref), nil
	case t.live == nil && kindName(t.Ref) == "Node": // only a kubelet may create its Node
		err = errors.New("the cluster has no such node")
	default:
		err = webhooks.try(t.Ref, func() error {
			const dryRun = false
			applied, err := a.client.ApplyStrict(ctx, t.want, fieldManager, dryRun)
			if err == nil {
				a.members[a.index[o.Ref]].UID = applied.GetUID()
			}
			return err
		})
	}

	switch {
	case err == nil:
		return "", nil
	case isDisconnected(err):
		return "", kubeapi.MarkTransient(err)
	case isInvalid(err):
		return "", errors.New(t.explain(err))
	case kube.IsUnserved(err):
		return t.explain(err) + "; install its CustomResourceDefinition, or list the entry that does so in after", nil
	}
	return t.explain(err), nil
}

// validate checks the custom resources whose CustomResourceDefinitions were just applied, before any other object is
// changed. It uses dry runs, and repeats them for up to schemaDelay while an object is invalid, because an API server
// may still use the previous definition.
func (a applier) validate(ctx context.Context, objects []Object) error {
	for _, o := range objects {
		// Other errors, such as an unavailable aggregated API, are reported when the object is applied.
		if err := kubeapi.AwaitKind(ctx, a.env, a.client, o.Ref, definitionDelay); kube.IsUnserved(err) {
			return errors.New(target{Object: o}.explain(err))
		}
	}

	why, err := resource.Poll(ctx, a.env, retryInterval, schemaDelay, func(context.Context) (string, error) {
		var webhooks deadWebhooks
		problems := make([]string, len(objects))
		err := concurrently(len(objects), func(i int) error {
			t, err := a.prepare(ctx, a.client, objects[i])
			willBeApplied := err == nil && (t.live == nil || !a.CreateOnce)
			if willBeApplied {
				err = webhooks.try(t.Ref, func() error {
					const dryRun = true
					_, err := a.client.ApplyStrict(ctx, t.want, fieldManager, dryRun)
					return err
				})
			}
			if isDisconnected(err) {
				return kubeapi.MarkTransient(err)
			}
			if isInvalid(err) {
				problems[i] = t.explain(err)
			}
			return nil
		})
		return summarize(problems), err
	})
	if why != "" {
		return errors.New(why)
	}
	return err
}

// awaitWebhooks waits until the entry's own webhooks allow the dry runs that verify its objects after Apply. Their Pods
// may have only just been created.
func (a applier) awaitWebhooks(ctx context.Context) error {
	if a.CreateOnce || !slices.ContainsFunc(refsOf(a.Objects), isWebhookConfiguration) {
		return nil
	}

	// Requests use the outer context, so that the time limit never cuts off an attempt.
	why, err := resource.Poll(ctx, a.env, retryInterval, a.Wait, func(context.Context) (string, error) {
		x := examination{Entry: a.Entry, client: a.client}
		_, _, err := x.run(ctx)
		return x.webhooks.reason(), kubeapi.MarkTransient(err)
	})
	if why != "" {
		return fmt.Errorf("the objects were applied, but %s (waited for %s)", why, a.Wait)
	}
	return err
}

// awaitReady waits for the workloads among the objects.
func (a applier) awaitReady(ctx context.Context, objects []kube.Ref) error {
	p := Ready{API: a.API, Entry: a.Name, Objects: lists.Filter(objects, a.Scope.Includes), Scope: a.Scope}
	if len(p.Objects) == 0 {
		return nil
	}
	why, err := resource.Await(ctx, a.env, retryInterval, a.Wait, p)
	if why != "" {
		return fmt.Errorf("not ready after %s: %s", a.Wait, why)
	}
	return err
}

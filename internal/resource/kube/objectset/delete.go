package objectset

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// wave is a group of kinds whose objects are deleted together. It starts when those of the previous wave are gone.
type wave int

const (
	// customResources, and all other kinds that are not in kindOrder, may need workloads to remove their finalizers.
	customResources wave = iota
	// apiExtensions are webhooks and aggregated APIs, which would fail requests without their workloads.
	apiExtensions
	workloads
	// prerequisites are the Services, permissions and configuration of the workloads.
	prerequisites
)

func waveOf(r kube.Ref) wave {
	switch position := rank(r); {
	case position == len(kindOrder):
		return customResources
	case position >= slices.Index(kindOrder, apiServiceKind):
		return apiExtensions
	case position >= slices.Index(kindOrder, daemonSetKind):
		return workloads
	}
	return prerequisites
}

// deleteAll protects the objects' volume claims, deletes the objects, and waits until they are gone. The objects are
// grouped by kind into waves (see waveOf), and each wave must be gone before the next starts. Within a wave, the
// objects are deleted in the reverse of the given order.
func (p Pruner) deleteAll(ctx context.Context, env *resource.Env, c *kube.Client, objects []leftover) error {
	var waves [prerequisites + 1][]leftover
	for _, o := range slices.Backward(objects) {
		w := waveOf(o.Member.Ref)
		waves[w] = append(waves[w], o)
	}

	limit := cmp.Or(p.Wait, time.Minute)
	for _, remaining := range waves {
		// Claims are protected for each wave, because workloads can create more while an earlier wave waits.
		if err := protectClaims(ctx, env, c, refsOfLeftovers(remaining)); err != nil {
			return err
		}

		var failure error // kept separately, because Poll drops the error of an attempt that ends after the time limit
		// Requests use the outer context, so that the time limit never cuts off an attempt.
		why, err := resource.Poll(ctx, env, retryInterval, limit, func(context.Context) (why string, _ error) {
			remaining, why, failure = deleteWave(ctx, c, remaining, env.Kernel.Now())
			return why, failure
		})
		if err := cmp.Or(failure, err); err != nil {
			return err
		}
		if why != "" {
			return fmt.Errorf("%s (waited for %s)", why, limit)
		}
	}
	return nil
}

// deleteWave tries once to delete each object of a wave. It returns the objects that still exist, and the reason: a
// rejection, or a deletion that is still in progress.
func deleteWave(ctx context.Context, c *kube.Client, objects []leftover, now time.Time) (
	remaining []leftover, why string, err error,
) {
	var webhooks deadWebhooks
	gone := make([]bool, len(objects))
	rejections := make([]string, len(objects))
	attempt := func(i int) (err error) {
		gone[i], rejections[i], err = deleteOne(ctx, c, objects[i], &webhooks)
		return err
	}

	// Custom resources are deleted in order, one kind at a time, because a webhook may refuse to delete an object while
	// another still refers to it.
	if refs := refsOfLeftovers(objects); len(refs) > 0 && waveOf(refs[0]) == customResources {
		err = kindByKind(refs, attempt)
	} else {
		err = concurrently(len(objects), attempt)
	}

	for i, o := range objects {
		if !gone[i] {
			remaining = append(remaining, o)
		}
	}

	why = summarize(rejections)
	if why == "" && err == nil && len(remaining) > 0 {
		first := remaining[0].Member.Ref
		why = c.Explain(ctx, describe(first)+" is being deleted", now, first)
	}
	return remaining, why, err
}

// deleteOne reads an object again to confirm that it may still be deleted, and deletes it only if it has not changed
// since that read. It reports whether nothing remains to delete. A failure that is worth retrying is returned as
// rejection.
func deleteOne(ctx context.Context, c *kube.Client, o leftover, webhooks *deadWebhooks) (
	gone bool, rejection string, err error,
) {
	ref := o.Member.Ref
	decided, err := o.Owner.decideUndeclared(ctx, c, o.Member)
	if decided.fate == deleted && decided.live.GetDeletionTimestamp() == nil {
		err = webhooks.try(ref, func() error { return c.DeleteUnchanged(ctx, decided.live) })
		if isDisconnected(err) {
			return false, "", kubeapi.MarkTransient(err)
		}
		if err != nil {
			rejection = "deleting " + describe(ref) + ": " + kubeapi.SafeMessage(err, decided.live)
			if isInvalid(err) {
				return false, "", errors.New(rejection)
			}
			return false, rejection, nil
		}
		decided, err = o.Owner.decideUndeclared(ctx, c, o.Member) // finalizers may keep the object for a while
	}
	if err != nil {
		return false, "", o.Owner.readError(ref, err)
	}
	stillToDelete := decided.fate == deleted
	return !stillToDelete, "", nil
}

// release removes Kubewright's owner label and AdoptedAnnotation from an object that stays in the cluster, so that
// another owner can take it over. A component's Namespace also loses its exemption from Pod Security. Each request
// includes the UID, so that it cannot change a newer object of the same name.
func release(ctx context.Context, c *kube.Client, o leftover) error {
	ref := o.Member.Ref
	bare := &unstructured.Unstructured{Object: map[string]any{"apiVersion": ref.APIVersion, "kind": ref.Kind,
		"metadata": map[string]any{"name": ref.Name, "uid": string(o.Member.UID)}}}
	var err error
	if o.Owner.isComponent() && kindName(ref) == namespaceKind {
		// Applying an empty object removes all fields that only Kubewright manages.
		const dryRun = false
		_, err = c.Apply(ctx, bare, dryRun)
	}
	if err == nil {
		_, err = c.Patch(ctx, ref, types.MergePatchType, fmt.Appendf(nil,
			`{"metadata":{"uid":%q,"labels":{%q:null},"annotations":{%q:null}}}`,
			o.Member.UID, o.Owner.label(), AdoptedAnnotation))
	}

	switch {
	case err == nil || kube.IsNotFound(err):
		return nil
	case isDisconnected(err):
		return kubeapi.MarkTransient(err)
	}

	// SafeMessage needs the live object to know which secret values to hide. Without it, the error is not quoted.
	live, _ := c.Get(ctx, ref)
	if live == nil {
		return fmt.Errorf("removing the label %s from %s failed; apply again", o.Owner.label(), describe(ref))
	}
	return fmt.Errorf("removing the label %s from %s: %s", o.Owner.label(), describe(ref), kubeapi.SafeMessage(err,
		live))
}

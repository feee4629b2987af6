package kubeapi

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
)

// Object manages a Kubernetes object with forced server-side apply, as the field manager "kubewright". A dry run
// determines the differences, unless the live object already shows that there are none. Fields that Object does not set
// are left to other managers. The object is deleted only by package objectset, never because another host has taken
// over applying it.
type Object struct {
	API `json:"api"`
	// Object is the object as JSON, including apiVersion, kind and metadata.
	Object json.RawMessage `json:"object"`
	// Ignored lists the fields that keep their live values once the object exists, as JSON pointers.
	Ignored []string `json:"ignored,omitempty"`
	// Patches names the user's patches that Object includes, for error messages.
	Patches []string `json:"patches,omitempty"`
}

// kubeMeta holds the fields that identify an object.
type kubeMeta struct {
	APIVersion string `json:"apiVersion"`
	Kind       string `json:"kind"`
	Metadata   struct {
		Name      string `json:"name"`
		Namespace string `json:"namespace"`
	} `json:"metadata"`
}

// NewObject returns an Object for a typed API value or a map.
func NewObject(api API, object any) (Object, error) {
	b, err := json.Marshal(object)
	if err != nil {
		return Object{}, fmt.Errorf("encoding a Kubernetes object as JSON: %w", err)
	}
	return Object{API: api, Object: b}, nil
}

// WithPodAnnotation returns a Deployment or DaemonSet with an annotation in its Pod template, and true. It returns
// other objects unchanged.
func (k Object) WithPodAnnotation(name, value string) (_ Object, isWorkload bool) {
	var u unstructured.Unstructured
	if u.UnmarshalJSON(k.Object) != nil || (u.GetKind() != "Deployment" && u.GetKind() != "DaemonSet") {
		return k, false
	}
	// Neither call can fail for a workload without null fields that was decoded from JSON.
	withoutNulls(u.Object)
	_ = unstructured.SetNestedField(u.Object, value, "spec", "template", "metadata", "annotations", name)
	k.Object, _ = json.Marshal(u.Object)
	return k, true
}

func (k Object) meta() kubeMeta {
	var m kubeMeta
	_ = json.Unmarshal(k.Object, &m) // the API rejects an object without a name
	return m
}

// ID is named after the kind, namespace and name: "ConfigMap kube-system/coredns".
func (k Object) ID() resource.ID { return resource.ID{Kind: "object", Name: k.Ref().String()} }

// Ref returns the reference to the object.
func (k Object) Ref() kube.Ref {
	m := k.meta()
	return kube.Ref{APIVersion: m.APIVersion, Kind: m.Kind, Namespace: m.Metadata.Namespace, Name: m.Metadata.Name}
}

// object returns the object to send. It removes the empty status and null creation timestamps that typed API values
// produce, because the server owns those fields.
func (k Object) object() (*unstructured.Unstructured, error) {
	u := &unstructured.Unstructured{}
	if err := u.UnmarshalJSON(k.Object); err != nil {
		return nil, fmt.Errorf("%s is not a valid Kubernetes object: %w", k.ID().Name, err)
	}
	unstructured.RemoveNestedField(u.Object, "status")
	unstructured.RemoveNestedField(u.Object, "metadata", "creationTimestamp")
	unstructured.RemoveNestedField(u.Object, "spec", "template", "metadata", "creationTimestamp")
	return u, nil
}

// Observe runs a dry-run apply, unless nothing can change. It records the changed fields as a list of fieldDiff. It
// blocks a change that the API would reject, that conflicts with another object, or that removes irreplaceable Pods.
func (k Object) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	want, err := k.object()
	if err != nil {
		return resource.Observed{}, err
	}

	c, err := k.API.Open(ctx, env)
	if k.API.NotCreatedYet(err) {
		return resource.Observed{State: resource.Absent}, nil
	}
	if err != nil {
		return resource.Observed{}, err
	}

	// Objects of one kind share a single list request. Skip the dry run if that list shows the object as up to date.
	switch live, err := k.findListed(ctx, env.Memo, c, kube.RefOf(want)); {
	case err != nil:
		return resource.Observed{}, k.failed("reading", err)
	case live != nil && live.GetDeletionTimestamp() == nil && AppliedBy(kube.FieldManager, live, want):
		// Nothing changes, so live also stands for the object after the apply.
		return k.guardPods(ctx, c, resource.Observed{State: resource.Present}, live, live)
	}
	return k.observeChanges(ctx, c, want, env.Kernel.Now())
}

// observeChanges reads the object and compares it with want, by a dry run if necessary. The result holds the changed
// fields, or the reason why the change is blocked.
func (k Object) observeChanges(ctx context.Context, c *kube.Client, want *unstructured.Unstructured, now time.Time) (
	resource.Observed, error,
) {
	dryRun := func() (*unstructured.Unstructured, error) { return c.Apply(ctx, want, asDryRun) }
	live, trial, err := tryApply(ctx, c, want, kube.FieldManager, k.Ignored, dryRun)
	o := resource.Observed{State: resource.Present}
	// If live is nil, err comes from reading the object. Otherwise it comes from the dry run.
	switch refusal := kube.RefusalOf(err); {
	case live == nil && err != nil:
		return resource.Observed{}, k.failed("reading", err)
	case live == nil:
		return k.observeAbsent(ctx, c, want)
	case live.GetDeletionTimestamp() != nil:
		return observeDeletion(ctx, c, live, now), nil
	case refusal != nil:
		return k.refused(ctx, c, o, refusal), nil
	case k.hasInvalidPatch(err):
		o.Blocked = k.patchRejection(err, want) + "; to change an immutable field, delete the object with kubectl first"
		return o, nil
	case kube.IsInvalid(err):
		o.Blocked = fmt.Sprintf("%v; to change an immutable field, delete the object with kubectl first",
			k.failed("dry run of applying", err))
		return o, nil
	case err != nil:
		return resource.Observed{}, k.failed("dry run of applying", err)
	case trial == live: // no dry run was needed, because nothing changes
		return k.guardPods(ctx, c, o, live, live)
	}

	changes := objectChanges(live, trial)
	o = o.WithDetails(changes)
	if len(changes) > 0 {
		o.Blocked, err = conflict(ctx, c, want)
		if err != nil || o.Blocked != "" {
			return o, err
		}
	}
	return k.guardPods(ctx, c, o, live, trial)
}

// Diff lists each field that changes. Changes to a Pod template are disruptive because they replace the Pods.
func (k Object) Diff(o resource.Observed) []resource.Change {
	if o.State == resource.Absent {
		creation := resource.Creation()
		creation.NewImage = slices.Contains([]string{"DaemonSet", "Deployment"}, k.meta().Kind)
		return []resource.Change{creation}
	}
	if o.Value(deletedValue) != "" {
		return []resource.Change{{What: resource.WhatPresent, Old: "being deleted", New: "present",
			Why: o.Value(delayValue)}}
	}
	return lists.Map(resource.DetailsOf[[]fieldDiff](o), fieldDiff.change)
}

// Apply applies the object. If the object is being deleted, it returns a transient error until the deletion is
// complete.
func (k Object) Apply(ctx context.Context, env *resource.Env, before resource.Observed) error {
	if why := before.Value(postponedValue); why != "" {
		return resource.TransientError{Err: errors.New(why)}
	}
	want, err := k.object()
	if err != nil {
		return err
	}

	c, err := k.API.Open(ctx, env)
	if err != nil {
		return err
	}
	if err := AwaitKind(ctx, env, c, kube.RefOf(want), establishTime); err != nil {
		return k.failed("applying", err)
	}

	applied, err := k.applyKeepingIgnored(ctx, c, want)
	if kube.IsNotFound(err) && want.GetNamespace() == "" { // API servers take a moment to serve a new CRD
		return resource.TransientError{Err: k.failed("applying", err)}
	}

	beingDeleted := func(terminating kube.Ref) error {
		why := terminating.String() + " is being deleted; it is re-created once the deletion is complete"
		return resource.TransientError{Err: errors.New(c.Explain(ctx, why, env.Kernel.Now(), terminating))}
	}
	switch {
	case apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause):
		return beingDeleted(kube.NamespaceRef(want.GetNamespace()))
	case k.hasInvalidPatch(err):
		return resource.BlockedError{Reason: k.patchRejection(err, want)}
	case err != nil:
		return k.failed("applying", err)
	case applied.GetDeletionTimestamp() != nil:
		return beingDeleted(kube.RefOf(want))
	}
	return nil
}

// establishTime limits the wait for the kind of a new CustomResourceDefinition. With several API servers, a definition
// is established after 5 seconds.
const establishTime = 30 * time.Second

// AwaitKind waits until the API server serves an object's kind. After the limit, it returns a *kube.UnservedError.
func AwaitKind(ctx context.Context, env *resource.Env, c *kube.Client, r kube.Ref, limit time.Duration) error {
	why, err := resource.Poll(ctx, env, 200*time.Millisecond, limit, func(ctx context.Context) (string, error) {
		_, err := c.Kind(ctx, r.APIVersion, r.Kind)
		if kube.IsUnserved(err) {
			return "waiting for the CustomResourceDefinition of " + r.Kind + " to be established", nil
		}
		return "", err
	})
	if err == nil && why != "" {
		return &kube.UnservedError{APIVersion: r.APIVersion, Kind: r.Kind}
	}
	return err
}

// failed wraps an API error. It omits the response for a rejected Secret, which may quote the Secret's content.
func (k Object) failed(doing string, err error) error {
	if k.meta().Kind == secretKind && kube.QuotesObject(err) {
		return fmt.Errorf("%s %s: the API server rejected it; the response is not shown because it may contain the secret",
			doing, k.ID().Name)
	}
	return MarkTransient(fmt.Errorf("%s %s: %w", doing, k.ID().Name, err))
}

package kube

import (
	"context"
	"net/http"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
)

// ApplyStrict is like Apply for a user's object: it applies as the given field manager, and unknown fields are errors.
func (c *Client) ApplyStrict(ctx context.Context, object *unstructured.Unstructured, manager string, dryRun bool) (
	*unstructured.Unstructured, error,
) {
	api, err := c.resource(ctx, RefOf(object))
	if err != nil {
		return nil, err
	}
	body, err := object.MarshalJSON()
	if err != nil {
		return nil, err
	}

	o := metav1.PatchOptions{FieldManager: manager, Force: new(true), FieldValidation: metav1.FieldValidationStrict}
	if dryRun {
		o.DryRun = []string{metav1.DryRunAll}
	}
	result, err := api.Patch(ctx, object.GetName(), types.ApplyPatchType, body, o)
	rejectedByServer := status(err) != 0
	if rejectedByServer {
		// Even for a status of 500, the user's object or a webhook may be at fault. Bypass c.result, which would make
		// the pool replace this client.
		return nil, err
	}
	return c.result(result, err)
}

// IsSchemaViolation reports whether server-side apply found an unknown field, a value of the wrong type, a duplicate
// list item, or a value that it cannot parse, such as the quantity "1GB". The API server reports these as internal
// errors.
func IsSchemaViolation(err error) bool {
	return status(err) == http.StatusInternalServerError &&
		(strings.Contains(err.Error(), "failed to create typed patch object") ||
			strings.Contains(err.Error(), "unable to convert unstructured object"))
}

// DeleteUnchanged is like Delete, but fails with a conflict if the object was modified or replaced since it was read.
func (c *Client) DeleteUnchanged(ctx context.Context, object *unstructured.Unstructured) error {
	api, err := c.resource(ctx, RefOf(object))
	if err != nil {
		return err
	}

	err = api.Delete(ctx, object.GetName(), metav1.DeleteOptions{
		Preconditions: &metav1.Preconditions{
			UID: new(object.GetUID()), ResourceVersion: new(object.GetResourceVersion()),
		},
		PropagationPolicy: new(metav1.DeletePropagationBackground),
	})
	if IsNotFound(err) {
		return nil
	}
	return c.noteFailure(err)
}

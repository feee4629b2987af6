package kube

import (
	"context"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// Create creates an object as the given field manager, and returns the result. It fails if the object exists.
func (c *Client) Create(ctx context.Context, object *unstructured.Unstructured, manager string) (
	*unstructured.Unstructured, error,
) {
	api, err := c.resource(ctx, RefOf(object))
	if err != nil {
		return nil, err
	}
	return c.result(api.Create(ctx, object, metav1.CreateOptions{FieldManager: manager}))
}

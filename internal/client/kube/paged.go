package kube

import (
	"context"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Query selects the objects of a list. Its zero value selects all objects.
type Query struct {
	Labels string // "a=b,c=d"
	Fields string // "status.phase=Pending"
	// PageSize is the number of objects per request. The default is 500.
	PageSize int64
	// MaxPages is the number of pages after which the rest of the list is skipped. The default is no limit.
	MaxPages int
}

// Read decodes an object into T, which needs only the fields that the caller uses.
func Read[T any](ctx context.Context, c *Client, r Ref) (*T, error) {
	return get[T](ctx, c, r, Current)
}

// Visit decodes each selected object of a kind into T, and calls do for it. It keeps one page in memory.
func Visit[T any](ctx context.Context, c *Client, of Ref, q Query, do func(*T)) error {
	o := metav1.ListOptions{LabelSelector: q.Labels, FieldSelector: q.Fields, Limit: pageSize}
	if q.PageSize > 0 {
		o.Limit = q.PageSize
	}
	for pages := 1; ; pages++ {
		p, err := list[T](ctx, c, of, o)
		if err != nil {
			return err
		}
		for _, item := range p.Items {
			do(item)
		}
		if o.Continue = p.Metadata.Continue; o.Continue == "" || pages == q.MaxPages {
			return nil
		}
	}
}

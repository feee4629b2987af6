package kube

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/rest"
)

// pageSize is the number of objects per page, as in kubectl.
const pageSize = 500

// Query selects the objects of a list. Its zero value selects all objects.
type Query struct {
	Labels string // "a=b,c=d"
	Fields string // "status.phase=Pending"
	Read   Freshness
	// NotOlderThan is the oldest resource version that a Cached read may return. The default is any.
	NotOlderThan string
	// PageSize is the number of objects per request. The default is 500.
	PageSize int
	// Limit is the number of objects after which the list ends with ErrTruncated. The default is no limit.
	Limit int
}

// ErrTruncated reports that a list ended at the limit of its Query, and may have further objects.
var ErrTruncated = errors.New("too many objects")

// Visit calls do for each object that q selects among those with the kind and namespace of the given Ref. An empty
// namespace selects all namespaces. Visit keeps one page in memory. All other functions that list objects call it.
//
// T needs only the fields that the caller uses. If it is metav1.PartialObjectMetadata, the server sends only metadata.
//
// Without an error, each object that existed throughout the call was visited exactly once. With an error, any number
// of objects may have been visited, and nothing is known about the others.
func (c *Client) Visit[T any](ctx context.Context, of Ref, q Query, do func(*T)) error {
	of.Name = ""
	token := "" // continue token of the next page
	visited := 0
	for {
		request, err := c.request(ctx, of, token)
		if err != nil {
			return err
		}

		p, err := readPage[T](ctx, q.selectPage(request, q.nextPageSize(visited), token))
		// If the continue token has expired, the error carries a new one for the rest of the list.
		if newToken := resumeToken(err); newToken != "" && newToken != token {
			token = newToken
			continue
		}
		if err != nil {
			return c.noteFailure(err)
		}

		for _, item := range p.Items {
			if item != nil { // an aggregated API may send anything
				do(item)
			}
		}

		token = p.Metadata.Continue
		visited += len(p.Items)
		if token == "" {
			return nil
		}
		if q.Limit > 0 && visited >= q.Limit {
			return fmt.Errorf("%w: only the first %d were read", ErrTruncated, visited)
		}
	}
}

// nextPageSize returns the number of objects to request next, so that the list does not exceed its limit.
func (q Query) nextPageSize(visited int) int {
	size := cmp.Or(q.PageSize, pageSize)
	if q.Limit > 0 {
		return min(size, q.Limit-visited)
	}
	return size
}

// selectPage sets the parameters of the request for one page. The continue token is empty for the first page.
func (q Query) selectPage(request *rest.Request, size int, token string) *rest.Request {
	params := map[string]string{
		"labelSelector": q.Labels, "fieldSelector": q.Fields, "limit": strconv.Itoa(size), "continue": token,
	}
	if q.Read == Cached && token == "" {
		// "Not older than 1" accepts any version, so the API server may answer from its cache. The usual way to allow
		// that, resourceVersion=0, would make the server ignore the limit.
		params["resourceVersion"] = cmp.Or(q.NotOlderThan, "1")
		params["resourceVersionMatch"] = string(metav1.ResourceVersionMatchNotOlderThan)
	}

	for name, value := range params {
		if value != "" {
			request.Param(name, value)
		}
	}
	return request
}

// resumeToken returns the token with which a list goes on after its continue token has expired, or "" for any other
// error. A token expires when etcd compacts its revision. The new one reads the remaining keys at the latest revision.
func resumeToken(err error) string {
	if s, ok := errors.AsType[*apierrors.StatusError](err); ok && s.ErrStatus.Code == http.StatusGone {
		return s.ErrStatus.Continue
	}
	return ""
}

// First returns the first selected object of a kind, or nil if there is none.
func (c *Client) First[T any](ctx context.Context, of Ref, q Query) (*T, error) {
	var first *T
	q.Limit = 1
	err := c.Visit(ctx, of, q, func(object *T) { first = cmp.Or(first, object) })
	if first != nil {
		return first, nil
	}
	return nil, err
}

// collect returns what keep returns for each selected object. It never returns a part of a list.
func collect[T, K any](ctx context.Context, c *Client, of Ref, q Query, keep func(*T) K) ([]K, error) {
	var all []K
	if err := c.Visit(ctx, of, q, func(object *T) { all = append(all, keep(object)) }); err != nil {
		return nil, err
	}
	return all, nil
}

// List returns the objects of a kind that match a label selector ("a=b,c=d"). It holds them all in memory, so use Visit
// for objects whose number grows with the cluster.
func (c *Client) List(ctx context.Context, of Ref, labels string) ([]unstructured.Unstructured, error) {
	return collect(ctx, c, of, Query{Labels: labels}, of.unstructured)
}

// Each is like Visit for all objects of a kind, without a Go type.
func (c *Client) Each(ctx context.Context, of Ref, do func(*unstructured.Unstructured)) error {
	return c.Visit(ctx, of, Query{}, func(fields *map[string]any) { do(new(of.unstructured(fields))) })
}

// unstructured returns an item of a list with its apiVersion and kind, which the server may omit.
func (r Ref) unstructured(fields *map[string]any) unstructured.Unstructured {
	u := unstructured.Unstructured{Object: *fields}
	u.SetAPIVersion(r.APIVersion)
	u.SetKind(r.Kind)
	return u
}

// ListMetadata returns the metadata of the selected objects of a kind. Use it for objects that can be large.
func (c *Client) ListMetadata(ctx context.Context, of Ref, q Query) ([]metav1.ObjectMeta, error) {
	return collect(ctx, c, of, q, func(o *metav1.PartialObjectMetadata) metav1.ObjectMeta { return o.ObjectMeta })
}

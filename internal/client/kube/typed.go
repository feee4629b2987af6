package kube

import (
	"context"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// Freshness tells whether a read may return stale objects.
type Freshness int

const (
	// Current reads the latest version.
	Current Freshness = iota
	// Cached reads from the API server's cache, which may be slightly stale. It is cheap for the server and does not
	// touch etcd, so use it for polling.
	Cached
)

// cached is the resource version that accepts any version (Kubernetes API concepts, "Resource versions").
const cached = "0"

// Node reads a Node.
func (c *Client) Node(ctx context.Context, name string, f Freshness) (*corev1.Node, error) {
	return get[corev1.Node](ctx, c, NodeRef(name), f)
}

// Nodes returns all Nodes, without their managed fields and images, which make up most of their size.
func (c *Client) Nodes(ctx context.Context, f Freshness) ([]*corev1.Node, error) {
	return collect(ctx, c, NodeRef(""), Query{Read: f}, func(n *corev1.Node) *corev1.Node {
		n.ManagedFields = nil
		n.Status.Images = nil
		return n
	})
}

// EachNode calls do for the Nodes that match a field selector, which may be empty.
func (c *Client) EachNode(ctx context.Context, fields string, do func(*corev1.Node)) error {
	return c.Visit(ctx, NodeRef(""), Query{Fields: fields}, do)
}

// Pods returns the Pods in a namespace that match a label selector ("a=b,c=d"), without their managed fields.
func (c *Client) Pods(ctx context.Context, namespace, labels string, f Freshness) ([]*corev1.Pod, error) {
	return collect(ctx, c, PodRef(namespace, ""), Query{Labels: labels, Read: f}, withoutManagedFields[*corev1.Pod])
}

// PodsOn is like Pods for the Pods of all namespaces that are bound to a node. API servers have an index for this.
func (c *Client) PodsOn(ctx context.Context, node string) ([]*corev1.Pod, error) {
	return collect(ctx, c, PodRef("", ""), Query{Fields: "spec.nodeName=" + node}, withoutManagedFields[*corev1.Pod])
}

// PodsVersion returns the current resource version of the list of all Pods.
func (c *Client) PodsVersion(ctx context.Context) (string, error) {
	request, err := c.request(ctx, PodRef("", ""), noToken)
	if err != nil {
		return "", err
	}
	p, err := readPage[corev1.Pod](ctx, Query{}.selectPage(request, 1, noToken))
	return p.Metadata.ResourceVersion, c.noteFailure(err)
}

// PodsOnSince is like PodsOn, but accepts any state since a result of PodsVersion. For each current list, the API
// server waits up to 100 ms until etcd confirms that its cache is up to date.
func (c *Client) PodsOnSince(ctx context.Context, node, version string) ([]*corev1.Pod, error) {
	query := Query{Fields: "spec.nodeName=" + node, Read: Cached, NotOlderThan: version}
	return collect(ctx, c, PodRef("", ""), query, withoutManagedFields[*corev1.Pod])
}

// EachPod is like EachNode for the Pods of all namespaces. A field selector looks like "status.phase=Running".
func (c *Client) EachPod(ctx context.Context, fields string, do func(*corev1.Pod)) error {
	return c.Visit(ctx, PodRef("", ""), Query{Fields: fields}, do)
}

// Budgets returns the PodDisruptionBudgets of a namespace, or of all if it is empty, without their managed fields.
func (c *Client) Budgets(ctx context.Context, namespace string) ([]*policyv1.PodDisruptionBudget, error) {
	return collect(ctx, c, Ref{APIVersion: "policy/v1", Kind: "PodDisruptionBudget", Namespace: namespace}, Query{},
		withoutManagedFields[*policyv1.PodDisruptionBudget])
}

func withoutManagedFields[T metav1.Object](object T) T {
	object.SetManagedFields(nil)
	return object
}

// ConfigMap reads a ConfigMap.
func (c *Client) ConfigMap(ctx context.Context, namespace, name string) (*corev1.ConfigMap, error) {
	return get[corev1.ConfigMap](ctx, c, Ref{"v1", "ConfigMap", namespace, name}, Current)
}

// Secret reads a Secret.
func (c *Client) Secret(ctx context.Context, namespace, name string) (*corev1.Secret, error) {
	return get[corev1.Secret](ctx, c, Ref{"v1", "Secret", namespace, name}, Current)
}

// Read decodes an object into T, which needs only the fields that the caller uses.
func (c *Client) Read[T any](ctx context.Context, r Ref) (*T, error) {
	return get[T](ctx, c, r, Current)
}

// GetMetadata is like Get, but the server sends only the object's metadata. Use it for objects that can be large.
func (c *Client) GetMetadata(ctx context.Context, r Ref) (*unstructured.Unstructured, error) {
	partial, err := get[onlyMetadata](ctx, c, r, Current)
	if err != nil {
		return nil, err
	}
	return &unstructured.Unstructured{Object: map[string]any{"apiVersion": r.APIVersion, "kind": r.Kind,
		"metadata": partial.Metadata}}, nil
}

type onlyMetadata struct {
	Metadata map[string]any `json:"metadata"`
}

// get reads one object and decodes it into T. If T is onlyMetadata, the server sends only the metadata.
func get[T any](ctx context.Context, c *Client, r Ref, freshness Freshness) (*T, error) {
	if r.Name == "" { // the server would respond with a list
		return nil, fmt.Errorf("cannot read a %s without a name", r.Kind)
	}
	request, err := c.request(ctx, r, noToken)
	if err != nil {
		return nil, err
	}
	if freshness == Cached {
		request.Param("resourceVersion", cached)
	}

	var object T
	accept := acceptJSON
	if _, partial := any(&object).(*onlyMetadata); partial {
		accept = acceptOneMetadata
	}
	if err := readJSON(ctx, request, accept, &object); err != nil {
		return nil, c.noteFailure(err)
	}
	return &object, nil
}

// IsTerminated reports whether a Pod has succeeded or failed and will not run again.
func IsTerminated(pod *corev1.Pod) bool {
	return pod.Status.Phase == corev1.PodSucceeded || pod.Status.Phase == corev1.PodFailed
}

// CompareNames orders Pods by namespace and name.
func CompareNames(a, b *corev1.Pod) int { return strings.Compare(NameOf(a), NameOf(b)) }

package kube

import (
	"context"
	"fmt"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/json"
	"k8s.io/client-go/rest"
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

func (f Freshness) resourceVersion() string {
	if f == Cached {
		return cached
	}
	return ""
}

// pageSize is the number of objects per page, as in kubectl.
const pageSize = 500

// Node reads a Node.
func (c *Client) Node(ctx context.Context, name string, f Freshness) (*corev1.Node, error) {
	return get[corev1.Node](ctx, c, NodeRef(name), f)
}

// Nodes returns all Nodes.
func (c *Client) Nodes(ctx context.Context, f Freshness) ([]*corev1.Node, error) {
	l, err := list[corev1.Node](ctx, c, NodeRef(""), metav1.ListOptions{ResourceVersion: f.resourceVersion()})
	return l.Items, err
}

// EachNode calls do for the Nodes that match a field selector, which may be empty. It lists them in pages.
func (c *Client) EachNode(ctx context.Context, fields string, do func(*corev1.Node)) error {
	return each(ctx, c, NodeRef(""), fields, do)
}

// Pods returns the Pods in a namespace that match a label selector ("a=b,c=d").
func (c *Client) Pods(ctx context.Context, namespace, labels string, f Freshness) ([]*corev1.Pod, error) {
	l, err := list[corev1.Pod](ctx, c, PodRef(namespace, ""),
		metav1.ListOptions{LabelSelector: labels, ResourceVersion: f.resourceVersion()})
	return l.Items, err
}

// PodsOn returns the Pods of all namespaces that are bound to a node. The server filters them, because a cluster may
// have a hundred thousand others.
func (c *Client) PodsOn(ctx context.Context, node string) ([]*corev1.Pod, error) {
	l, err := list[corev1.Pod](ctx, c, PodRef("", ""), metav1.ListOptions{FieldSelector: "spec.nodeName=" + node})
	return l.Items, err
}

// EachPod is like EachNode for the Pods of all namespaces. A field selector looks like "status.phase=Running".
func (c *Client) EachPod(ctx context.Context, fields string, do func(*corev1.Pod)) error {
	return each(ctx, c, PodRef("", ""), fields, do)
}

// Budgets returns the PodDisruptionBudgets of all namespaces.
func (c *Client) Budgets(ctx context.Context) ([]*policyv1.PodDisruptionBudget, error) {
	l, err := list[policyv1.PodDisruptionBudget](ctx, c, Ref{APIVersion: "policy/v1", Kind: "PodDisruptionBudget"},
		metav1.ListOptions{})
	return l.Items, err
}

// ConfigMap reads a ConfigMap.
func (c *Client) ConfigMap(ctx context.Context, namespace, name string) (*corev1.ConfigMap, error) {
	return get[corev1.ConfigMap](ctx, c, Ref{"v1", "ConfigMap", namespace, name}, Current)
}

// EachConfigMap is like EachNode for the ConfigMaps of all namespaces.
func (c *Client) EachConfigMap(ctx context.Context, fields string, do func(*corev1.ConfigMap)) error {
	return each(ctx, c, Ref{APIVersion: "v1", Kind: "ConfigMap"}, fields, do)
}

// Secret reads a Secret.
func (c *Client) Secret(ctx context.Context, namespace, name string) (*corev1.Secret, error) {
	return get[corev1.Secret](ctx, c, Ref{"v1", "Secret", namespace, name}, Current)
}

// EachSecret is like EachNode for the Secrets of all namespaces.
func (c *Client) EachSecret(ctx context.Context, fields string, do func(*corev1.Secret)) error {
	return each(ctx, c, Ref{APIVersion: "v1", Kind: "Secret"}, fields, do)
}

func get[T any](ctx context.Context, c *Client, r Ref, f Freshness) (*T, error) {
	if r.Name == "" { // the server would respond with a list
		return nil, fmt.Errorf("cannot read a %s without a name", r.Kind)
	}
	var object T
	if err := c.read(ctx, r, metav1.ListOptions{ResourceVersion: f.resourceVersion()}, &object); err != nil {
		return nil, err
	}
	return &object, nil
}

// page is the response to a list request. Its items have no apiVersion or kind.
type page[T any] struct {
	Metadata metav1.ListMeta `json:"metadata"`
	Items    []*T            `json:"items"`
}

func list[T any](ctx context.Context, c *Client, of Ref, o metav1.ListOptions) (page[T], error) {
	var p page[T]
	if err := c.read(ctx, of, o, &p); err != nil {
		return page[T]{}, err
	}
	return p, nil
}

func each[T any](ctx context.Context, c *Client, of Ref, fields string, do func(*T)) error {
	for o := (metav1.ListOptions{Limit: pageSize, FieldSelector: fields}); ; {
		p, err := list[T](ctx, c, of, o)
		if err != nil {
			return err
		}
		for _, item := range p.Items {
			do(item)
		}
		if o.Continue = p.Metadata.Continue; o.Continue == "" {
			return nil
		}
	}
}

// read decodes an object or a list straight from the response. Converting it from an unstructured object would cost
// more, and client-go's typed clients would link every API group into the agent.
func (c *Client) read(ctx context.Context, r Ref, o metav1.ListOptions, into any) error {
	k, err := c.kindOf(ctx, r)
	if err != nil {
		return err
	}
	request := c.rest.Get().AbsPath(apiPath(k.APIVersion)).NamespaceIfScoped(r.Namespace, r.Namespace != "").
		Resource(k.Plural).SetHeader("Accept", "application/json")
	if r.Name != "" {
		request.Name(r.Name)
	}
	setOptions(request, o)
	result := request.Do(ctx)
	if err := result.Error(); err != nil {
		return c.noteFailure(err)
	}
	body, _ := result.Raw() // the error was checked above
	return c.noteFailure(json.Unmarshal(body, into))
}

func setOptions(request *rest.Request, o metav1.ListOptions) {
	for name, value := range map[string]string{"labelSelector": o.LabelSelector, "fieldSelector": o.FieldSelector,
		"resourceVersion": o.ResourceVersion, "continue": o.Continue} {
		if value != "" {
			request.Param(name, value)
		}
	}
	if o.Limit > 0 {
		request.Param("limit", strconv.FormatInt(o.Limit, 10))
	}
}

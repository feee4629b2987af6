package kube

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apimachinery/pkg/util/json"
	"k8s.io/client-go/rest"
)

// Values of the Accept header. A server that cannot send the first format sends whole objects as JSON.
const (
	acceptJSON        = runtime.ContentTypeJSON
	acceptMetadata    = "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1," + acceptJSON
	acceptOneMetadata = "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1," + acceptJSON
	acceptProtobuf    = runtime.ContentTypeProtobuf + "," + acceptJSON
)

// readCodecs decodes errors and lists of Nodes and Pods, from JSON or protobuf. client-go's own scheme would link every
// API group into the agent.
func readCodecs() runtime.NegotiatedSerializer {
	scheme := runtime.NewScheme()
	scheme.AddKnownTypes(corev1.SchemeGroupVersion, &corev1.NodeList{}, &corev1.PodList{})
	metav1.AddToGroupVersion(scheme, corev1.SchemeGroupVersion)
	return serializer.NewCodecFactory(scheme).WithoutConversion()
}

// noToken is the continue token of a single object, and of the first page of a list.
const noToken = ""

// request returns a GET request for an object, or for a list if the name is empty.
func (c *Client) request(ctx context.Context, r Ref, token string) (*rest.Request, error) {
	k, err := c.kindOf(ctx, r)
	if err != nil {
		return nil, err
	}
	reader := c.reader
	if token != noToken {
		reader = c.bulkReader
	}
	request := reader.Get().AbsPath(apiPath(k.APIVersion)).NamespaceIfScoped(r.Namespace, r.Namespace != "").
		Resource(k.Plural)
	if r.Name != "" {
		request.Name(r.Name)
	}
	return request, nil
}

// readJSON decodes a response straight into a Go type. Converting it from an unstructured object would cost more.
func readJSON(ctx context.Context, request *rest.Request, accept string, into any) error {
	result := request.SetHeader("Accept", accept).Do(ctx)
	if err := result.Error(); err != nil {
		return err
	}
	body, _ := result.Raw() // the error was checked above
	return json.Unmarshal(body, into)
}

// page is the response to a list request. Its items may lack apiVersion and kind.
type page[T any] struct {
	Metadata metav1.ListMeta `json:"metadata"`
	Items    []*T            `json:"items"`
}

// readPage reads a page in the cheapest format that T allows. Nodes and Pods are the most numerous large objects, and
// protobuf costs both sides a fraction of JSON's CPU time.
func readPage[T any](ctx context.Context, request *rest.Request) (p page[T], err error) {
	accept := acceptJSON
	switch typed := any(&p).(type) {
	case *page[metav1.PartialObjectMetadata]:
		accept = acceptMetadata
	case *page[corev1.Node]:
		var l corev1.NodeList
		err := request.SetHeader("Accept", acceptProtobuf).Do(ctx).Into(&l)
		*typed = pageOf(l.ListMeta, l.Items)
		return p, err
	case *page[corev1.Pod]:
		var l corev1.PodList
		err := request.SetHeader("Accept", acceptProtobuf).Do(ctx).Into(&l)
		*typed = pageOf(l.ListMeta, l.Items)
		return p, err
	}
	err = readJSON(ctx, request, accept, &p)
	return p, err
}

// pageOf copies each item, so that a caller that keeps one does not keep its whole page in memory.
func pageOf[T any](metadata metav1.ListMeta, items []T) page[T] {
	p := page[T]{Metadata: metadata, Items: make([]*T, len(items))}
	for i := range items {
		p.Items[i] = new(items[i])
	}
	return p
}

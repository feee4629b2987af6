package kube

import (
	"cmp"
	"context"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/json"
)

// metadataOnly asks the server to omit everything but the metadata of a list's items, if it can.
const metadataOnly = "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1,application/json"

// ListMetadata returns the metadata of the selected objects of a kind. Use it for objects that can be large.
func (c *Client) ListMetadata(ctx context.Context, of Ref, q Query) ([]metav1.ObjectMeta, error) {
	k, err := c.kindOf(ctx, of)
	if err != nil {
		return nil, err
	}
	var all []metav1.ObjectMeta
	o := metav1.ListOptions{LabelSelector: q.Labels, FieldSelector: q.Fields, Limit: cmp.Or(q.PageSize, pageSize)}
	for pages := 1; ; pages++ {
		request := c.rest.Get().AbsPath(apiPath(k.APIVersion)).NamespaceIfScoped(of.Namespace, of.Namespace != "").
			Resource(k.Plural).SetHeader("Accept", metadataOnly)
		setOptions(request, o)
		result := request.Do(ctx)
		if err := result.Error(); err != nil {
			return nil, c.noteFailure(err)
		}
		body, _ := result.Raw() // the error was checked above
		var p metav1.PartialObjectMetadataList
		if err := json.Unmarshal(body, &p); err != nil {
			return nil, err
		}
		for _, item := range p.Items {
			all = append(all, item.ObjectMeta)
		}
		if o.Continue = p.Continue; o.Continue == "" || pages == q.MaxPages {
			return all, nil
		}
	}
}

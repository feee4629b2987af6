package kube

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/version"
)

// builtInVersions returns the API versions that the API server itself serves, without those of custom resources and
// aggregated APIs. The core group comes first, because Events are stored under it and not under events.k8s.io.
func (c *Client) builtInVersions(ctx context.Context) ([]schema.GroupVersion, error) {
	// The API server puts this label on the APIServices of its own groups. They are named VERSION.GROUP.
	services, err := c.List(ctx, Ref{APIVersion: "apiregistration.k8s.io/v1", Kind: "APIService"},
		"kube-aggregator.kubernetes.io/automanaged=onstart")
	if err != nil {
		return nil, err
	}

	// apiregistration.k8s.io has no APIService of its own.
	versions := []schema.GroupVersion{{Version: "v1"}, {Group: "apiregistration.k8s.io", Version: "v1"}}
	for _, s := range services {
		if name, group, _ := strings.Cut(s.GetName(), "."); group != "" { // the core group is already listed
			versions = append(versions, schema.GroupVersion{Group: group, Version: name})
		}
	}
	return versions, nil
}

// BuiltInResources discovers the resources that the API server itself serves, with their Group and Version set. A
// resource is listed for each of its versions, the most stable one first. Subresources are omitted.
func (c *Client) BuiltInResources(ctx context.Context) ([]metav1.APIResource, error) {
	versions, err := c.builtInVersions(ctx)
	if err != nil {
		return nil, err
	}
	slices.SortStableFunc(versions, func(a, b schema.GroupVersion) int {
		return cmp.Or(cmp.Compare(a.Group, b.Group), version.CompareKubeAwareVersionStrings(b.Version, a.Version))
	})

	var all []metav1.APIResource
	for _, v := range versions {
		resources, err := c.discover(ctx, v)
		if err != nil {
			return nil, c.noteFailure(fmt.Errorf("discovering the resources of %s: %w", v, err))
		}
		for _, r := range resources {
			if !strings.Contains(r.Name, "/") {
				r.Group = v.Group
				r.Version = v.Version
				all = append(all, r)
			}
		}
	}
	return all, nil
}

// BuiltIn discovers the patchable resources that the API server itself serves, by plural name. It omits custom
// resources and aggregated APIs, which may have the same names.
func (c *Client) BuiltIn(ctx context.Context) (map[string]schema.GroupVersionResource, error) {
	resources, err := c.BuiltInResources(ctx)
	if err != nil {
		return nil, err
	}

	byPlural := map[string]schema.GroupVersionResource{}
	for _, r := range resources {
		if _, known := byPlural[r.Name]; !known && slices.Contains(r.Verbs, "patch") {
			byPlural[r.Name] = schema.GroupVersionResource{Group: r.Group, Version: r.Version, Resource: r.Name}
		}
	}
	return byPlural, nil
}

// discover lists the resources of an API version, or none if it is not served.
func (c *Client) discover(ctx context.Context, v schema.GroupVersion) ([]metav1.APIResource, error) {
	root := "/apis/"
	if v.Group == "" {
		root = "/api/"
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+c.Server+root+v.String(), nil)
	if err != nil {
		return nil, err
	}
	response, err := c.http.Do(request)
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }()

	switch response.StatusCode {
	case http.StatusNotFound:
		return nil, nil
	case http.StatusOK:
		var list metav1.APIResourceList
		err := json.NewDecoder(response.Body).Decode(&list)
		return list.APIResources, err
	}
	return nil, errors.New(response.Status)
}

// Rewrite sends a no-op update for an object of any resource. The API server stores the object again if it was not
// encrypted with the current write key (GuaranteedUpdate in k8s.io/apiserver/pkg/storage/etcd3). This also works for
// immutable objects.
func (c *Client) Rewrite(ctx context.Context, of schema.GroupVersionResource, namespace, name string) error {
	_, err := c.dynamic.Resource(of).Namespace(namespace).Patch(ctx, name, types.MergePatchType, []byte("{}"),
		metav1.PatchOptions{FieldManager: FieldManager})
	return c.noteFailure(err)
}

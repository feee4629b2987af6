package kube

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/json"
	"k8s.io/apimachinery/pkg/util/validation"
)

// UnservedError reports that the API server does not serve a kind, usually because its CustomResourceDefinition is
// missing or not established yet. IsNotFound is true for it, because no object of the kind can be read.
type UnservedError struct{ APIVersion, Kind string }

func (e *UnservedError) Error() string {
	return fmt.Sprintf("the API server has no kind %s in %s", e.Kind, e.APIVersion)
}

// Unwrap returns the response that the server gives to requests for objects of the kind.
func (e *UnservedError) Unwrap() error {
	return &apierrors.StatusError{ErrStatus: metav1.Status{Status: metav1.StatusFailure, Code: http.StatusNotFound,
		Reason: metav1.StatusReasonNotFound, Message: e.Error()}}
}

// IsUnserved reports whether err is an *UnservedError.
func IsUnserved(err error) bool {
	_, unserved := errors.AsType[*UnservedError](err)
	return unserved
}

// discoveryCache holds the kinds that the server listed, by API version and name.
type discoveryCache struct {
	mu    sync.Mutex
	kinds map[string]map[string]Kind
}

// Kind returns the resource name and scope of any kind, or an *UnservedError. Kinds that Kubewright knows need no
// request. For others it queries only their group version, so an unavailable aggregated API affects only its own kinds.
// A kind that was not found is queried again on each call.
func (c *Client) Kind(ctx context.Context, apiVersion, kind string) (Kind, error) {
	if k, err := KindOf(apiVersion, kind); err == nil {
		return k, nil
	}
	c.discovered.mu.Lock()
	k, found := c.discovered.kinds[apiVersion][kind]
	c.discovered.mu.Unlock()
	if found {
		return k, nil
	}

	served, err := c.servedKinds(ctx, apiVersion)
	if err != nil {
		return Kind{}, err
	}
	c.discovered.mu.Lock()
	defer c.discovered.mu.Unlock()

	if c.discovered.kinds == nil {
		c.discovered.kinds = map[string]map[string]Kind{}
	}
	c.discovered.kinds[apiVersion] = served
	k, found = served[kind]
	if !found {
		return Kind{}, &UnservedError{APIVersion: apiVersion, Kind: kind}
	}
	return k, nil
}

// KindInAnyVersion is like Kind, but falls back to the other versions of the API group.
func (c *Client) KindInAnyVersion(ctx context.Context, apiVersion, kind string) (Kind, error) {
	k, lookupErr := c.Kind(ctx, apiVersion, kind)
	group := schema.FromAPIVersionAndKind(apiVersion, kind).Group
	// The core group has only one version, and an invalid apiVersion must not become part of a request path.
	if !IsUnserved(lookupErr) || group == "" || !validAPIVersion(apiVersion) {
		return k, lookupErr
	}
	var apiGroup metav1.APIGroup
	if err := c.readDiscovery(ctx, "/apis/"+group, &apiGroup); err != nil {
		return Kind{}, fmt.Errorf("listing the versions of %s: %w", group, err)
	}

	for _, v := range apiGroup.Versions {
		if k, err := c.Kind(ctx, v.GroupVersion, kind); !IsUnserved(err) {
			return k, err
		}
	}
	return Kind{}, lookupErr
}

// servedKinds returns the kinds of a group version by name, or none if the server does not have that version.
func (c *Client) servedKinds(ctx context.Context, apiVersion string) (map[string]Kind, error) {
	if !validAPIVersion(apiVersion) {
		return nil, nil
	}
	var list metav1.APIResourceList
	if err := c.readDiscovery(ctx, apiPath(apiVersion), &list); err != nil {
		return nil, fmt.Errorf("listing the kinds of %s: %w", apiVersion, err)
	}

	served := map[string]Kind{}
	for _, r := range list.APIResources {
		if !strings.Contains(r.Name, "/") { // subresources repeat their parent's kind
			served[r.Kind] = Kind{APIVersion: apiVersion, Kind: r.Kind, Plural: r.Name, Namespaced: r.Namespaced}
		}
	}
	return served, nil
}

// readDiscovery decodes a discovery document. It leaves into unchanged if there is no such document.
func (c *Client) readDiscovery(ctx context.Context, path string, into any) error {
	result := c.rest.Get().AbsPath(path).SetHeader("Accept", "application/json").MaxRetries(0).Do(ctx)
	switch err := result.Error(); {
	case IsNotFound(err):
		return nil
	case status(err) != 0: // an aggregated API can fail while the API server is healthy
		return err
	case err != nil:
		return c.noteFailure(err)
	}
	body, _ := result.Raw() // the error was checked above
	return json.Unmarshal(body, into)
}

// validAPIVersion reports whether a user's apiVersion can be part of a request path.
func validAPIVersion(apiVersion string) bool {
	gv, err := schema.ParseGroupVersion(apiVersion)
	return err == nil && gv.String() == apiVersion && len(validation.IsDNS1123Label(gv.Version)) == 0 &&
		(gv.Group == "" || len(validation.IsDNS1123Subdomain(gv.Group)) == 0)
}

// apiPath returns the request path of a group version.
func apiPath(apiVersion string) string {
	if strings.Contains(apiVersion, "/") {
		return "/apis/" + apiVersion
	}
	return "/api/" + apiVersion
}

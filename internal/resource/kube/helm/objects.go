package helm

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// helmManager is Helm's field manager.
const helmManager = "helm"

// The annotations with which Helm marks the objects of a release.
const (
	releaseAnnotation   = "meta.helm.sh/release-name"
	namespaceAnnotation = "meta.helm.sh/release-namespace"
)

// policyAnnotation protects an object from deletion by Helm if its value is "keep".
const policyAnnotation = "helm.sh/resource-policy"

// object is an object from a chart.
type object struct {
	*unstructured.Unstructured
	// source is the path of the file in the chart: "web/templates/service.yaml".
	source string
	// manager is the field manager that applies the object.
	manager string
}

func (o object) ref() kube.Ref { return kube.RefOf(o.Unstructured) }

// name returns the kind, namespace and name for messages.
func (o object) name() string { return kube.OneLine(o.ref().String()) }

// sameAs reports whether two objects are the same in the cluster, whatever their API versions.
func (o object) sameAs(other object) bool {
	return o.GroupVersionKind().GroupKind() == other.GroupVersionKind().GroupKind() &&
		o.GetNamespace() == other.GetNamespace() && o.GetName() == other.GetName()
}

// failed describes a failed request for the object, without its secrets.
func (o object) failed(err error, hide redactor) string {
	return fmt.Sprintf("%s (%s): %s", o.name(), o.source, hide.text(kubeapi.SafeMessage(err, o.Unstructured)))
}

// documents splits YAML as Helm does.
func documents(text string) []string { return regexp.MustCompile(`(?m)^---[ \t]*`).Split(text, -1) }

// parseObjects returns the objects in a YAML text. It flattens lists, and omits objects with a generated name, which
// cannot be found again. Of duplicates it returns the last, because that one takes effect. If objects are invalid, it
// returns the valid ones together with the first error. source names the text in messages, and manager is the field
// manager with which the objects are applied.
func parseObjects(text, source, manager string) (all []object, invalid error) {
	index := map[kube.Ref]int{}
	for _, document := range documents(text) {
		// Helm starts each rendered document with a comment that names its template.
		if comment, found := strings.CutPrefix(strings.TrimSpace(document), "# Source: "); found {
			path, _, _ := strings.Cut(comment, "\n")
			source = kube.OneLine(path)
		}
		items, err := parseDocument(document)
		if err != nil && invalid == nil {
			invalid = fmt.Errorf("%s: %w", source, err)
		}

		for _, u := range items {
			o := object{Unstructured: u, source: source, manager: manager}
			if i, duplicate := index[o.ref()]; duplicate {
				all[i] = o
				continue
			}
			index[o.ref()] = len(all)
			all = append(all, o)
		}
	}
	return all, invalid
}

// parseDocument returns the object in a YAML document, or the items if it is a list. It omits objects with a generated
// name. If objects are invalid, it returns the valid ones together with the first error.
func parseDocument(document string) (objects []*unstructured.Unstructured, invalid error) {
	text, err := yaml.YAMLToJSON([]byte(document))
	if err != nil { // the message may quote a secret, so keep only its line number
		return nil, fmt.Errorf("invalid YAML%s", regexp.MustCompile(` line \d+`).FindString(err.Error()))
	}

	var fields map[string]json.RawMessage
	if json.Unmarshal(text, &fields) != nil {
		return nil, errors.New("a document is not a Kubernetes object")
	}
	// An empty document has no objects. Any other is a single object, unless it has a list of items.
	var items []json.RawMessage
	if len(fields) > 0 {
		isList := json.Unmarshal(fields["items"], &items) == nil
		if !isList {
			items = []json.RawMessage{text}
		}
	}

	for _, item := range items {
		var head struct {
			Metadata struct{ Name, GenerateName string }
		}
		if json.Unmarshal(item, &head) == nil && head.Metadata.Name == "" && head.Metadata.GenerateName != "" {
			continue
		}
		u, err := kubeapi.UserObject(item)
		if err != nil {
			invalid = cmp.Or(invalid, err)
			continue
		}
		objects = append(objects, u)
	}
	return objects, invalid
}

// releaseObjects returns the objects of a manifest as Helm applies them: with its marks, and in the release's namespace
// unless they name another. Like parseObjects, it returns the valid objects even if there is an error.
func releaseObjects(ctx context.Context, c *kube.Client, namespace, name, manifest string) ([]object, error) {
	objects, err := parseObjects(manifest, "the manifest", helmManager)
	if err != nil {
		err = fmt.Errorf("reading release %s: %w", name, err)
	}
	for _, o := range objects {
		o.SetLabels(with(o.GetLabels(), map[string]string{kubeapi.ManagedByLabel: "Helm"}))
		o.SetAnnotations(with(o.GetAnnotations(),
			map[string]string{releaseAnnotation: name, namespaceAnnotation: namespace}))
		// An object of a kind that cannot be looked up fails later, when it is read or applied.
		_ = o.place(ctx, c, namespace)
	}
	return objects, err
}

// place gives the object the default namespace if it needs one, and removes the namespace of a cluster-scoped object.
func (o object) place(ctx context.Context, c *kube.Client, namespace string) error {
	k, err := c.Kind(ctx, o.GetAPIVersion(), o.GetKind())
	switch {
	case err != nil:
		return err
	case !k.Namespaced:
		o.SetNamespace("")
	case o.GetNamespace() == "":
		o.SetNamespace(namespace)
	}
	return nil
}

// with returns a copy of a map with more entries.
func with(m, more map[string]string) map[string]string {
	merged := map[string]string{}
	maps.Copy(merged, m)
	maps.Copy(merged, more)
	return merged
}

// withoutUnserved removes the objects of kinds that the API server no longer serves from a manifest. Helm refuses to
// upgrade or uninstall a release that has any.
func withoutUnserved(ctx context.Context, c *kube.Client, manifest string) (string, error) {
	all := documents(manifest)
	var served []string
	unservedKinds := map[kube.Ref]bool{} // has an entry for each kind that was probed
	for _, document := range all {
		items, _ := parseDocument(document) // Helm reports invalid documents
		// A document is dropped only if it has objects, and all are unserved.
		allUnserved := len(items) > 0
		for _, u := range items {
			kind := kube.Ref{APIVersion: u.GetAPIVersion(), Kind: u.GetKind()}
			if _, checked := unservedKinds[kind]; !checked {
				// Probe the kind with a list request. Client.Kind could answer from an outdated cache.
				_, err := c.First[metav1.PartialObjectMetadata](ctx, kind, kube.Query{})
				unservedKinds[kind] = kube.IsNotFound(err)
			}
			allUnserved = allUnserved && unservedKinds[kind]
		}

		if ctx.Err() != nil {
			return "", ctx.Err()
		}
		if !allUnserved {
			served = append(served, document)
		}
	}

	if slices.Equal(served, all) {
		return manifest, nil
	}
	return strings.Join(served, "---"), nil
}

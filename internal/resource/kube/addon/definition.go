package addon

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/version"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// Definition manages a CustomResourceDefinition that other software may also install. It creates a missing definition
// and updates one that it created. It leaves all others unchanged, and is never pruned.
type Definition struct {
	kubeapi.Object `json:"definition"`
	// Version, if not empty, is the API version that the add-on reads: "v1". Definition warns if it is not served.
	Version string `json:"version,omitempty"`
}

// The annotations that identify the release of a Gateway API definition.
const (
	releaseAnnotation = "gateway.networking.k8s.io/bundle-version"
	channelAnnotation = "gateway.networking.k8s.io/channel"
)

// ID is named after the kind and name.
func (k Definition) ID() resource.ID {
	return resource.ID{Kind: "definition", Name: k.Object.ID().Name}
}

// Observe compares the definition as kubeapi.Object does, unless other software manages it. Such a definition counts as
// present, with a warning if it does not serve the version that the add-on needs.
func (k Definition) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	want, live, err := readBoth(ctx, env, k.Object)
	if err != nil {
		return resource.Observed{}, err
	}
	component := want.GetLabels()[kubeapi.ComponentLabel]
	// Kubewright manages a definition that this add-on applied or an earlier add-on left behind, unless the user has
	// since applied a later release or another channel over it.
	managed := live != nil && (kubeapi.HasLabelsOf(component, live) || isReleased(live)) && !superseded(want, live)
	if live == nil || managed {
		return k.Object.Observe(ctx, env)
	}

	o := resource.Observed{State: resource.Present}
	if k.Version != "" && !serves(live, k.Version) {
		o.Warning = fmt.Sprintf("%s was installed by other software and does not serve version %s, which an add-on "+
			"needs", k.ID().Name, k.Version)
		o.Remedy = "Upgrade that definition"
		if release := want.GetAnnotations()[releaseAnnotation]; release != "" {
			o.Remedy = "Upgrade Gateway API to " + release + ". Until then, Gateways do not work"
		}
	}
	return o, nil
}

// isReleased reports whether a definition was left by an add-on, and no manifest or chart has taken it over.
func isReleased(definition *unstructured.Unstructured) bool {
	labels := definition.GetLabels()
	for name := range labels {
		if strings.HasPrefix(name, "kubewright.dev/") {
			return false
		}
	}
	return labels[kubeapi.ManagedByLabel] == kubeapi.ManagedBy
}

// superseded reports whether the live definition is from a later release or another channel of Gateway API. Applying
// a release over Kubewright's definition keeps Kubewright's labels.
func superseded(want, live *unstructured.Unstructured) bool {
	wanted := want.GetAnnotations()
	installed := live.GetAnnotations()
	if channel := installed[channelAnnotation]; channel != "" && channel != wanted[channelAnnotation] {
		return true
	}
	own, errOwn := version.ParseSemantic(wanted[releaseAnnotation])
	other, errOther := version.ParseSemantic(installed[releaseAnnotation])
	return errOwn == nil && errOther == nil && own.LessThan(other)
}

// serves reports whether a definition serves an API version.
func serves(definition *unstructured.Unstructured, name string) bool {
	field, _, _ := unstructured.NestedFieldNoCopy(definition.Object, "spec", "versions")
	versions, _ := field.([]any)
	return slices.ContainsFunc(versions, func(item any) bool {
		v, _ := item.(map[string]any)
		return v["name"] == name && v["served"] == true
	})
}

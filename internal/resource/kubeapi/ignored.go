package kubeapi

import (
	"context"
	"strconv"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/client/kube"
)

// applyKeepingIgnored applies an object with the live values of its ignored fields. Omitting those fields instead would
// reset each one that no other manager has written yet.
func (k Object) applyKeepingIgnored(ctx context.Context, c *kube.Client, want *unstructured.Unstructured) (
	*unstructured.Unstructured, error,
) {
	if len(k.Ignored) == 0 {
		return c.Apply(ctx, want, false)
	}

	for attempt := 1; ; attempt++ {
		next := want.DeepCopy()
		switch live, err := c.Get(ctx, kube.RefOf(want)); {
		case err == nil:
			keepLiveValues(next, live, k.Ignored)
			next.SetResourceVersion(live.GetResourceVersion()) // fails if the other controller writes first
		case !kube.IsNotFound(err):
			return nil, err
		}
		if applied, err := c.Apply(ctx, next, false); !apierrors.IsConflict(err) || attempt == compareAttempts {
			return applied, err
		}
	}
}

// keepLiveValues gives the fields at the JSON pointers the values that they have in live, or removes them.
func keepLiveValues(want, live *unstructured.Unstructured, pointers []string) {
	for _, pointer := range pointers {
		keepLiveValue(want.Object, live.Object, strings.TrimPrefix(pointer, "/"))
	}
}

// keepLiveValue copies the field at a JSON pointer (without the leading slash) from live to want, or removes it from
// want if live lacks it. An index refers to want, and named items are matched by name. An item that does not exist yet
// keeps its desired fields.
func keepLiveValue(want, live any, pointer string) {
	key, rest, deeper := strings.Cut(pointer, "/")
	switch want := want.(type) {
	case map[string]any:
		key = strings.ReplaceAll(strings.ReplaceAll(key, "~1", "/"), "~0", "~") // RFC 6901 escapes
		fields, _ := live.(map[string]any)
		switch value, exists := fields[key]; {
		case deeper:
			keepLiveValue(want[key], value, rest)
		case exists:
			want[key] = value
		default:
			delete(want, key)
		}
	case []any:
		i, err := strconv.Atoi(key)
		if err != nil || i < 0 || i >= len(want) {
			return
		}
		items, _ := live.([]any)
		name := itemNames(want)[i]
		for j, liveName := range itemNames(items) {
			if liveName == name {
				keepLiveValue(want[i], items[j], rest)
			}
		}
	}
}

// itemNames returns the names of a list's items, or their indexes unless every item has a unique name.
func itemNames(list []any) []string {
	names := make([]string, len(list))
	named := namedItems(list) != nil
	for i, item := range list {
		names[i] = strconv.Itoa(i)
		if fields, _ := item.(map[string]any); named {
			names[i], _ = fields["name"].(string)
		}
	}
	return names
}

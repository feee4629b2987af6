package kubeapi

import (
	"context"
	"strconv"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/client/kube"
)

// applyKeepingIgnored applies an object, but keeps the live values of the fields in k.Ignored. It applies those values
// instead of omitting the fields, because server-side apply resets an omitted field that no other manager owns yet. If
// another client modifies the object between the read and the apply, it tries again, up to compareAttempts times in
// all.
func (k Object) applyKeepingIgnored(ctx context.Context, c *kube.Client, want *unstructured.Unstructured) (
	*unstructured.Unstructured, error,
) {
	if len(k.Ignored) == 0 {
		return c.Apply(ctx, want, notDryRun)
	}

	for attempt := 1; ; attempt++ {
		next := want.DeepCopy()
		switch live, err := c.Get(ctx, kube.RefOf(want)); {
		case err == nil:
			keepLiveValues(next, live, k.Ignored)
			next.SetResourceVersion(live.GetResourceVersion()) // causes a conflict if live is out of date
		case !kube.IsNotFound(err):
			return nil, err
		}

		applied, err := c.Apply(ctx, next, notDryRun)
		retry := apierrors.IsConflict(err) && attempt != compareAttempts
		if !retry {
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
// want if live lacks it. A list index in the pointer selects an item of want. If that item has a name, its counterpart
// is the live item with the same name, wherever it is in the list. An item without a live counterpart is left
// unchanged.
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

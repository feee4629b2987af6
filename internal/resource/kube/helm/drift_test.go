package helm

import (
	"fmt"
	"reflect"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/resource"
)

func TestWithoutControlledFields(t *testing.T) {
	const (
		all      = "{spec: {replicas: 1, limits: {a: b}}, webhooks: [{name: a, caBundle: x}, {name: b, caBundle: x}]}"
		scaled   = "{spec: {limits: {a: b}}, webhooks: [{name: a, caBundle: x}, {name: b, caBundle: x}]}"
		injected = "{spec: {replicas: 1, limits: {a: b}}, webhooks: [{name: a, caBundle: x}, {name: b}]}"
		replicas = `{"f:spec": {"f:replicas": {}}}`
	)
	deployedAt := time.Date(2026, 1, 2, 0, 0, 0, 0, time.UTC)
	for _, c := range []struct{ manager, day, fields, want string }{
		{"kube-controller-manager", "03", replicas, scaled},
		{"kubectl", "03", replicas, all},
		{"kubectl-edit", "02", replicas, all},
		{"kubectl-patch", "01", replicas, scaled}, // a hook
		{"helm", "01", replicas, all},
		{"injector", "03", `{"f:webhooks": {'k:{"name":"b"}': {".": {}, "f:name": {}, "f:caBundle": {}}}}`, injected},
		{"operator", "03", `{"f:spec": {"f:limits": {}}, "f:status": {"f:a": {}}}`, all},
	} {
		live := parseYAML(t, fmt.Sprintf(`metadata: {managedFields: [{manager: %s, time: "2026-01-%sT00:00:00Z", `+
			`fieldsV1: %s}]}`, c.manager, c.day, c.fields))
		got := withoutControlledFields(&unstructured.Unstructured{Object: parseYAML(t, all)},
			&unstructured.Unstructured{Object: live}, deployedAt)
		if !reflect.DeepEqual(got.Object, parseYAML(t, c.want)) {
			t.Errorf("%s: got %v, want %s", c.manager, got.Object, c.want)
		}
	}
}

func TestOwnedByOther(t *testing.T) {
	r := Release{Name: "web", Others: []string{"db"}}
	for metadata, want := range map[string]bool{
		"{}":                                    false,
		"{labels: {kubewright.dev/chart: web}}": false,
		"{labels: {kubewright.dev/chart: removed}}":     false,
		"{labels: {kubewright.dev/chart: db}}":          true,
		"{labels: {kubewright.dev/component: a}}":       true,
		"{annotations: {meta.helm.sh/release-name: a}}": true,
	} {
		if got := r.ownedByOther(&unstructured.Unstructured{Object: parseYAML(t, "metadata: "+metadata)}); got != want {
			t.Errorf("ownedByOther(%s) = %t; want %t", metadata, got, want)
		}
	}
}

func TestParseObjects(t *testing.T) {
	objects, err := parseObjects(`---
# Source: a/templates/empty.yaml
---
# Source: a/templates/list.yaml
{apiVersion: v1, kind: List, items: [{apiVersion: v1, kind: Service, metadata: {name: a}},
  {apiVersion: v1, kind: Pod, metadata: {generateName: a}}, {apiVersion: v1, kind: Pod, metadata: {name: a}}]}
---
# Source: a/templates/again.yaml
{apiVersion: v1, kind: Service, metadata: {name: a}}`, "", helmManager)
	var got []string
	for _, o := range objects {
		got = append(got, o.name(), o.source)
	}

	if want := "[Service a a/templates/again.yaml Pod a a/templates/list.yaml]"; err != nil || fmt.Sprint(got) != want {
		t.Errorf("got %v, %v; want %s", got, err, want)
	}
}

func TestStableChanges(t *testing.T) {
	rendering := func(random string) []resource.Change {
		return []resource.Change{{What: "a", Old: "1", New: "2"}, {What: "b", Old: "x", New: random}, {What: random}}
	}
	want := "[a: 1 → 2 b: (not shown) → (generated) objects or fields with random names: none → (generated)]"
	if got := fmt.Sprint(stableChanges(rendering("y"), rendering("z"))); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

package kubeapi_test

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/client/kube/kubetest"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

func TestKubeObject(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	k := object(t, api, aConfigMap)
	if id := k.ID().String(); id != "object ConfigMap a/b" {
		t.Errorf("ID = %s", id)
	}
	o, err := k.Observe(t.Context(), env)
	if err != nil || o.State != resource.Absent ||
		resourcetest.FormatChanges(k.Diff(o)) != "present: absent → present" {
		t.Fatalf("Observe() = %v, %v, with changes %q; want an absent object that is created",
			o, err, resourcetest.FormatChanges(k.Diff(o)))
	}
	if err := k.Apply(t.Context(), env, resource.Observed{}); err != nil {
		t.Fatal(err)
	}

	resourcetest.Settled(t, k, env)
	if a.Object(kube.Ref{APIVersion: "v1", Kind: "ConfigMap", Namespace: "a", Name: "b"}) == nil {
		t.Error("the ConfigMap was not created")
	}
}

func TestObjectChanges(t *testing.T) {
	for _, c := range []struct{ name, live, want, words string }{
		{"equal", aConfigMap, aConfigMap, ""},
		{"fields of other managers",
			"{apiVersion: v1, kind: ConfigMap, metadata: {namespace: a, name: b, uid: x, labels: {x: y}}, data: {k: " +
				"v, other: w}}", aConfigMap, ""},
		{"value", "{apiVersion: v1, kind: ConfigMap, metadata: {namespace: a, name: b}, data: {k: w}}", aConfigMap,
			"data.k: w → v"},
		{"empty value", `{apiVersion: v1, kind: ConfigMap, metadata: {namespace: a, name: b}, data: {k: ""}}`,
			aConfigMap, `data.k: "" → v`},
		{"new value", "{apiVersion: v1, kind: ConfigMap, metadata: {namespace: a, name: b}}", aConfigMap,
			"data.k: none → v"},
		{"text", `{apiVersion: v1, kind: ConfigMap, metadata: {namespace: a, name: b}, data: {Corefile: "a\nb\nc\n"}}`,
			`{apiVersion: v1, kind: ConfigMap, metadata: {namespace: a, name: b}, data: {Corefile: "a\nB\nc\n"}}`,
			"data.Corefile\n  @@ line 1 @@\n   a\n  -b\n  +B\n   c"},
		{"numbers and labels",
			"{apiVersion: apps/v1, kind: Deployment, metadata: {namespace: a, name: b, labels: " +
				"{kubewright.dev/component: x}}, spec: {replicas: 2}}",
			"{apiVersion: apps/v1, kind: Deployment, metadata: {namespace: a, name: b, labels: " +
				"{kubewright.dev/component: dns}}, spec: {replicas: 1, paused: false}}",
			"metadata.labels[kubewright.dev/component]: x → dns\nspec.paused: none → false\nspec.replicas: 2 → 1"},
		{"lists by name",
			"{apiVersion: v1, kind: Pod, metadata: {namespace: a, name: b}, spec: {containers: [{name: x, image: " +
				"i:1}, {name: w, image: j:1}]}}",
			"{apiVersion: v1, kind: Pod, metadata: {namespace: a, name: b}, spec: {containers: [{name: x, image: " +
				"i:2}, {name: z, image: k:1}]}}",
			"spec.containers[w]: present → absent\n  @@ line 1 @@\n  -image: j:1\n  -name: w\n" +
				"spec.containers[x].image: i:1 → i:2\nspec.containers[z]: absent → present\n  +image: k:1\n  +name: z"},
		{"lists of strings",
			"{apiVersion: v1, kind: Pod, metadata: {namespace: a, name: b}, spec: {containers: [{name: x, args: " +
				"[--a, --b=1]}]}}",
			"{apiVersion: v1, kind: Pod, metadata: {namespace: a, name: b}, spec: {containers: [{name: x, args: " +
				"[--a, --b=2]}]}}",
			"spec.containers[x].args\n  @@ line 1 @@\n   --a\n  ---b=1\n  +--b=2"},
		{"lists by index",
			"{apiVersion: v1, kind: Service, metadata: {namespace: a, name: b}, spec: {ports: [{port: 1}, {port: 2}]}}",
			"{apiVersion: v1, kind: Service, metadata: {namespace: a, name: b}, spec: {ports: [{port: 1}, {port: 3}]}}",
			"spec.ports[1].port: 2 → 3"},
		{"longer lists",
			"{apiVersion: v1, kind: Service, metadata: {namespace: a, name: b}, spec: {ports: [{port: 1}]}}",
			"{apiVersion: v1, kind: Service, metadata: {namespace: a, name: b}, spec: {ports: [{port: 1}, {port: 3}]}}",
			"spec.ports\n  @@ line 1 @@\n   - port: 1\n  +- port: 3"},
		{"order",
			"{apiVersion: v1, kind: Service, metadata: {namespace: a, name: b}, spec: {ports: [{name: x}, {name: w}]}}",
			"{apiVersion: v1, kind: Service, metadata: {namespace: a, name: b}, spec: {ports: [{name: w}, {name: x}]}}",
			"spec.ports\n  @@ line 1 @@\n  +- name: w\n   - name: x\n  -- name: w"},
		{"secret", "{apiVersion: v1, kind: Secret, metadata: {namespace: a, name: b}, data: {same: dGln, x: dGlnZXI=}}",
			"{apiVersion: v1, kind: Secret, metadata: {namespace: a, name: b}, data: {same: dGln, x: Y2F0, w: " +
				"dGlnZXI=}}",
			"data.w: none → (not shown)\ndata.x: (not shown) → (changed, not shown)"},
		{"secret-like values",
			"{apiVersion: v1, kind: Pod, metadata: {namespace: a, name: b}, spec: {containers: [{name: x, env: " +
				"[{name: DB_PASSWORD, value: tiger}]}]}}",
			"{apiVersion: v1, kind: Pod, metadata: {namespace: a, name: b}, spec: {containers: [{name: x, env: " +
				"[{name: DB_PASSWORD, value: tiger2}, {name: TOKEN, value: tiger3}]}]}}",
			"spec.containers[x].env[DB_PASSWORD].value: (not shown) → (changed, not shown)\n" +
				"spec.containers[x].env[TOKEN]: absent → present\n  +name: TOKEN\n  +value: (not shown)"},
		{"key",
			`{apiVersion: v1, kind: ConfigMap, metadata: {namespace: a, name: b}, data: {x: "-----BEGIN EC PRIVATE KEY-----\ntiger\n"}}`,
			"{apiVersion: v1, kind: ConfigMap, metadata: {namespace: a, name: b}, data: {x: z}}",
			"data.x: (not shown) → z"},
	} {
		t.Run(c.name, func(t *testing.T) {
			a, env, api := kubeapitest.Start(t)
			a.Put(c.live)
			k := object(t, api, c.want)
			o, err := k.Observe(t.Context(), env)
			if err != nil {
				t.Fatal(err)
			}
			if got := resourcetest.FormatChanges(k.Diff(o)); got != c.words {
				t.Errorf("got\n%s\nwant\n%s", got, c.words)
			}

			if v := fmt.Sprint(o.Values) + string(o.Details); strings.Contains(v, "tiger") ||
				strings.Contains(v, "dGlnZXI=") {
				t.Errorf("the observation reveals a secret: %s", v)
			}
			if err := k.Apply(t.Context(), env, resource.Observed{}); err != nil {
				t.Fatal(err)
			}
			resourcetest.Settled(t, k, env)
		})
	}
}

// An object with many changed fields is shown as a text diff.
func TestManyFieldsChange(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	var live, want strings.Builder
	for _, letter := range "abcdefghijklmopqrstuvwxz" {
		live.WriteString(string(letter) + ": one, ")
		want.WriteString(string(letter) + ": two, ")
	}

	a.Put("{apiVersion: v1, kind: ConfigMap, metadata: {namespace: a, name: b}, data: {" + live.String() +
		"token: tiger}}")
	k := object(t, api, "{apiVersion: v1, kind: ConfigMap, metadata: {namespace: a, name: b}, data: {"+want.String()+
		"token: lion}}")
	o, err := k.Observe(t.Context(), env)
	if err != nil {
		t.Fatal(err)
	}

	words := resourcetest.FormatChanges(k.Diff(o))
	for _, part := range []string{"content\n", "  -  a: one\n", "  +  z: two\n",
		"data.token: (not shown) → (changed, not shown)"} {
		if !strings.Contains(words, part) {
			t.Errorf("the diff lacks %q:\n%s", part, words)
		}
	}

	if strings.Contains(words, "tiger") || strings.Contains(words, "lion") {
		t.Errorf("the diff reveals a secret:\n%s", words)
	}
}

// Only a change of the Pod template is disruptive. Creating or scaling the workload is not.
func TestPodsAreReplaced(t *testing.T) {
	workload := func(labels, spec, image string) string {
		return "{apiVersion: apps/v1, kind: DaemonSet, metadata: {namespace: a, name: b, labels: {" + labels +
			"}}, spec: {" + spec + "template: {spec: {containers: [{name: x, image: " + image + "}]}}}}"
	}

	var one, two strings.Builder
	for i := range 30 {
		fmt.Fprintf(&one, "l%d: one, ", i)
		fmt.Fprintf(&two, "l%d: two, ", i)
	}

	for _, c := range []struct {
		name, live, want string
		disrupts         bool
	}{
		{"first", "", workload("", "", "i:1"), false},
		{"template", workload("", "", "i:1"), workload("", "", "i:2"), true},
		{"number", workload("", "replicas: 1, ", "i:1"), workload("", "replicas: 2, ", "i:1"), false},
		{"many fields", workload(one.String(), "", "i:1"), workload(two.String(), "", "i:1"), false},
		{"many fields and the template", workload(one.String(), "", "i:1"), workload(two.String(), "", "i:2"), true},
	} {
		a, env, api := kubeapitest.Start(t)
		if c.live != "" {
			a.Put(c.live)
		}
		k := object(t, api, c.want)
		o, err := k.Observe(t.Context(), env)
		if err != nil {
			t.Fatal(err)
		}

		changes := k.Diff(o)
		if got := slices.ContainsFunc(changes, func(c resource.Change) bool { return c.Disturbs }); len(changes) == 0 ||
			got != c.disrupts {
			t.Errorf("%s: Disturbs = %t, changes:\n%s", c.name, got, resourcetest.FormatChanges(changes))
		}
	}
}

func TestWhatCannotBeChanged(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	a.Put(aConfigMap)
	a.SetFailure(func(r *http.Request) *kubetest.Failure {
		if r.Method != http.MethodPatch {
			return nil
		}
		return &kubetest.Failure{Code: 422, Reason: metav1.StatusReasonInvalid,
			Message: "spec.selector: field is immutable"}
	})

	o, err := object(t, api, aConfigMap).Observe(t.Context(), env)
	if err != nil || !strings.Contains(o.Blocked, "field is immutable") ||
		!strings.Contains(o.Blocked, "delete the object with kubectl first") {
		t.Errorf("Observe() = %+v, %v; want it blocked by the immutable field, with the advice to delete the object",
			o, err)
	}
}

func TestObjectThatIsBeingDeleted(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	a.Put(strings.Replace(aConfigMap, "name: b", `name: b, deletionTimestamp: "2026-01-01T00:00:00Z"`, 1))
	k := object(t, api, aConfigMap)
	o, err := k.Observe(t.Context(), env)
	if got := resourcetest.FormatChanges(k.Diff(o)); err != nil || got != "present: being deleted → present" {
		t.Errorf("Observe() error = %v, changes = %q; want being deleted → present", err, got)
	}
	err = k.Apply(t.Context(), env, resource.Observed{})
	if _, ok := errors.AsType[resource.TransientError](err); !ok ||
		!strings.Contains(err.Error(), "ConfigMap a/b is being deleted") {
		t.Errorf("Apply = %v, want a transient error", err)
	}
}

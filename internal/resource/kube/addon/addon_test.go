package addon_test

import (
	"fmt"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource/kube/addon"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/objectset"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

// labelled holds the labels of the component x, and ours also its field manager.
const (
	labelled = "labels: {app.kubernetes.io/managed-by: kubewright, kubewright.dev/component: x}"
	ours     = labelled + ", managedFields: [{manager: kubewright, operation: Apply}]"
)

func object(t *testing.T, api kubeapi.API, text string) kubeapi.Object {
	t.Helper()
	objects, err := kubeapi.ObjectsOf(api, "x", text, nil)
	if err != nil {
		t.Fatal(err)
	}
	return objects[0]
}

func TestClaim(t *testing.T) {
	workload := func(kind, metadata, image string) string {
		return fmt.Sprintf("{apiVersion: apps/v1, kind: %s, metadata: {namespace: a, %s}, "+
			"spec: {template: {spec: {containers: [{image: %q}]}}}}", kind, metadata, image)
	}

	for _, c := range []struct{ name, live, blocked string }{
		{"Kubewright's own", workload("Deployment", "name: traefik, "+ours, "traefik:v3"), ""},
		{"the user's application", workload("Deployment", "name: web", "traefik/whoami"), ""},
		{"a copy", workload("Deployment", "name: traefik, "+labelled, "traefik:v3"), "Deployment a/traefik"},
		{"the same name", workload("Deployment", "name: traefik", "proxy"), "Deployment a/traefik"},
		{"another name", workload("DaemonSet", "name: edge", "r:5000/my-traefik:v3@sha256:1"), "DaemonSet a/edge"},
	} {
		a, env, api := kubeapitest.Start(t)
		a.Put(c.live)
		o, err := addon.Claim{API: api, Component: "x", Field: "addons.ingress", Namespace: "a", Image: "traefik",
			Objects: []kube.Ref{{APIVersion: "apps/v1", Kind: "Deployment", Namespace: "a", Name: "traefik"},
				{APIVersion: "example.com/v1", Kind: "Unserved", Name: "b"}}}.Observe(t.Context(), env)
		if err != nil || (o.Blocked == "") != (c.blocked == "") || !strings.Contains(o.Blocked, c.blocked) {
			t.Errorf("%s: got %q, %v; want %q", c.name, o.Blocked, err, c.blocked)
		}
	}
}

func TestClaimFindsOtherInstallationsOnlyAtFirst(t *testing.T) {
	class := func(metadata, controller string) string {
		return "{apiVersion: networking.k8s.io/v1, kind: IngressClass, metadata: {" + metadata + "}, " +
			"spec: {controller: " + controller + "}}"
	}
	proxy := func(namespace string) string {
		return "{apiVersion: apps/v1, kind: Deployment, metadata: {name: edge, namespace: " + namespace + "}, " +
			"spec: {template: {spec: {containers: [{image: traefik}]}}}}"
	}

	const conflict = "{apiVersion: v1, kind: Namespace, metadata: {name: conflict}}"
	own := class("name: own, "+ours, "c")
	shared := class("name: edge", "c")
	for _, c := range []struct {
		name, blocked string
		live          []string
	}{
		{"a release in another namespace", "Deployment b/edge", []string{proxy("b"), shared}},
		{"an application's private proxy", "", []string{proxy("b"), class("name: nginx", "nginx")}},
		{"a class that waits for the add-on", "", []string{shared}},
		{"a conflict", "Namespace conflict", []string{conflict}},
		{"software that was added later", "", []string{own, proxy("a"), shared, conflict}},
	} {
		a, env, api := kubeapitest.Start(t)
		for _, live := range c.live {
			a.Put(live)
		}
		o, err := addon.Claim{API: api, Component: "x", Namespace: "a", Image: "traefik", Controllers: []string{"c"},
			Conflicts: []kube.Ref{kube.NamespaceRef("conflict")},
			Objects: []kube.Ref{{APIVersion: "networking.k8s.io/v1", Kind: "IngressClass", Name: "own"},
				{APIVersion: "example.com/v1", Kind: "UnservedClass", Name: "b"}}}.Observe(t.Context(), env)
		if err != nil || (o.Blocked == "") != (c.blocked == "") || !strings.Contains(o.Blocked, c.blocked) {
			t.Errorf("%s: got %q, %v; want %q", c.name, o.Blocked, err, c.blocked)
		}
	}
}

func TestClassYieldsAndDoesNotFlap(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	k := addon.Class{Annotations: []string{"default", "beta"},
		Object: object(t, api, "{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: own}}")}
	ref := func(name string) kube.Ref {
		return kube.Ref{APIVersion: "storage.k8s.io/v1", Kind: "StorageClass", Name: name}
	}
	addOther := func() {
		a.Put(`{apiVersion: storage.k8s.io/v1, kind: StorageClass, ` +
			`metadata: {name: other, annotations: {beta: "true"}}}`)
	}

	for _, c := range []struct {
		name   string
		change func()
		want   string
	}{
		{"the only class", func() {}, "true"},
		{"another default appears", addOther, "false"},
		{"the other default is deleted", func() { a.Remove(ref("other")) }, "false"},
		{"created beside a default", func() { a.Remove(ref("own")); addOther() }, "false"},
	} {
		c.change()
		resourcetest.Settled(t, k, env)
		if got := a.Object(ref("own")).GetAnnotations()["default"]; got != c.want {
			t.Errorf("%s: default is %q; want %q", c.name, got, c.want)
		}
	}
}

func TestDefinition(t *testing.T) {
	definition := func(labels, release, channel, version string) string {
		return fmt.Sprintf("{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: d, "+
			"annotations: {gateway.networking.k8s.io/bundle-version: %s, gateway.networking.k8s.io/channel: %s}, %s}, "+
			"spec: {versions: [{name: %s, served: true}]}}", release, channel, labels, version)
	}

	for _, c := range []struct {
		name, live     string
		changes, warns bool
	}{
		{"missing", "", true, false},
		{"ours and older", definition(ours, "v1.5.0", "standard", "v1"), true, false},
		{"ours and upgraded", definition(ours, "v1.10.0", "standard", "v1"), false, false},
		{"ours and switched to another channel", definition(ours, "v1.6.1", "experimental", "v1"), false, false},
		{"the user's", definition("labels: {}", "v1.5.0", "standard", "v1"), false, false},
		{"the user's and too old", definition("labels: {}", "v1.2.0", "standard", "v1alpha2"), false, true},
	} {
		a, env, api := kubeapitest.Start(t)
		if c.live != "" {
			a.Put(c.live)
		}
		k := addon.Definition{Object: object(t, api, definition(labelled, "v1.6.1", "standard", "v1")), Version: "v1"}
		o, err := k.Observe(t.Context(), env)
		if err != nil || (len(k.Diff(o)) > 0) != c.changes || (o.Warning != "") != c.warns {
			t.Errorf("%s: got changes %v, warning %q, %v", c.name, k.Diff(o), o.Warning, err)
		}
	}
}

func TestRandomSecretIsKept(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	k := addon.RandomSecret{Key: "k", Object: object(t, api,
		"{apiVersion: v1, kind: Secret, metadata: {namespace: a, name: b}}")}
	r := kube.Ref{APIVersion: "v1", Kind: "Secret", Namespace: "a", Name: "b"}
	value := func() string {
		resourcetest.Settled(t, k, env)
		v, _, _ := unstructured.NestedString(a.Object(r).Object, "data", "k")
		return v
	}

	first := value()
	second := value()
	a.Remove(r)
	if third := value(); first == "" || second != first || third == first {
		t.Errorf("got %q, then %q, and %q after a deletion", first, second, third)
	}
}

func TestNewRandomSecretRestartsItsReaders(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	k := addon.RandomSecret{Key: "k", DaemonSet: "d", Object: object(t, api,
		"{apiVersion: v1, kind: Secret, metadata: {namespace: a, name: b}}")}
	resourcetest.Settled(t, k, env)
	a.Put("{apiVersion: apps/v1, kind: DaemonSet, metadata: {namespace: a, name: d}}")
	restarted := func() bool {
		resourcetest.Settled(t, k, env)
		return a.Object(kube.Ref{APIVersion: "apps/v1", Kind: "DaemonSet", Namespace: "a", Name: "d"}).
			Object["spec"] != nil
	}
	if restarted() {
		t.Error("the DaemonSet was restarted although the Secret exists")
	}

	a.Remove(kube.Ref{APIVersion: "v1", Kind: "Secret", Namespace: "a", Name: "b"})
	if !restarted() {
		t.Error("the DaemonSet keeps the value of the deleted Secret")
	}
}

func TestRemovalReleasesDefinitions(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	r := kube.Ref{APIVersion: "apiextensions.k8s.io/v1", Kind: "CustomResourceDefinition", Name: "d"}
	objects, err := kubeapi.ObjectsOf(api, objectset.DefinitionsComponent("x"),
		"{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: d}}", nil)
	if err != nil {
		t.Fatal(err)
	}

	expectOwner := func(when, want string) {
		t.Helper()
		if got := a.Object(r).GetLabels()[kubeapi.ComponentLabel]; got != want {
			t.Errorf("%s: the component is %q; want %q", when, got, want)
		}
	}

	definition := addon.Definition{Object: objects[0]}
	on := objectset.Component{Name: "x", Declared: []kube.Ref{r}}
	off := objectset.Component{Name: "x"}
	for _, each := range append(on.Around(api, definition), off.Around(api)...) {
		resourcetest.Settled(t, each, env)
	}

	expectOwner("turned off", "")
	resourcetest.Settled(t, definition, env)
	expectOwner("turned on again", "x-definitions")
	a.Put("{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: d, " +
		"labels: {app.kubernetes.io/managed-by: kubewright, kubewright.dev/manifest: m}}}")
	resourcetest.Settled(t, definition, env)
	expectOwner("taken over by a manifest", "")
}

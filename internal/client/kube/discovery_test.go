package kube_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/client/kube/kubetest"
)

func TestDiscovery(t *testing.T) {
	a := start(t)
	c := open(t, a)
	lookUp := func(apiVersion, kind string, requests ...string) (kube.Kind, error) {
		t.Helper()
		k, err := c.Kind(t.Context(), apiVersion, kind)
		if !slices.EqualFunc(a.Requests(), requests, func(got, want string) bool {
			path, _, _ := strings.Cut(got, "?")
			return path == "GET "+want
		}) {
			t.Errorf("%s %s did not request exactly %q", apiVersion, kind, requests)
		}
		return k, err
	}
	if _, err := lookUp("apps/v1", "Deployment"); err != nil {
		t.Error(err)
	}
	if _, err := lookUp("../v1", "Thing"); !kube.IsUnserved(err) {
		t.Errorf("invalid apiVersion: %v", err)
	}
	if _, err := lookUp("a.test/v2", "Thing", "/apis/a.test/v2"); !kube.IsUnserved(err) || !kube.IsNotFound(err) {
		t.Errorf("before the definition: %v", err)
	}

	a.Put("{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: things.a.test}, " +
		"spec: {group: a.test, scope: Namespaced, names: {kind: Thing, plural: things}, versions: [{name: v2}]}}")
	a.SetFailure(func(r *http.Request) *kubetest.Failure {
		if strings.Contains(r.URL.Path, "down.test") {
			return &kubetest.Failure{Code: http.StatusServiceUnavailable}
		}
		return nil
	})

	if _, err := lookUp("down.test/v1", "Thing", "/apis/down.test/v1"); err == nil || kube.IsNotFound(err) {
		t.Errorf("unavailable API: %v", err)
	}
	want := kube.Kind{APIVersion: "a.test/v2", Kind: "Thing", Plural: "things", Namespaced: true}
	for _, requests := range [][]string{{"/apis/a.test/v2"}, nil} {
		if k, err := lookUp("a.test/v2", "Thing", requests...); k != want {
			t.Errorf("kind = %v, %v", k, err)
		}
	}

	if k, err := c.KindInAnyVersion(t.Context(), "a.test/v1", "Thing"); k != want {
		t.Errorf("in any version = %v, %v", k, err)
	}
}

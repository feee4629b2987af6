package ownership_test

import (
	"maps"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/resource/kube/ownership"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
)

func TestCopiesAreNotRecords(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	c, err := api.Open(t.Context(), env)
	if err != nil {
		t.Fatal(err)
	}

	want := map[string]string{"a": `{"version":1}`, strings.Repeat("long", 25): `{"version":1}`}
	for name := range want {
		if err := ownership.Releases.Write(t.Context(), c, name, map[string]int{"version": 1}); err != nil {
			t.Fatal(err)
		}
	}

	a.Put("{apiVersion: v1, kind: ConfigMap, metadata: {namespace: kube-system, name: kubewright-release-copy, " +
		"labels: {kubewright.dev/release-record: a}}}")
	a.Put("{apiVersion: v1, kind: ConfigMap, metadata: {namespace: default, name: kubewright-release-b, " +
		"labels: {kubewright.dev/release-record: b}}}")
	if got, err := ownership.Releases.List(t.Context(), nil, c); err != nil || !maps.Equal(got, want) {
		t.Errorf("records = %v, %v; want %v", got, err, want)
	}
}

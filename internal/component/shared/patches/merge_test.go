package patches

import (
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

func FuzzPatchKeepsIdentity(f *testing.F) {
	original := kubeapi.Object{Object: []byte(`{"apiVersion": "apps/v1", "kind": "Deployment",
		"metadata": {"name": "a", "labels": {"kubewright.dev/component": "dns"}},
		"spec": {"template": {"spec": {"containers": [{"name": "a", "image": "a"}]}}}}`)}
	for _, seed := range []string{`{"spec": {"replicas": 3}}`, `{"$patch": "delete"}`, `{"Kind": "Pod"}`,
		`{"metadata": {"labels": {"$patch": "replace"}}}`,
		`{"spec": {"template": {"spec": {"containers": [{"name": {}}, {"name": {}}]}}}}`} {
		f.Add([]byte(seed))
	}

	f.Fuzz(func(t *testing.T, text []byte) {
		result, err := patched("Deployment", original.Object, v1alpha1.Patch{Patch: decode(text)})
		if o := (kubeapi.Object{Object: result}); err == nil && (o.Ref() != original.Ref() || o.Component() != "dns") {
			t.Errorf("%s results in %s", text, result)
		}
	})
}

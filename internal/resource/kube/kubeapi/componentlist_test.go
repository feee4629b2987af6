package kubeapi_test

import (
	"context"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/types"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/client/kube/kubetest"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
)

// An object is observed the same with and without the shared list, which saves the request only if nothing differs.
func TestObjectsInTheSharedList(t *testing.T) {
	const manifest = "{apiVersion: v1, kind: ConfigMap, metadata: {namespace: a, name: m}, data: {k: v}}"
	ref := kube.Ref{APIVersion: "v1", Kind: "ConfigMap", Namespace: "a", Name: "m"}
	type change func(context.Context, *kubetest.API, *kube.Client) error
	patch := func(text string) change {
		return func(ctx context.Context, _ *kubetest.API, c *kube.Client) error {
			_, err := c.Patch(ctx, ref, types.MergePatchType, []byte(text))
			return err
		}
	}

	for _, c := range []struct {
		name          string
		change        change
		differs, read bool
	}{
		{"unchanged", patch(`{"data": {"k": "v"}}`), false, false},
		{"edited", patch(`{"data": {"k": "other"}}`), true, true},
		{"unlabeled", patch(`{"metadata": {"labels": {"kubewright.dev/component": null}}}`), true, true},
		{"being deleted", patch(`{"metadata": {"deletionTimestamp": "2026-01-01T00:00:00Z"}}`), true, true},
		{"deleted", func(ctx context.Context, _ *kubetest.API, c *kube.Client) error {
			return c.Delete(ctx, ref)
		}, true, true},
		{"list refused", func(_ context.Context, a *kubetest.API, _ *kube.Client) error {
			a.SetFailure(func(r *http.Request) *kubetest.Failure {
				if strings.HasSuffix(r.URL.Path, "/configmaps") {
					return &kubetest.Failure{Code: http.StatusForbidden}
				}
				return nil
			})
			return nil
		}, false, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			a, env, api := kubeapitest.Start(t)
			// The first object differs from the second only in its name.
			objects, err := kubeapi.ObjectsOf(api, "dns",
				strings.Replace(manifest, "name: m", "name: l", 1)+"\n---\n"+manifest, nil)
			if err != nil {
				t.Fatal(err)
			}

			for _, o := range objects {
				if err := resource.Ensure(t.Context(), env, o); err != nil {
					t.Fatal(err)
				}
			}

			client, err := api.Open(t.Context(), env)
			if err == nil {
				err = c.change(t.Context(), a, client)
			}
			if err != nil {
				t.Fatal(err)
			}

			k := objects[1]
			want, err := k.Observe(t.Context(), env)
			if err != nil || (len(k.Diff(want)) > 0) != c.differs {
				t.Fatalf("without the list: observed %+v, %v", want, err)
			}

			a.Requests()
			env.Memo = &resource.Memo{}
			if got, err := k.Observe(t.Context(), env); err != nil || !reflect.DeepEqual(got, want) {
				t.Errorf("observed %+v, %v; want %+v", got, err, want)
			}

			requests := a.Requests()
			if slices.ContainsFunc(requests, func(r string) bool {
				return strings.HasPrefix(r, "GET /api/v1/namespaces/a/configmaps/m")
			}) != c.read {
				t.Errorf("the requests are %q; want a read of the object: %v", requests, c.read)
			}
		})
	}
}

package kubeapi_test

import (
	"errors"
	"net/http"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/kubewright/kubewright/internal/client/kube/kubetest"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/drain"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
	"github.com/kubewright/kubewright/internal/resource/kube/objectset"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
)

func object(t *testing.T, api kubeapi.API, text string) kubeapi.Object {
	t.Helper()
	var o map[string]any
	if err := yaml.Unmarshal([]byte(text), &o); err != nil {
		t.Fatal(err)
	}
	k, err := kubeapi.NewObject(api, o)
	if err != nil {
		t.Fatal(err)
	}
	return k
}

const aConfigMap = "{apiVersion: v1, kind: ConfigMap, metadata: {namespace: a, name: b}, data: {k: v}}"

// All resources behave the same way when no API server is reachable.
func TestWhereNoAPIAnswers(t *testing.T) {
	resources := func(api kubeapi.API) []resource.Resource {
		return []resource.Resource{
			object(t, api, aConfigMap),
			objectset.Recorded{API: api}, objectset.Pruned{Pruner: objectset.Pruner{API: api}},
			kubeapi.BootstrapToken{API: api},
			kubenode.Node{API: api, Name: "m1"},
			drain.Drain{API: api, Node: "m1"}, drain.Cordon{API: api, Node: "m1", Cordoned: true},
			drain.NodeAbsent{API: api, Name: "m1"},
		}
	}

	t.Run("no credentials", func(t *testing.T) {
		_, env, api := kubeapitest.Start(t)
		if err := env.Files.Remove("/etc/kubernetes/admin.conf"); err != nil {
			t.Fatal(err)
		}

		for _, r := range resources(api) {
			if o, err := r.Observe(t.Context(), env); err == nil ||
				!strings.Contains(err.Error(), "/etc/kubernetes/admin.conf") {
				t.Errorf("%s: Observe() = %v, %v; want an error that names the missing admin.conf", r.ID(), o, err)
			}
		}

		api.New = true
		for _, r := range resources(api) {
			if o, err := r.Observe(t.Context(), env); err != nil || o.State != resource.Absent {
				t.Errorf("%s of a new cluster: %v, %v", r.ID(), o, err)
			}
		}
	})

	t.Run("unreachable", func(t *testing.T) {
		a, env, api := kubeapitest.Start(t)
		a.Close()
		for _, r := range resources(api) {
			o, err := r.Observe(t.Context(), env)
			if _, ok := errors.AsType[resource.TransientError](err); !ok ||
				!strings.Contains(err.Error(), "connection refused") {
				t.Errorf("%s: Observe() = %v, %v; want a transient error about the refused connection", r.ID(), o, err)
			}
		}

		api.New = true
		for _, r := range resources(api) {
			if o, err := r.Observe(t.Context(), env); err != nil || o.State != resource.Absent {
				t.Errorf("%s of a new cluster: %v, %v", r.ID(), o, err)
			}
			if _, node := r.(kubenode.Node); node {
				continue // Node waits for the API
			}
			if _, ok := errors.AsType[resource.TransientError](r.Apply(t.Context(), env, resource.Observed{})); !ok {
				t.Errorf("%s: Apply did not return a transient error", r.ID())
			}
		}
	})

	t.Run("unreachable after being ready", func(t *testing.T) {
		a, env, api := kubeapitest.Start(t)
		api.New = true
		for _, r := range resources(api) {
			if _, err := r.Observe(t.Context(), env); err != nil {
				t.Errorf("%s: %v", r.ID(), err)
			}
		}

		a.Close()
		for _, r := range resources(api) {
			o, err := r.Observe(t.Context(), env)
			if _, ok := errors.AsType[resource.TransientError](err); !ok {
				t.Errorf("%s, after the cluster was created: %v, %v", r.ID(), o, err)
			}
		}
	})
}

func TestWhatTheAPIRefuses(t *testing.T) {
	for code, f := range map[int]struct {
		reason    metav1.StatusReason
		transient bool
	}{
		// a missing namespace, which API servers create just after they become ready
		404: {metav1.StatusReasonNotFound, true},
		403: {metav1.StatusReasonForbidden, false}, 409: {metav1.StatusReasonConflict, true},
		422: {metav1.StatusReasonInvalid, false}, 429: {metav1.StatusReasonTooManyRequests, true},
		500: {metav1.StatusReasonInternalError, true}, 503: {metav1.StatusReasonServiceUnavailable, true},
	} {
		a, env, api := kubeapitest.Start(t)
		a.SetFailure(func(r *http.Request) *kubetest.Failure {
			if r.Method != http.MethodPatch {
				return nil
			}
			return &kubetest.Failure{Code: code, Reason: f.reason, Message: "quoted"}
		})

		err := object(t, api, aConfigMap).Apply(t.Context(), env, resource.Observed{})
		if _, transient := errors.AsType[resource.TransientError](err); transient != f.transient ||
			!strings.Contains(err.Error(), "ConfigMap a/b: quoted") {
			t.Errorf("%d: %v, transient %t", code, err, transient)
		}
		if code != 422 && code != 500 {
			continue
		}

		if err := object(t, api, strings.Replace(aConfigMap, "ConfigMap", "Secret", 1)).Apply(t.Context(), env,
			resource.Observed{}); err == nil || strings.Contains(err.Error(), "quoted") {
			t.Errorf("%d, for a Secret: %v", code, err)
		}
	}
}

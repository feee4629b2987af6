package workload_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource/kube/workload"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
)

func TestCustomResourcesAreAwaitedByTheirStatus(t *testing.T) {
	const unready = "conditions: [{type: Ready, status: 'False', message: no disk}]"
	for name, c := range map[string]struct {
		status, annotations, schema string
		isNew, operatorIsNew        bool
		want                        string
	}{
		"ready":         {status: "conditions: [{type: Ready, status: 'True'}]", schema: "conditions: {}", isNew: true},
		"not ready":     {status: unready, want: "Thing t is not ready: no disk"},
		"exempt":        {status: unready, annotations: "kubewright.dev/wait: 'false'"},
		"stalled":       {status: "conditions: [{type: Stalled, status: 'True', message: invalid}]", want: "invalid"},
		"outdated":      {status: "observedGeneration: 1", want: "latest observed generation is 1"},
		"other format":  {status: "observedGeneration: abc"},
		"new":           {schema: "conditions: {}", isNew: true, want: "has not reported"},
		"new operator":  {schema: "conditions: {}", operatorIsNew: true, want: "has not reported"},
		"never reports": {schema: "conditions: {}"},
		"only data":     {isNew: true},
	} {
		a, env, api := kubeapitest.Start(t)
		since := map[bool]string{true: time.Now().Format(time.RFC3339), false: "2020-01-01T00:00:00Z"}
		a.Put(fmt.Sprintf(`{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition,
			metadata: {name: things.a.test}, spec: {group: a.test, scope: Cluster, names: {plural: things, kind: Thing},
			versions: [{name: v1, schema: {openAPIV3Schema: {properties: {status: {properties: {%s}}}}}}]}}`, c.schema))
		a.Put(fmt.Sprintf(`{apiVersion: a.test/v1, kind: Thing, status: {%s},
			metadata: {name: t, generation: 2, creationTimestamp: %q, annotations: {%s}}}`,
			c.status, since[c.isNew], c.annotations))
		a.Put(fmt.Sprintf(`{apiVersion: apps/v1, kind: Deployment, metadata: {namespace: a, name: operator},
			spec: {replicas: 1}, status: {replicas: 1, updatedReplicas: 1, availableReplicas: 1,
			conditions: [{type: Available, status: 'True', lastTransitionTime: %q}]}}`, since[c.operatorIsNew]))

		client, err := api.Open(t.Context(), env)
		if err != nil {
			t.Fatal(err)
		}
		got, err := workload.NewScope(true, time.Hour).CheckReady(t.Context(), env, client, []kube.Ref{
			{APIVersion: "a.test/v1", Kind: "Thing", Namespace: "a", Name: "t"},
			{APIVersion: "apps/v1", Kind: "Deployment", Namespace: "a", Name: "operator"}})
		if err != nil || got.Why.Failed() != (c.want != "") || !strings.Contains(got.Why.Message, c.want) {
			t.Errorf("%s: got %+v, %v; want %q", name, got, err, c.want)
		}
	}
}

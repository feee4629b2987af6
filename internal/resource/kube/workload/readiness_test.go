package workload_test

import (
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource/kube/workload"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
)

func TestCheckReady(t *testing.T) {
	const outdated = "status: {replicas: 3, updatedReplicas: 1, availableReplicas: 3}"
	for _, c := range []struct {
		apiVersion, kind string
		fields           string // empty if the object is missing
		why              string
		failed           bool
	}{
		{"v1", "ConfigMap", "", "", false},
		{"apps/v1", "Deployment", "", "Deployment a/b does not exist", false},
		{"apps/v1", "Deployment", "spec: {replicas: 3}, " + outdated, "1 of 3 Pods are up to date", false},
		{"apps/v1", "Deployment", "spec: {replicas: 3, paused: true}, " + outdated, "", false},
		{"apps/v1", "StatefulSet", "spec: {replicas: 3, updateStrategy: {type: OnDelete}}, " + outdated, "", false},
		{"apps/v1", "StatefulSet", "spec: {replicas: 3, updateStrategy: {rollingUpdate: {partition: 2}}}, " + outdated,
			"", false},
		{"apps/v1", "StatefulSet", "spec: {replicas: 3, updateStrategy: {rollingUpdate: {partition: 1}}}, " + outdated,
			"1 of 3 Pods are up to date", false},
		{"batch/v1", "Job", "", "", false},
		{"batch/v1", "Job", "spec: {suspend: true}", "", false},
		{"batch/v1", "Job", "spec: {}", "Job a/b is not complete", false},
		{"batch/v1", "Job", "status: {conditions: [{type: Failed, status: 'True', reason: R, message: M}]}",
			"R: M", true},
		{"apiextensions.k8s.io/v1", "CustomResourceDefinition",
			"status: {conditions: [{type: NamesAccepted, status: 'False', reason: R, message: M}]}", "R: M", false},
	} {
		a, env, api := kubeapitest.Start(t)
		r := kube.Ref{APIVersion: c.apiVersion, Kind: c.kind, Namespace: "a", Name: "b"}
		if c.kind == "CustomResourceDefinition" {
			r.Namespace = ""
		}
		if c.fields != "" {
			a.Put("{apiVersion: " + r.APIVersion + ", kind: " + r.Kind + ", metadata: {name: b, namespace: '" +
				r.Namespace + "'}, " + c.fields + "}")
		}

		client, err := api.Open(t.Context(), env)
		if err != nil {
			t.Fatal(err)
		}
		got, err := workload.CheckReady(t.Context(), env, client, []kube.Ref{r})
		if err != nil || got.Failed != c.failed || !strings.Contains(got.Why.Message, c.why) ||
			(!got.Why.Failed()) != (c.why == "") {
			t.Errorf("CheckReady(%s {%s}) = %+v, %v; want Failed = %v and the reason %q",
				c.kind, c.fields, got, err, c.failed, c.why)
		}
	}
}

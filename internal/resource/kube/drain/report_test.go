package drain_test

import (
	"reflect"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/resource/kube/drain"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
)

func TestReportListsDrainObstacles(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	hook := func(name, service, policy, resources string) string {
		return "{name: " + name + ", failurePolicy: " + policy + ", clientConfig: {service: {namespace: a, name: " +
			service + "}}, rules: [{apiGroups: [''], apiVersions: [v1], operations: [CREATE], " +
			"resources: [" + resources + "]}]}"
	}

	a.Put(
		"{apiVersion: admissionregistration.k8s.io/v1, kind: MutatingWebhookConfiguration, metadata: {name: hooks}, " +
			"webhooks: [" + strings.Join([]string{
			hook("one", "one", "Fail", "pods"), hook("two", "two", "Fail", "pods"), hook("none", "none", "Fail", "'*'"),
			hook("ignored", "none", "Ignore", "pods"), hook("others", "none", "Fail", "secrets"),
			hook("external", "external", "Fail", "pods"),
		}, ", ") + "]}")
	a.Put("{apiVersion: v1, kind: Service, metadata: {namespace: a, name: external}, spec: {type: ExternalName}}")

	for service, endpoints := range map[string]string{
		"one": "{targetRef: {name: p1}, conditions: {ready: true}}, {targetRef: {name: p2}, conditions: {ready: false}}",
		"two": "{targetRef: {name: p3}}, {targetRef: {name: p4}, conditions: {ready: true}}",
	} {
		a.Put("{apiVersion: v1, kind: Service, metadata: {namespace: a, name: " + service + "}}")
		a.Put("{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, metadata: {namespace: a, name: " + service +
			", labels: {kubernetes.io/service-name: " + service + "}}, endpoints: [" + endpoints + "]}")
	}

	a.Put("{apiVersion: v1, kind: Pod, metadata: {namespace: a, name: alone}}")
	a.Put(
		"{apiVersion: v1, kind: Pod, metadata: {namespace: a, name: cache, ownerReferences: [{kind: ReplicaSet, " +
			"name: r, controller: true}]}, spec: {volumes: [{name: v, emptyDir: {}}]}}")
	a.Put(
		"{apiVersion: v1, kind: Pod, metadata: {namespace: a, name: daemon, ownerReferences: [{kind: DaemonSet, " +
			"name: d, controller: true}]}, spec: {volumes: [{name: v, emptyDir: {}}]}}")

	got, err := drain.Report{API: api}.Look(t.Context(), env)
	want := []string{
		"Pods without a controller are lost when their nodes are drained: a/alone",
		"data in emptyDir volumes is lost when nodes are drained; affected Pods: a/cache",
		"webhook one of MutatingWebhookConfiguration hooks must admit new Pods, but its Service a/one has only " +
			"one Pod; once that Pod is evicted, no new Pods can be created",
		"webhook none of MutatingWebhookConfiguration hooks must admit new Pods, but no Pod of its Service " +
			"a/none is ready",
	}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}

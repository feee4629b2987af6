package kubeapi_test

import (
	"reflect"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
)

// TestEndingAPIs uses metrics and audit log lines from a 1.36 API server.
func TestEndingAPIs(t *testing.T) {
	a, env, api := withAPI(t)
	a.SetMetrics(`# HELP apiserver_requested_deprecated_apis [STABLE] Gauge of deprecated APIs that have been requested
# TYPE apiserver_requested_deprecated_apis gauge
apiserver_requested_deprecated_apis{group="networking.k8s.io",removed_release="1.37",resource="ipaddresses",subresource="",version="v1beta1"} 1
apiserver_requested_deprecated_apis{group="networking.k8s.io",removed_release="1.37",resource="ipaddresses",subresource="status",version="v1beta1"} 1
apiserver_requested_deprecated_apis{group="",removed_release="",resource="componentstatuses",subresource="",version="v1"} 1
apiserver_request_total{code="200"} 7
`)
	const log = "/var/log/kubernetes/audit/audit.log"
	line := func(user, agent string) string {
		return `{"kind":"Event","user":{"username":"` + user + `"},"userAgent":"` + agent +
			`","objectRef":{"resource":"ipaddresses","apiGroup":"networking.k8s.io","apiVersion":"v1beta1"},` +
			`"annotations":{"k8s.io/deprecated":"true","k8s.io/removed-release":"1.37"}}` + "\n"
	}
	content := line("bob", "kubectl/v1.34.1 (linux/amd64)") + `{"kind":"Event","user":{"username":"carol"}}` + "\n" +
		line("alice", "operator/v2") + line("bob", "kubectl/v1.34.1 (linux/amd64)") + `{"kind":"Ev`
	if err := env.Files.Write(log, resource.Attributes{Mode: 0o600}, strings.NewReader(content)); err != nil {
		t.Fatal(err)
	}
	got, err := kubeapi.EndingAPIsReport{API: api, AuditLog: log}.Look(t.Context(), env)
	want := []kubeapi.EndingAPI{{Name: "networking.k8s.io/v1beta1 ipaddresses", Removed: "1.37",
		By: []string{"alice (operator/v2)", "bob (kubectl/v1.34.1)"}}}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
}

func TestWhatKeepsNodesFromBeingDrained(t *testing.T) {
	a, env, api := withAPI(t)
	hook := func(name, service, policy, resources string) string {
		return "{name: " + name + ", failurePolicy: " + policy + ", clientConfig: {service: {namespace: a, name: " +
			service + "}}, rules: [{apiGroups: [''], operations: [CREATE], resources: [" + resources + "]}]}"
	}
	a.Put(
		"{apiVersion: admissionregistration.k8s.io/v1, kind: MutatingWebhookConfiguration, metadata: {name: hooks}, " +
			"webhooks: [" + strings.Join([]string{
			hook("one", "one", "Fail", "pods"), hook("two", "two", "Fail", "pods"), hook("none", "none", "Fail", "'*'"),
			hook("ignored", "none", "Ignore", "pods"), hook("others", "none", "Fail", "secrets"),
		}, ", ") + "]}")
	for service, endpoints := range map[string]string{
		"one": "{targetRef: {name: p1}, conditions: {ready: true}}, {targetRef: {name: p2}, conditions: {ready: false}}",
		"two": "{targetRef: {name: p3}}, {targetRef: {name: p4}, conditions: {ready: true}}",
	} {
		a.Put("{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, metadata: {namespace: a, name: " + service +
			", labels: {kubernetes.io/service-name: " + service + "}}, endpoints: [" + endpoints + "]}")
	}
	a.Put(
		"{apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {namespace: a, name: tight}, status: " +
			"{disruptionsAllowed: 0, currentHealthy: 3, desiredHealthy: 3}}")
	a.Put(
		"{apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {namespace: a, name: wide}, status: " +
			"{disruptionsAllowed: 1, currentHealthy: 3, desiredHealthy: 2}}")
	a.Put("{apiVersion: v1, kind: Pod, metadata: {namespace: a, name: alone}}")
	a.Put(
		"{apiVersion: v1, kind: Pod, metadata: {namespace: a, name: cache, ownerReferences: [{kind: ReplicaSet, " +
			"name: r, controller: true}]}, spec: {volumes: [{name: v, emptyDir: {}}]}}")
	a.Put(
		"{apiVersion: v1, kind: Pod, metadata: {namespace: a, name: daemon, ownerReferences: [{kind: DaemonSet, " +
			"name: d, controller: true}]}, spec: {volumes: [{name: v, emptyDir: {}}]}}")
	got, err := kubeapi.DrainsReport{API: api}.Look(t.Context(), env)
	want := []string{
		"Pods without a controller are lost when their nodes are drained: a/alone",
		"data in emptyDir volumes is lost when nodes are drained; affected Pods: a/cache",
		"PodDisruptionBudget a/tight allows no evictions, which blocks drains: it needs 3 healthy Pods and has 3",
		"webhook one of MutatingWebhookConfiguration hooks must admit new Pods, but its Service a/one has only " +
			"one Pod; once that Pod is evicted, no new Pods can be created",
		"webhook none of MutatingWebhookConfiguration hooks must admit new Pods, but no Pod of its Service " +
			"a/none is ready",
	}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}

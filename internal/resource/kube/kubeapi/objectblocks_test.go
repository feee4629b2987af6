package kubeapi_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
)

func TestPodsStayIfReplacementsAreRejected(t *testing.T) {
	daemons := func(image string, existing, ready int) string {
		return fmt.Sprintf("{apiVersion: apps/v1, kind: DaemonSet, metadata: {namespace: a, name: b}, "+
			"spec: {template: {spec: {containers: [{name: x, image: %s}]}}}, "+
			"status: {currentNumberScheduled: %d, numberReady: %d}}",
			image, existing, ready)
	}

	for _, c := range []struct {
		name, live             string
		blocks, warns, applies bool
	}{
		{"ready Pods", daemons("old", 2, 1), true, false, false},
		{"only broken Pods", daemons("old", 2, 0), false, true, false},
		{"no Pods", daemons("old", 0, 0), false, true, true},
		{"no change", daemons("new", 2, 2), false, true, true},
		{"missing", aConfigMap, false, false, true},
	} {
		a, env, api := kubeapitest.Start(t)
		a.Put(c.live)
		kubeapitest.AddDeadWebhook(a, "/pods")
		k := object(t, api, daemons("new", 0, 0))
		o, err := k.Observe(t.Context(), env)
		if err != nil || strings.Contains(o.Blocked, "kubectl edit validatingwebhookconfiguration dead") != c.blocks ||
			strings.Contains(o.Warning, "rejected by webhook dead.example.com") != c.warns {
			t.Errorf("%s: Observe() = %+v, %v; want blocked by the webhook: %t, a warning about it: %t",
				c.name, o, err, c.blocks, c.warns)
		}

		err = resource.Ensure(t.Context(), env, k)
		_, retried := errors.AsType[resource.TransientError](err)
		if (c.applies && err != nil) || (!c.applies && !retried) {
			t.Errorf("%s: Ensure = %v", c.name, err)
		}
		a.SetFailure(nil)
		if err := resource.Ensure(t.Context(), env, k); err != nil {
			t.Errorf("%s: without the webhook: %v", c.name, err)
		}
	}
}

func TestBlockedObjects(t *testing.T) {
	service := func(name, addresses string) string {
		return "{apiVersion: v1, kind: Service, metadata: {namespace: a, name: " + name +
			"}, spec: {" + addresses + "}}"
	}

	const (
		metrics = "{apiVersion: apps/v1, kind: Deployment, metadata: {namespace: a, name: m}, spec: {template: " +
			"{metadata: {labels: {app: m}}, spec: {hostNetwork: true, containers: [{name: c, ports: " +
			"[{containerPort: 4443}]}]}}}}"
		holder = "{apiVersion: v1, kind: Pod, metadata: {namespace: a, name: p, labels: {app: %s}}, spec: " +
			"{nodeName: m1, containers: [{name: c, ports: [{containerPort: 80, hostPort: 4443, protocol: TCP}]}]}}"
		namespace = "{apiVersion: v1, kind: Namespace, metadata: {name: a}}"
		stuck     = "{apiVersion: v1, kind: Namespace, metadata: {name: a, " +
			"deletionTimestamp: '2026-01-01T00:00:00Z'}, " +
			"status: {conditions: [{type: NamespaceDeletionDiscoveryFailure, status: 'True', " +
			"reason: DiscoveryFailed, message: 'x.io/v1: stale'}]}}"
		deadAPI = "{apiVersion: apiregistration.k8s.io/v1, kind: APIService, metadata: {name: v1.x.io}, status: " +
			"{conditions: [{type: Available, status: 'False'}]}}"
	)
	dns := service("dns", "clusterIP: 10.96.0.10")

	node := kubeapitest.Node
	for _, c := range []struct {
		name, want string
		live       []string
		blocked    string
	}{
		{"address taken", dns, []string{service("other", "clusterIP: 10.96.0.10")},
			"10.96.0.10 is already allocated to Service a/other"},
		{"address free", dns, []string{service("other", "clusterIP: 10.96.0.11")}, ""},
		{"second address taken", service("dns", "clusterIPs: [10.96.0.10, 'fd00::a']"),
			[]string{dns, service("other", "clusterIPs: ['fd00::a']")},
			"fd00::a is already allocated to Service a/other"},
		{"own address", service("dns", "clusterIP: 10.96.0.10, type: ClusterIP"), []string{dns}, ""},
		{"port taken", metrics, []string{node, fmt.Sprintf(holder, "x")}, "Pod a/p holds port 4443/TCP on m1"},
		{"own port", metrics, []string{node, fmt.Sprintf(holder, "m")}, ""},
		{"port free elsewhere", metrics,
			[]string{node, strings.Replace(node, "m1", "m2", 1), fmt.Sprintf(holder, "x")}, ""},
		{"dead API", namespace, []string{stuck, deadAPI},
			"DiscoveryFailed: x.io/v1: stale. Repair the unavailable APIService, or run: " +
				"kubectl delete apiservice v1.x.io"},
		{"dead API was deleted", namespace, []string{stuck}, ""},
		{"creation rejected", aConfigMap, nil, "rejected by webhook dead.example.com"},
		{"update rejected", aConfigMap, []string{aConfigMap}, "rejected by webhook dead.example.com"},
	} {
		a, env, api := kubeapitest.Start(t)
		for _, o := range c.live {
			a.Put(o)
		}
		kubeapitest.AddDeadWebhook(a, "/configmaps/b")
		o, err := object(t, api, c.want).Observe(t.Context(), env)
		if err != nil || !strings.Contains(o.Blocked, c.blocked) || (o.Blocked == "") != (c.blocked == "") {
			t.Errorf("%s: blocked by %q, error %v; want %q", c.name, o.Blocked, err, c.blocked)
		}
	}
}

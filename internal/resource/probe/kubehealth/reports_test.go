package kubehealth

import (
	"fmt"
	"net/http"
	"reflect"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/client/kube/kubetest"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
)

const failedCall = `Internal error occurred: failed calling webhook "dead.example.com": service "gone" not found`

// look runs a report, and checks that it only reads and makes dry runs.
func look[T any](t *testing.T, a *kubetest.API, env *resource.Env, r resource.ReportOf[T]) T {
	t.Helper()
	got, err := r.Look(t.Context(), env)
	if err != nil {
		t.Fatal(err)
	}
	for _, request := range a.Requests() {
		if !strings.HasPrefix(request, "GET ") && !strings.Contains(request, "dryRun=All") {
			t.Errorf("the report sent %s", request)
		}
	}
	return got
}

func equal[T any](t *testing.T, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got  %+v\nwant %+v", got, want)
	}
}

func ago(d time.Duration) string { return time.Now().Add(-d).UTC().Format(metav1.RFC3339Micro) }

func rejectWrites(a *kubetest.API, below string) {
	a.SetFailure(func(r *http.Request) *kubetest.Failure {
		if r.Method == http.MethodGet || !strings.Contains(r.URL.Path, below) {
			return nil
		}
		return &kubetest.Failure{Code: http.StatusInternalServerError, Message: failedCall}
	})
}

func lease(holder string, seconds int, age time.Duration) string {
	return fmt.Sprintf(`{apiVersion: coordination.k8s.io/v1, kind: Lease, metadata: {namespace: kube-system, name: l},
		spec: {holderIdentity: %q, leaseDurationSeconds: %d, renewTime: %q}}`, holder, seconds, ago(age))
}

func TestLeases(t *testing.T) {
	for name, c := range map[string]struct {
		lease string
		fresh bool
	}{
		"renewed":          {lease("cp1", 15, time.Second), true},
		"stale":            {lease("cp1", 15, time.Minute), false},
		"clock ahead":      {lease("cp1", 15, -time.Hour), false},
		"released":         {lease("", 15, 0), false},
		"endless duration": {lease("cp1", 99999, time.Minute), false},
		"absent":           {kubeapitest.Node, false},
	} {
		t.Run(name, func(t *testing.T) {
			a, env, api := kubeapitest.Start(t)
			a.Put(c.lease)
			rejectWrites(a, "/leases/")
			r := LeasesReport{api, []Election{{Namespace: "kube-system", Name: "l", Duration: 15 * time.Second}}}
			got := look[[]Lease](t, a, env, r)[0]
			if got.Fresh != c.fresh || (!c.fresh && *got.Rejection != webhookFailure()) {
				t.Errorf("Look() = %+v; want Fresh = %t, and the webhook's rejection if the Lease is stale",
					got, c.fresh)
			}
		})
	}
}

func TestLeaseRenewedWithWrongClock(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	a.Put(lease("cp1", 15, time.Hour))
	read := make(chan struct{})
	a.SetFailure(func(r *http.Request) *kubetest.Failure {
		if r.Method == http.MethodPatch { // the dry run follows the first read
			close(read)
		}
		return nil
	})

	go func() {
		<-read
		a.Put(lease("cp1", 15, time.Hour-2*time.Second))
	}()

	r := LeasesReport{api, []Election{{Namespace: "kube-system", Name: "l", Wait: MaxLeaseWait}}}
	if got := look[[]Lease](t, a, env, r)[0]; !got.Fresh {
		t.Errorf("Look() at a Lease that is renewed during the wait = %+v; want Fresh", got)
	}
}

func putNamespaces(a *kubetest.API, names ...string) {
	for _, name := range names {
		a.Put(fmt.Sprintf(`{apiVersion: v1, kind: Namespace, metadata: {name: %s, labels: {name: %[1]s}},
			status: {phase: Active}}`, name))
	}
}

func putWebhook(a *kubetest.API, name, service, resources, more string) {
	a.Put(fmt.Sprintf(`{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingWebhookConfiguration,
		metadata: {name: %s}, webhooks: [{name: hook, clientConfig: {service: {namespace: ns, name: %s}},
		rules: [{operations: ["*"], apiGroups: ["*"], apiVersions: [v1], resources: [%s]}], %s}]}`,
		name, service, resources, more))
}

func putService(a *kubetest.API, name string, ready bool) {
	a.Put(fmt.Sprintf(`{apiVersion: v1, kind: Service, metadata: {namespace: ns, name: %s}}`, name))
	a.Put(fmt.Sprintf(`{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, metadata: {namespace: ns, name: %s,
		labels: {kubernetes.io/service-name: %[1]s}}, endpoints: [{conditions: {ready: %t}}]}`, name, ready))
}

func TestAdmission(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	putNamespaces(a, "default", "kube-system", "shop")
	putWebhook(a, "dead", "gone", "pods", "namespaceSelector: {matchLabels: {name: shop}}")
	a.Put(`{apiVersion: apps/v1, kind: DaemonSet, metadata: {namespace: shop, name: d}, spec: {template: {spec: {}}}}`)
	r := AdmissionReport{api, []kube.Ref{
		{APIVersion: "apps/v1", Kind: "DaemonSet", Namespace: "shop", Name: "d"},
		{APIVersion: "apps/v1", Kind: "Deployment", Namespace: "shop", Name: "absent"},
	}}
	equal(t, look[[]RejectedPod](t, a, env, r), []RejectedPod{})
	rejectWrites(a, "/shop/pods/")
	failed := webhookFailure()
	equal(t, look[[]RejectedPod](t, a, env, r),
		[]RejectedPod{{"shop", "", failed}, {"shop", "DaemonSet shop/d", failed}})
}

func TestWebhooks(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	putNamespaces(a, "default", "kube-system", "kube-node-lease")
	putService(a, "up", true)
	putService(a, "down", false)
	putWebhook(a, "a", "gone", "leases", "namespaceSelector: {matchLabels: {name: kube-system}}")
	putWebhook(a, "b", "down", "pods/*", "failurePolicy: Ignore, objectSelector: {matchLabels: {a: b}}")
	putWebhook(a, "c", "up", "pods", "timeoutSeconds: 30")
	const kind = "ValidatingWebhookConfiguration"
	equal(t, look[[]Webhook](t, a, env, WebhooksReport{api}), []Webhook{
		{Kind: kind, Configuration: "a", Name: "hook", Problem: "Service ns/gone does not exist", FailsClosed: true,
			Intercepts: []Request{RenewLeaderLeases}},
		{Kind: kind, Configuration: "b", Name: "hook", Problem: "Service ns/down has no ready endpoints",
			Intercepts: []Request{CreatePods, BindPods, UpdatePodStatus}, Selective: true},
		{Kind: kind, Configuration: "c", Name: "hook", FailsClosed: true, LongTimeout: true,
			Intercepts: []Request{CreatePods}},
	})

	for _, service := range []string{"up", "down"} {
		a.Put(fmt.Sprintf(`{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: %s},
			spec: {conversion: {webhook: {clientConfig: {service: {namespace: ns, name: %[1]s}}}}}}`, service))
	}
	equal(t, look[[]Conversion](t, a, env, ConversionsReport{api}),
		[]Conversion{{[]string{"down"}, "Service ns/down has no ready endpoints"}})
}

func TestAPIServices(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	for name, available := range map[string]string{"up": "True", "down": "False"} {
		a.Put(fmt.Sprintf(`{apiVersion: apiregistration.k8s.io/v1, kind: APIService, metadata: {name: %s},
			spec: {service: {namespace: ns, name: s}}, status: {conditions: [{type: Available, status: %q,
			reason: ServiceNotFound, message: "red\e[31m", lastTransitionTime: %q}]}}`,
			name, available, ago(time.Hour)))
	}
	got := look[[]APIService](t, a, env, APIServicesReport{api})
	if len(got) != 1 || got[0].Name != "down" || got[0].Why != "ServiceNotFound: red [31m" ||
		got[0].UnchangedFor.Round(time.Hour) != time.Hour {
		t.Errorf("Look() = %+v; want only the APIService down, unchanged for an hour, without control characters", got)
	}
}

func TestNamespaces(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	for name, condition := range map[string]string{
		"api": "NamespaceDeletionDiscoveryFailure", "pods": "NamespaceContentRemaining",
		"finalizers": "NamespaceFinalizersRemaining",
	} {
		a.Put(fmt.Sprintf(`{apiVersion: v1, kind: Namespace, metadata: {name: %s, deletionTimestamp: %q}, status: {
			phase: Terminating, conditions: [{type: %s, status: "True", message: m}, {type: Other, status: "False"}]}}`,
			name, ago(2*time.Minute), condition))
	}

	got := look[[]StuckNamespace](t, a, env, NamespacesReport{api})
	for i := range got {
		got[i].Age = got[i].Age.Round(time.Minute)
	}

	equal(t, got, []StuckNamespace{
		{"api", 2 * time.Minute, []string{"NamespaceDeletionDiscoveryFailure: m"}, true},
		{"finalizers", 2 * time.Minute, []string{"NamespaceFinalizersRemaining: m"}, false},
	})
}

func putEvent(a *kubetest.API, uid, reason string, first, last time.Duration) {
	a.Put(fmt.Sprintf(`{apiVersion: v1, kind: Event, metadata: {namespace: ns, name: %s}, involvedObject: {uid: %[1]s},
		type: Warning, reason: %s, message: failed, firstTimestamp: %q, lastTimestamp: %q}`,
		uid, reason, ago(first), ago(last)))
}

func TestWorkloads(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	put := func(kind, name string, age time.Duration, status string) kube.Ref {
		a.Put(fmt.Sprintf(`{apiVersion: apps/v1, kind: %s, metadata: {namespace: ns, name: %s, uid: %[2]s,
			creationTimestamp: %q}, status: {%s}}`, kind, name, ago(age), status))
		return kube.Ref{APIVersion: "apps/v1", Kind: kind, Namespace: "ns", Name: name}
	}

	put("Deployment", "new", 0, "")
	put("DaemonSet", "recovered", time.Hour, "desiredNumberScheduled: 2, currentNumberScheduled: 2, numberReady: 1")
	put("DaemonSet", "starting", 0, "desiredNumberScheduled: 2, currentNumberScheduled: 2")
	putEvent(a, "recovered", "FailedCreate", time.Minute, time.Minute)
	putEvent(a, "short", "FailedCreate", time.Minute, time.Minute)

	want := []BlockedWorkload{
		{put("Deployment", "failing", 0,
			"conditions: [{type: ReplicaFailure, reason: FailedCreate, message: m}]"), "m", false},
		{put("Deployment", "ignored", time.Hour, ""), "", false},
		{put("DaemonSet", "down", time.Hour, "desiredNumberScheduled: 2, currentNumberScheduled: 2"), "", true},
		{put("DaemonSet", "short", time.Hour, "desiredNumberScheduled: 2, currentNumberScheduled: 1, numberReady: 1"),
			"failed", false},
	}
	equal(t, look[[]BlockedWorkload](t, a, env, WorkloadsReport{api}), want)
}

func webhookFailure() condition.Condition {
	return condition.New(condition.WebhookFailed, "", failedCall).WithPeers("dead.example.com")
}

func TestKubeletsThatTheAPIServerCannotReach(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	a.SetFailure(func(r *http.Request) *kubetest.Failure {
		if r.URL.Path == "/api/v1/nodes/w2/proxy/healthz" {
			return &kubetest.Failure{Code: http.StatusServiceUnavailable, Message: "refused"}
		}
		return &kubetest.Failure{Code: http.StatusOK}
	})
	equal(t, look[map[string]string](t, a, env, KubeletsReport{API: api, Nodes: []string{"w1", "w2"}}),
		map[string]string{"w2": "refused"})
}

package kube_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/client/kube/kubetest"
)

func TestExplain(t *testing.T) {
	now := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	event := func(namespace, kind, name, uid, reason, message string, age time.Duration) string {
		return fmt.Sprintf("{apiVersion: v1, kind: Event, metadata: {namespace: %s, name: %q}, type: Warning, "+
			"involvedObject: {kind: %s, name: %s, uid: %q}, reason: %s, message: %q, lastTimestamp: %q}", namespace,
			fmt.Sprint(name, uid, reason, age), kind, name, uid, reason, message, now.Add(-age).Format(time.RFC3339))
	}

	const pod = "{apiVersion: v1, kind: Pod, metadata: {namespace: a, name: p, uid: u, ownerReferences: [{apiVersion: " +
		"apps/v1, kind: ReplicaSet, name: r, controller: true}]}, status: {conditions: [{type: Ready, " +
		"status: 'False', message: unready}]}}"
	const failure = "status: {conditions: [{type: ReplicaFailure, status: 'True', reason: FailedCreate, " +
		"message: full}]}}"
	daemons := func(current int) string {
		return fmt.Sprintf("{apiVersion: apps/v1, kind: DaemonSet, metadata: {namespace: a, name: d}, status: "+
			"{desiredNumberScheduled: 2, currentNumberScheduled: %d}}", current)
	}

	p := kube.PodRef("a", "p")
	d := kube.Ref{APIVersion: "apps/v1", Kind: "DaemonSet", Namespace: "a", Name: "d"}
	for _, c := range []struct {
		name    string
		of      kube.Ref
		objects []string
		want    string
	}{
		{"missing", p, nil, "waiting"},
		{"the latest event of each reason", p, []string{pod,
			event("a", "Pod", "p", "u", "FailedMount", "older", 2*time.Minute),
			event("a", "Pod", "p", "u", "FailedMount", "no\n\x1b[2Jvolume", time.Minute),
			event("a", "Pod", "p", "u", "Unhealthy", "too old", time.Hour),
			event("a", "Pod", "p", "predecessor", "Failed", "of another Pod", 0),
		}, "waiting; Pod a/p: FailedMount: no [2Jvolume"},
		{"already said", p, []string{pod, event("a", "Pod", "p", "u", "Failed", "waiting", 0)}, "waiting"},
		{"owners, once", p, []string{pod,
			"{apiVersion: apps/v1, kind: ReplicaSet, metadata: {namespace: a, name: r, ownerReferences: [{apiVersion: " +
				"apps/v1, kind: Deployment, name: d, controller: true}]}, " + failure,
			"{apiVersion: apps/v1, kind: Deployment, metadata: {namespace: a, name: d}, " + failure,
		}, "waiting; ReplicaSet a/r: FailedCreate: full"},
		{"a Pod is missing", d, []string{daemons(1), event("a", "DaemonSet", "d", "", "FailedCreate",
			"Error creating: denied", 0)}, "waiting; DaemonSet a/d: FailedCreate: denied"},
		{"no Pod is missing any more", d, []string{daemons(2), event("a", "DaemonSet", "d", "", "FailedCreate",
			"denied", 0)}, "waiting"},
		{"node", kube.NodeRef("m1"), []string{
			"{apiVersion: v1, kind: Node, metadata: {name: m1, uid: u}, status: {conditions: [{type: DiskPressure, " +
				"status: 'True', reason: Disk, message: full}, {type: PIDPressure, status: 'False', message: fine}]}}",
			event("default", "Node", "m1", "m1", "SystemOOM", "victim", 0),
			event("default", "Node", "m1", "m1", "InvalidDiskCapacity", "routine", 0),
		}, "waiting; Node m1: Disk: full; Node m1: SystemOOM: victim"},
		{"finalizer", kube.NamespaceRef("a"), []string{"{apiVersion: v1, kind: Namespace, metadata: {name: a, " +
			"deletionTimestamp: '2026-01-01T00:00:00Z', finalizers: [x/y]}}"},
			"waiting; Namespace a: its deletion waits for the finalizer x/y"},
	} {
		t.Run(c.name, func(t *testing.T) {
			a, client := connect(t)
			for _, o := range c.objects {
				a.Put(o)
			}
			if got := client.Explain(t.Context(), "waiting", now, c.of); got != c.want {
				t.Errorf("got  %q\nwant %q", got, c.want)
			}
		})
	}
}

func connect(t *testing.T) (*kubetest.API, *kube.Client) {
	t.Helper()
	a := kubetest.New()
	t.Cleanup(a.Close)
	c, err := kube.Open(t.Context(), a.Kubeconfig, []string{a.Address})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return a, c
}

func FuzzOneLine(f *testing.F) {
	f.Add("a\r\nb\x1b[31m\u202e\xff")
	f.Add(strings.Repeat("ä", 501))
	f.Fuzz(func(t *testing.T, text string) {
		got := kube.OneLine(text)
		if utf8.RuneCountInString(got) > 500 ||
			strings.ContainsFunc(got, func(r rune) bool { return !unicode.IsPrint(r) }) {
			t.Errorf("OneLine(%q) = %q", text, got)
		}
	})
}

// The messages are those of Kubernetes v1.37.
func TestReplacementRefusal(t *testing.T) {
	const forbidden, quota = `pods "d-dry-run" is forbidden: `, "exceeded quota: q, requested: cpu=1,pods=1, used: "
	for _, c := range []struct {
		code          int
		message, want string
	}{
		{500, `Internal error occurred: failed calling webhook "a.b": failed to call webhook: EOF`, "webhook a.b"},
		{400, `admission webhook "a.b" denied the request: no`, "webhook a.b"},
		{422, forbidden + "ValidatingAdmissionPolicy 'p' with binding 'b' denied request: no", "admission policy p"},
		{403, forbidden + `violates PodSecurity "baseline:latest": host namespaces`, "Pod Security admission"},
		{403, forbidden + "maximum cpu usage per Container is 1.  No limit is specified", "a LimitRange"},
		{403, forbidden + "failed quota: q: must specify limits.cpu for: c", "ResourceQuota q"},
		{403, forbidden + quota + "cpu=500m,pods=5, limited: cpu=1,pods=4", "ResourceQuota q"},
		{403, forbidden + quota + "cpu=500m,pods=4, limited: cpu=1,pods=4", ""},
		{403, forbidden + `error looking up service account a/d: serviceaccount "d" not found`, ""},
		{422, `Pod "d-dry-run" is invalid: spec.containers[0].resources.requests: Invalid value`, "the API server"},
		{504, "Timeout: request did not complete within the allotted timeout", "error"},
	} {
		a, client := connect(t)
		a.Put("{apiVersion: apps/v1, kind: DaemonSet, metadata: {namespace: a, name: d}, spec: {template: {spec: {}}}}")
		set := a.Object(kube.Ref{APIVersion: "apps/v1", Kind: "DaemonSet", Namespace: "a", Name: "d"})
		a.SetFailure(func(r *http.Request) *kubetest.Failure {
			if r.URL.Path != "/api/v1/namespaces/a/pods" || r.URL.Query().Get("dryRun") != "All" ||
				r.Header.Get("Impersonate-User") != "system:serviceaccount:kube-system:daemon-set-controller" {
				t.Errorf("unexpected request %s with %v", r.URL, r.Header)
			}
			return &kubetest.Failure{Code: c.code, Message: c.message}
		})

		got := ""
		if r, err := client.ReplacementRefusal(t.Context(), set); err != nil {
			got = "error"
		} else if r != nil {
			got = r.By()
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", c.message, got, c.want)
		}
	}
}

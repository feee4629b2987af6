package keyrotation_test

import (
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"net/http"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/client/kube/kubetest"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
	"github.com/kubewright/kubewright/internal/resource/kube/keyrotation"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

func inBase64(s string) string { return base64.StdEncoding.EncodeToString([]byte(s)) }

// aCA returns a fake PEM certificate whose content is the name, and its digest.
func aCA(name string) (text, digest string) {
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: []byte(name)})),
		resource.DigestOf([]byte(name))
}

func aJWT(kid, pod string) string {
	part := base64.RawURLEncoding.EncodeToString
	return part(fmt.Appendf(nil, `{"kid":%q}`, kid)) + "." +
		part(fmt.Appendf(nil, `{"kubernetes.io":{"namespace":"a","pod":{"name":%q,"uid":%[1]q}}}`, pod)) + ".x"
}

// converges checks that a resource has changes before Apply and none afterwards.
func converges(t *testing.T, env *resource.Env, r resource.Resource) {
	t.Helper()
	o, err := r.Observe(t.Context(), env)
	if err != nil || len(r.Diff(o)) == 0 {
		t.Fatalf("before: %v, %v", o, err)
	}
	if err := r.Apply(t.Context(), env, o); err != nil {
		t.Fatal(err)
	}
	if o, err := r.Observe(t.Context(), env); err != nil || len(r.Diff(o)) > 0 {
		t.Fatalf("after: %v, %v", o, err)
	}
}

func checkReport[T any](t *testing.T, env *resource.Env, r resource.ReportOf[T], want T) {
	t.Helper()
	if got, err := r.Look(t.Context(), env); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%s: %+v, %v; want %+v", r.ID(), got, err, want)
	}
}

func TestAggregationCAs(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	old, retired := aCA("old")
	current, _ := aCA("new")
	foreign, _ := aCA("foreign")
	ref := kube.Ref{APIVersion: "v1", Kind: "ConfigMap", Namespace: "kube-system",
		Name: "extension-apiserver-authentication"}
	put := func(bundle string) {
		a.Put(fmt.Sprintf("{apiVersion: v1, kind: ConfigMap, metadata: {namespace: kube-system, name: %s}, "+
			"data: {client-ca-file: %q, other: %q}}", ref.Name, bundle, old))
	}

	put(old)
	env.Progress = func(why string) {
		if strings.Contains(why, "is missing") {
			put(old + foreign + current)
		}
	}

	converges(t, env, keyrotation.AggregationCAs{API: api, Key: "client-ca-file", Certificates: current,
		Retired: []string{retired}})
	want := map[string]any{"client-ca-file": foreign + current, "other": old}
	if got := a.Object(ref).Object["data"]; !reflect.DeepEqual(got, want) {
		t.Errorf("after retiring a CA, the ConfigMap holds %v; want %v", got, want)
	}
}

func TestRootCAPublished(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	old, _ := aCA("old")
	current, _ := aCA("new")
	a.Put("{apiVersion: v1, kind: Namespace, metadata: {name: a}}")
	a.Put(`{apiVersion: v1, kind: Namespace, metadata: {name: b, deletionTimestamp: "2026-01-01T00:00:00Z"}}`)
	for i, c := range [][2]string{{"x", old + current}, {"kube-root-ca.crt", old},
		{"kube-root-ca.crt", current + old}} {
		a.Put(fmt.Sprintf("{apiVersion: v1, kind: ConfigMap, metadata: {namespace: a, name: %s}, data: {ca.crt: %q}}",
			c[0], c[1]))
		why, err := keyrotation.RootCAPublished{API: api, Certificates: old + current}.Check(t.Context(), env)
		if err != nil || !why.Failed() != (i == 2) {
			t.Errorf("after writing ConfigMap %d (%s), Check() = %q, %v; want it to pass: %t",
				i, c[0], why, err, i == 2)
		}
	}
}

func TestTokenSecrets(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	const kind = "kubernetes.io/service-account-token"
	for _, s := range [][2]string{{"old", kind}, {"fixed", kind}, {"new", kind}, {"opaque", "Opaque"}} {
		a.Put(fmt.Sprintf("{apiVersion: v1, kind: Secret, metadata: {namespace: a, name: %s}, type: %s, "+
			"data: {token: %s}}", s[0], s[1], inBase64(aJWT(s[0], ""))))
	}

	a.SetFailure(func(r *http.Request) *kubetest.Failure {
		if strings.HasSuffix(r.URL.Path, "/fixed") {
			return &kubetest.Failure{Code: 422, Message: "its content"}
		}
		return nil
	})

	r := keyrotation.TokenSecrets{API: api, KeyID: "new"}
	if err := resource.Ensure(t.Context(), env, r); err == nil || !strings.Contains(err.Error(), "a/fixed") ||
		strings.Contains(err.Error(), "its content") {
		t.Error(err)
	}

	checkReport(t, env, keyrotation.HoldersReport{API: api, KeyID: "new"},
		keyrotation.Holders{Secrets: []string{"a/fixed"}})
	a.SetFailure(nil)
	converges(t, env, r)
	checkReport(t, env, keyrotation.HoldersReport{API: api, KeyID: "next"},
		keyrotation.Holders{Secrets: []string{"a/new"}})
}

func TestPodTokens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := hosttest.New("m", nil)
		m.DeclareUnit(systemd.KubeletUnit, true, true)
		env := m.Env(nil)
		checkReport(t, env, keyrotation.PodTokensReport{KeyID: "new"}, []string{})
		for pod, token := range map[string]string{"p": aJWT("old", "p"), "q": aJWT("new", "q"),
			"r": aJWT("old", "another"), "s": "no.token.here"} {
			resourcetest.WriteFile(t, env, "/var/lib/kubelet/pods/"+pod+"/volumes/kubernetes.io~projected/v/..1/t", token)
		}

		converges(t, env, keyrotation.PodTokens{KeyID: "new"})
		checkReport(t, env, keyrotation.PodTokensReport{KeyID: "new"}, []string{"a/p"})
		converges(t, env, keyrotation.PodTokens{KeyID: "next"})
		if n := m.Restarts(systemd.KubeletUnit); n != 2 {
			t.Errorf("%d restarts for two keys", n)
		}
	})
}

func TestHoldersReport(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	old, oldDigest := aCA("old")
	current, digest := aCA("new")
	a.Put(kubeapitest.Node)
	const pod = `{apiVersion: v1, kind: Pod, metadata: {namespace: a, name: p%d, annotations: {note: x}},
 spec: {volumes: [{projected: {sources: [{serviceAccountToken: {path: t}}]}}]},
 status: {phase: Running, containerStatuses: [{state: {running: {startedAt: "2025-01-01T00:00:00Z"}}}]}}`
	for i, but := range [][2]string{{}, {"containerS", "initContainerS"}, {"2025", "2027"}, {"Running", "Failed"},
		{"note", "kubernetes.io/config.mirror"}, {"serviceAccountToken", "secret"}} {
		a.Put(strings.Replace(fmt.Sprintf(pod, i), but[0], but[1], 1))
	}

	for _, text := range []string{
		"admissionregistration.k8s.io/v1, kind: MutatingWebhookConfiguration, webhooks: [{}, {clientConfig: %s}]",
		"apiregistration.k8s.io/v1, kind: APIService, spec: %s",
		"apiextensions.k8s.io/v1, kind: CustomResourceDefinition, spec: {conversion: {webhook: {clientConfig: %s}}}",
	} {
		for name, bundle := range map[string]string{"old": old, "both": old + current, "foreign": "x"} {
			a.Put(fmt.Sprintf("{metadata: {name: %s}, apiVersion: "+text+"}", name, "{caBundle: "+inBase64(bundle)+"}"))
		}
	}

	checkReport(t, env, keyrotation.HoldersReport{API: api}, keyrotation.Holders{Nodes: []string{"m1"}})
	r := keyrotation.HoldersReport{API: api, OldCAs: []string{oldDigest}, NewCA: digest,
		Before: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)}
	checkReport(t, env, r, keyrotation.Holders{Nodes: []string{"m1"}, Pods: []string{"a/p0", "a/p1"},
		Bundles: []string{"MutatingWebhookConfiguration old", "APIService old", "CustomResourceDefinition old"}})
	for i := range 1001 {
		a.Put(fmt.Sprintf(pod, i))
	}

	if h, err := r.Look(t.Context(), env); err != nil || len(h.Pods) != 1000 {
		t.Errorf("not 1,000 Pods: %v", err)
	}
}

func TestCredentialsReport(t *testing.T) {
	env := hosttest.New("m", nil).Env(nil)
	day := func(n int) time.Time { return time.Date(2026, 1, n, 0, 0, 0, 0, time.UTC) }
	line := func(n int, user, id, agent, pod string) string {
		return fmt.Sprintf(`{"user":{"username":%q,"extra":{"authentication.kubernetes.io/credential-id":[%q],`+
			`"authentication.kubernetes.io/pod-name":[%q]}},"sourceIPs":["10.0.0.%d"],"userAgent":%q,`+
			`"requestReceivedTimestamp":%q}`+"\n", user, id, pod, n, agent, day(n).Format(time.RFC3339))
	}

	r := keyrotation.CredentialsReport{AuditLog: "/log/audit.log", Since: day(3)}
	if _, err := r.Look(t.Context(), env); err == nil {
		t.Error("a missing log did not cause an error")
	}

	const id, account = "X509SHA256=1", "system:serviceaccount:kube-system:x"
	resourcetest.WriteFile(t, env, "/log/audit-2026-01-01T00-00-00.000.log.gz", "too old to be read")
	resourcetest.WriteFile(t, env, "/log/audit-2026-01-05T00-00-00.000.log",
		line(2, "ann", id, "helm", "")+line(4, "ann", id, "kubectl/v1", ""))
	resourcetest.WriteFile(t, env, r.AuditLog, line(6, "ann", id, "kubectl x", "")+line(7, "ann", id, "kubectl/v2", "")+
		line(7, "ann", id, "kubewright", "")+line(7, "system:node:a", id, "kubelet", "")+
		line(7, account, "JTI=1", "kube-controller-manager/v1", "")+line(7, account, "JTI=2", "app", "p")+
		line(8, "bob", id, "cut", "")[:120])
	checkReport(t, env, r, []keyrotation.CredentialUse{
		{Credential: id, User: "ann", Program: "kubectl", From: "10.0.0.7", First: day(4), Last: day(7)}})
	r.Tokens = true
	checkReport(t, env, r, []keyrotation.CredentialUse{{Credential: "JTI=2", User: account, Program: "app",
		Pod: "kube-system/p", From: "10.0.0.7", First: day(7), Last: day(7)}})
}

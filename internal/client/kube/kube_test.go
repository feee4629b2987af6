package kube_test

import (
	"context"
	"errors"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/client/kube/kubetest"
)

func start(t *testing.T) *kubetest.API {
	t.Helper()
	a := kubetest.New()
	t.Cleanup(a.Close)
	return a
}

func open(t *testing.T, a *kubetest.API) *kube.Client {
	t.Helper()
	c, err := kube.Open(t.Context(), a.Kubeconfig, []string{a.Address})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// closedPort returns an address on which nothing listens.
func closedPort(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	return l.Addr().String()
}

// unresponsive returns an address that accepts connections but never responds.
func unresponsive(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	return l.Addr().String()
}

func configMap(name, value string) *unstructured.Unstructured {
	return &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "v1", "kind": "ConfigMap", "metadata": map[string]any{"namespace": "a", "name": name,
			"labels": map[string]any{"of": name}},
		"data": map[string]any{"key": value},
	}}
}

func TestThereAndBack(t *testing.T) {
	a := start(t)
	c := open(t, a)
	ref := kube.RefOf(configMap("b", ""))
	if _, err := c.Get(t.Context(), ref); !kube.IsNotFound(err) {
		t.Errorf("missing object: %v", err)
	}
	if got, err := c.Apply(t.Context(), configMap("b", "1"), true); err != nil || got.GetName() != "b" {
		t.Errorf("dry run = %v, %v", got, err)
	}

	if a.Object(ref) != nil {
		t.Error("the dry run created the object")
	}
	if _, err := c.Apply(t.Context(), configMap("b", "1"), false); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Patch(t.Context(), ref, types.MergePatchType, []byte(`{"data":{"other":"2"}}`)); err != nil {
		t.Fatal(err)
	}

	got, err := c.Get(t.Context(), ref)
	if err != nil {
		t.Fatal(err)
	}
	if data, _, _ := unstructured.NestedStringMap(got.Object, "data"); data["key"] != "1" || data["other"] != "2" {
		t.Errorf("data = %v", data)
	}
	if _, err := c.Apply(t.Context(), configMap("c", "1"), false); err != nil {
		t.Fatal(err)
	}

	for labels, want := range map[string]int{"": 2, "of=c": 1, "of=d": 0} {
		if l, err := c.List(t.Context(), kube.Ref{APIVersion: "v1", Kind: "ConfigMap"}, labels); err != nil ||
			len(l) != want {
			t.Errorf("%d objects match %q, %v", len(l), labels, err)
		}
	}

	for range 2 {
		if err := c.Delete(t.Context(), ref); err != nil {
			t.Error(err)
		}
	}

	want := "PATCH /api/v1/namespaces/a/configmaps/b?dryRun=All&fieldManager=kubewright&force=true&timeout=15s"
	if r := a.Requests(); !slices.Contains(r, want) || a.Object(ref) != nil {
		t.Errorf("%q lacks %q", r, want)
	}
}

func TestKindsAndNamespaces(t *testing.T) {
	a := start(t)
	c := open(t, a)
	for _, r := range []kube.Ref{
		{APIVersion: "v1", Kind: "ConfigMap", Name: "x"}, {APIVersion: "v1", Kind: "Node", Namespace: "a", Name: "x"},
	} {
		if _, err := c.Get(t.Context(), r); err == nil || kube.IsNotFound(err) || kube.IsTransient(err) {
			t.Errorf("Get(%s %v) = %v; want a permanent error other than NotFound", r.APIVersion, r, err)
		}
	}
	if r := a.Requests(); len(r) > 0 {
		t.Errorf("requests = %q", r)
	}
}

// An API server may spend 2 s on checking etcd, and still be ready.
func TestBusyServerIsReady(t *testing.T) {
	t.Parallel()
	a := start(t)
	a.SetReadyDelay(2100 * time.Millisecond)
	c, err := kube.Open(t.Context(), a.Kubeconfig, []string{a.Address})
	if err != nil {
		t.Fatal(err)
	}
	c.Close()
}

func TestFirstServerThatIsReady(t *testing.T) {
	a := start(t)
	other := start(t)
	other.SetReady("[-]etcd failed: reason withheld")
	for name, servers := range map[string][]string{
		"only":                        {a.Address},
		"after a closed port":         {closedPort(t), a.Address},
		"after a hung one":            {unresponsive(t), a.Address},
		"after one that is not ready": {other.Address, a.Address},
	} {
		c, err := kube.Open(t.Context(), a.Kubeconfig, servers)
		if err != nil || c.Server != a.Address {
			t.Errorf("%s: Open(%q) = %v, %v; want a client for %s", name, servers, c, err, a.Address)
			continue
		}
		c.Close()
	}

	a.SetReady("[-]etcd failed: reason withheld")
	closed := closedPort(t)
	quiet := unresponsive(t)
	_, err := kube.Open(t.Context(), a.Kubeconfig, []string{closed, a.Address, quiet, other.Address})
	u, ok := errors.AsType[*kube.UnreachableError](err)
	if !ok || len(u.Reasons) != 4 || !kube.IsTransient(err) {
		t.Fatalf("Open() with 4 unusable servers = %v; want a transient UnreachableError with 4 reasons", err)
	}

	for i, want := range []string{closed + ": connect: connection refused",
		a.Address + ": it is not ready: etcd failed", quiet + ": no response within 5s", other.Address +
			": it is not ready"} {
		if !strings.Contains(u.Reasons[i], want) {
			t.Errorf("%q lacks %q", u.Reasons[i], want)
		}
	}

	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := kube.Open(ended, a.Kubeconfig, []string{quiet}); !errors.Is(err, context.Canceled) {
		t.Errorf("with a canceled context: %v", err)
	}
	if _, err := kube.Open(t.Context(), a.Kubeconfig, nil); err == nil {
		t.Error("Open succeeded without servers")
	}
}

func TestKubeconfigThatNamesFiles(t *testing.T) {
	a := start(t)
	for _, change := range [][2]string{
		{"token: of-the-test", "tokenFile: /etc/shadow"},
		{"token: of-the-test",
			"exec: {command: id, apiVersion: client.authentication.k8s.io/v1, interactiveMode: Never}"},
		{"server: https", "insecure-skip-tls-verify: true\n    server: https"}, {"apiVersion: v1", "apiVersion: v1: x"},
	} {
		c := strings.Replace(string(a.Kubeconfig), change[0], change[1], 1)
		if c == string(a.Kubeconfig) {
			t.Fatalf("there is no %q in\n%s", change[0], c)
		}
		if _, err := kube.Open(t.Context(), []byte(c), []string{a.Address}); err == nil {
			t.Errorf("%s was accepted", change[1])
		}
	}
}

func TestWhatMayPass(t *testing.T) {
	a := start(t)
	c := open(t, a)
	for _, f := range []struct {
		kubetest.Failure
		passes, quotes bool
	}{
		{kubetest.Failure{Code: 400, Reason: metav1.StatusReasonBadRequest}, false, true},
		{kubetest.Failure{Code: 401, Reason: metav1.StatusReasonUnauthorized}, false, false},
		{kubetest.Failure{Code: 403, Reason: metav1.StatusReasonForbidden}, false, false},
		{kubetest.Failure{Code: 404, Reason: metav1.StatusReasonNotFound}, true, false},
		{kubetest.Failure{Code: 409, Reason: metav1.StatusReasonConflict}, true, false},
		{kubetest.Failure{Code: 422, Reason: metav1.StatusReasonInvalid}, false, true},
		{kubetest.Failure{Code: 429, Reason: metav1.StatusReasonTooManyRequests}, true, false},
		{kubetest.Failure{Code: 500, Reason: metav1.StatusReasonInternalError}, true, true},
		{kubetest.Failure{Code: 500, Message: "etcdserver: mvcc: database space exceeded"}, false, true},
		{kubetest.Failure{Code: 503, Reason: metav1.StatusReasonServiceUnavailable}, true, false},
	} {
		a.SetFailure(func(*http.Request) *kubetest.Failure { return &f.Failure })
		_, err := c.Apply(t.Context(), configMap("b", ""), false)
		if err == nil || kube.IsTransient(err) != f.passes || kube.QuotesObject(err) != f.quotes {
			t.Errorf("%d: %v: transient %t, quotes the object %t", f.Code, err, kube.IsTransient(err), kube.QuotesObject(err))
		}
	}

	a.Close()
	if _, err := c.Apply(t.Context(), configMap("b", ""), false); !kube.IsTransient(err) {
		t.Errorf("stopped server: %v", err)
	}
}

func TestPool(t *testing.T) {
	a := start(t)
	other := start(t)
	servers := []string{a.Address, other.Address}
	p := &kube.Pool{}
	defer p.Close()

	get := func() *kube.Client {
		t.Helper()
		c, err := p.Open(t.Context(), a.Kubeconfig, servers)
		if err != nil {
			t.Fatal(err)
		}
		return c
	}

	first := get()
	if get() != first {
		t.Error("the pool created a new client for each call")
	}
	ref := kube.RefOf(configMap("b", ""))
	if _, err := first.Get(t.Context(), ref); !kube.IsNotFound(err) || get() != first {
		t.Errorf("NotFound must not replace the client: %v", err)
	}

	// The pool switches from a failing server to one that is ready.
	a.SetFailure(func(*http.Request) *kubetest.Failure {
		return &kubetest.Failure{Code: 503, Reason: metav1.StatusReasonServiceUnavailable,
			Message: "etcd has no leader"}
	})
	if _, err := first.Get(t.Context(), ref); err == nil {
		t.Fatal("the request did not fail")
	}
	a.SetReady("[-]etcd failed: reason withheld")

	// Both servers use httptest's certificate, but have separate tokens and objects.
	if c := get(); c.Server != other.Address {
		t.Errorf("the pool uses %s, which is not ready", c.Server)
	}
	other.Close()
	c, _ := p.Open(t.Context(), a.Kubeconfig, servers)
	if _, err := c.Get(t.Context(), ref); !kube.IsTransient(err) {
		t.Errorf("stopped server: %v", err)
	}

	for range 2 {
		_, err := p.Open(t.Context(), a.Kubeconfig, servers)
		if u, ok := errors.AsType[*kube.UnreachableError](err); !ok || !u.Before {
			t.Errorf("an API that was ready before: %v", err)
		}
	}

	_, err := (&kube.Pool{}).Open(t.Context(), a.Kubeconfig, servers)
	if u, ok := errors.AsType[*kube.UnreachableError](err); !ok || u.Before {
		t.Errorf("an API that was never ready: %v", err)
	}
}

func TestUnhealthy(t *testing.T) {
	for body, want := range map[string]string{
		"": "500 no", "bad\nthing\n": "500 no: bad", `{"kind":"Status"}`: "500 no",
		"[+]ping ok\n[-]etcd failed: reason withheld\n[-]poststarthook/x failed: not finished\nreadyz check failed\n": "etcd failed, poststarthook/x failed: not finished",
	} {
		if got := kube.Unhealthy("500 no", []byte(body)); got != want {
			t.Errorf("Unhealthy(%q) = %q; want %q", body, got, want)
		}
	}
}

package kube_test

import (
	"crypto/tls"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer/protobuf"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/client/kube/kubetest"
)

func TestVisit(t *testing.T) {
	expired := func(token string) *kubetest.Failure {
		return &kubetest.Failure{Code: http.StatusGone, Reason: metav1.StatusReasonExpired, Continue: token}
	}
	isTruncated := func(err error) bool { return errors.Is(err, kube.ErrTruncated) }
	isNil := func(err error) bool { return err == nil }
	for name, c := range map[string]struct {
		limit int
		// second is the response to the request for the second page. The fake reads "02" like "2".
		second *kubetest.Failure
		want   string
		isErr  func(error) bool
	}{
		"all pages":              {0, nil, "abcde", isNil},
		"expired token":          {0, expired("02"), "abcde", isNil},
		"no other token":         {0, expired(""), "ab", kube.IsTransient},
		"the same token":         {0, expired("2"), "ab", kube.IsTransient},
		"failure":                {0, &kubetest.Failure{Code: http.StatusInternalServerError}, "ab", kube.IsTransient},
		"more than the limit":    {3, nil, "abc", isTruncated},
		"as many as the limit":   {5, nil, "abcde", isNil},
		"limit at end of a page": {4, nil, "abcd", isTruncated},
	} {
		t.Run(name, func(t *testing.T) {
			a := start(t)
			for _, name := range "abcde" {
				a.Put(fmt.Sprintf("{apiVersion: v1, kind: Node, metadata: {name: %c}}", name))
			}

			a.SetFailure(func(r *http.Request) *kubetest.Failure {
				switch query := r.URL.Query(); {
				case query.Has("continue") && query.Has("resourceVersion"):
					t.Errorf("an API server would reject %s", r.URL)
				case query.Get("continue") == "2":
					return c.second
				}
				return nil
			})

			client := open(t, a)
			q := kube.Query{PageSize: 2, Limit: c.limit, Read: kube.Cached}
			got := ""
			err := client.Visit(t.Context(), kube.NodeRef(""), q, func(n *corev1.Node) { got += n.Name })
			if got != c.want || !c.isErr(err) {
				t.Errorf("visited %q, %v; want %q", got, err, c.want)
			}
			if all, err := client.ListMetadata(t.Context(), kube.NodeRef(""), q); !c.isErr(err) ||
				(err != nil && all != nil) {
				t.Errorf("ListMetadata returns %d objects, %v", len(all), err)
			}
		})
	}
}

func TestFirst(t *testing.T) {
	a := start(t)
	a.Put("{apiVersion: v1, kind: Node, metadata: {name: a}}")
	a.Put("{apiVersion: v1, kind: Node, metadata: {name: b}}")
	c := open(t, a)
	if n, err := c.First[corev1.Node](t.Context(), kube.NodeRef(""), kube.Query{}); err != nil || n.Name != "a" {
		t.Errorf("First() of the Nodes a and b = %v, %v; want a", n, err)
	}
	none := kube.Query{Labels: "x"}
	if n, err := c.First[corev1.Node](t.Context(), kube.NodeRef(""), none); err != nil || n != nil {
		t.Errorf("without a match: got %v, %v", n, err)
	}
}

// An API server that is asked for protobuf also sends its errors in that format.
func TestPodsAreReadAsProtobuf(t *testing.T) {
	list := func(pod, next string) runtime.Object {
		return &corev1.PodList{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "PodList"},
			ListMeta: metav1.ListMeta{Continue: next}, Items: []corev1.Pod{{ObjectMeta: metav1.ObjectMeta{Name: pod}}}}
	}

	pages := map[string]runtime.Object{"": list("a", "old"), "new": list("b", ""), "old": &metav1.Status{
		TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "Status"}, ListMeta: metav1.ListMeta{Continue: "new"},
		Status: metav1.StatusFailure, Code: http.StatusGone,
	}}
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/readyz" {
			return
		}
		if accept := r.Header.Get("Accept"); !strings.HasPrefix(accept, runtime.ContentTypeProtobuf) {
			t.Errorf("the client accepts %s", accept)
		}

		token := r.URL.Query().Get("continue")
		if isFirstPage := token == ""; r.ProtoAtLeast(2, 0) != isFirstPage {
			t.Errorf("the page %q is read over %s; want HTTP/2 only for the first", token, r.Proto)
		}
		w.Header().Set("Content-Type", runtime.ContentTypeProtobuf)
		if token == "old" {
			w.WriteHeader(http.StatusGone)
		}
		if err := protobuf.NewSerializer(nil, nil).Encode(pages[token], w); err != nil {
			t.Error(err)
		}
	}))
	server.EnableHTTP2 = true
	server.TLS = &tls.Config{NextProtos: []string{"h2", "http/1.1"}}
	server.StartTLS()
	t.Cleanup(server.Close)

	config, err := json.Marshal(map[string]any{
		"apiVersion": "v1", "kind": "Config", "current-context": "c",
		"contexts": []any{map[string]any{"name": "c", "context": map[string]any{"cluster": "c"}}},
		"clusters": []any{map[string]any{"name": "c", "cluster": map[string]any{
			"server": server.URL,
			"certificate-authority-data": pem.EncodeToMemory(
				&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}),
		}}},
	})
	if err != nil {
		t.Fatal(err)
	}

	c, err := kube.Open(t.Context(), config, []string{server.Listener.Addr().String()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	var names []string
	err = c.EachPod(t.Context(), "", func(p *corev1.Pod) { names = append(names, p.Name) })
	if err != nil || !slices.Equal(names, []string{"a", "b"}) {
		t.Errorf("EachPod() visited %q and returned %v; want a and b", names, err)
	}
}

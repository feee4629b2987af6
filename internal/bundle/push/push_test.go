package push

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/google/go-containerregistry/pkg/v1/empty"
)

func TestTargets(t *testing.T) {
	for text, want := range map[string]string{
		"harbor.example/k8s/": "https://harbor.example/v2/k8s", "http://harbor:80/a/b": "http://harbor:80/v2/a/b",
		"https://192.0.2.7": "https://192.0.2.7", "harbor/k8s": "", "harbor.example/K8s": "", "": "",
		"me:secret@harbor.example/k8s": "", "harbor.example/k8s:1": "", "harbor.example/../other": "",
	} {
		got, err := ParseTarget(text)
		if (err == nil && got.Mirror() != want) ||
			(err != nil && (want != "" || strings.Contains(err.Error(), "secret"))) {
			t.Errorf("%q: %s, %v; want %q", text, got.Mirror(), err, want)
		}
	}
}

func TestPlainHTTPOnlyOnRequest(t *testing.T) {
	var asked atomic.Bool
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		asked.Store(true)
		w.WriteHeader(http.StatusForbidden)
	}))
	defer server.Close()

	for _, plain := range []bool{false, true} {
		to := Target{Host: server.Listener.Addr().String(), PlainHTTP: plain, Username: "me"}
		tag, _ := to.tag("image:1")
		r, err := to.connect()
		if err == nil {
			err = r.pusher.Push(t.Context(), tag, empty.Image)
		}
		if asked.Load() != plain {
			t.Errorf("with PlainHTTP %v, the server received a request: %v; %v", plain, asked.Load(), err)
		}
	}
}

package dashboard

import (
	"context"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/operation/overview"
)

// serve starts a server, and returns it with a function that stops it before the test ends.
func serve(t testing.TB, snapshot func() overview.Snapshot) (_ *Server, stop func()) {
	t.Helper()
	server, err := Listen(0, newRenderer(t), snapshot)
	if err != nil {
		t.Fatal(err)
	}

	ctx, stop := context.WithCancel(t.Context())
	var serving sync.WaitGroup
	serving.Go(func() {
		if err := server.Serve(ctx); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(serving.Wait)
	return server, stop
}

func TestServerAnswersOnlyReadsWithTokenAndLocalHost(t *testing.T) {
	snapshot := func() overview.Snapshot { return healthySnapshot(5, time.Now()) }
	server, _ := serve(t, snapshot)
	other, _ := serve(t, snapshot)
	page := server.URL()
	origin := strings.TrimSuffix(page, server.token+"/")
	if !strings.HasPrefix(origin, "http://127.0.0.1:") {
		t.Fatalf("the server listens at %s", origin)
	}

	for _, c := range []struct {
		method, url, host string
		want              int
	}{
		{"GET", page, "", http.StatusOK},
		{"GET", page + "parts", "", http.StatusOK},
		{"GET", page + "runs/one", "", http.StatusOK},
		{"GET", page, "localhost:8080", http.StatusOK},
		{"GET", page, "rebound.example.com", http.StatusForbidden},
		{"GET", page + "parts", "localhost.example.com", http.StatusForbidden},
		{"GET", origin, "", http.StatusForbidden},
		{"GET", origin + other.token + "/parts", "", http.StatusForbidden},
		{"GET", page + "runs/unlisted", "", http.StatusNotFound},
		{"POST", page, "", http.StatusMethodNotAllowed},
		{"DELETE", page + "runs/one", "", http.StatusMethodNotAllowed},
	} {
		request, err := http.NewRequest(c.method, c.url, nil)
		if err != nil {
			t.Fatal(err)
		}
		request.Host = c.host
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(response.Body)
		_ = response.Body.Close()

		showsCluster := strings.Contains(string(body), "prod")
		if err != nil || response.StatusCode != c.want || showsCluster != (c.want == http.StatusOK) {
			t.Errorf("%s %s with Host %q = %s, %v, %.80q; want %d", c.method, c.url, c.host, response.Status, err, body,
				c.want)
		}
		if policy := response.Header.Get("Content-Security-Policy"); !strings.HasPrefix(policy, "default-src 'none'") {
			t.Errorf("%s %s has the policy %q", c.method, c.url, policy)
		}
	}
}

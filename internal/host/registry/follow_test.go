package registry

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"sync/atomic"
	"testing"
)

func TestCopyingEndsOnlyWhenThePeerIsGone(t *testing.T) {
	missing := slices.Repeat([]entry{{key{"app", "1"}, "sha256:1", 1}}, 50)
	for _, gone := range []bool{false, true} {
		var tried atomic.Int64
		web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodHead {
				tried.Add(1)
			}
			if gone || r.URL.Path != "/v2/" {
				w.WriteHeader(http.StatusServiceUnavailable)
			}
		}))
		defer web.Close()

		b := backend{"b", &url.URL{Scheme: "http", Host: web.Listener.Addr().String()}, &http.Transport{}}
		f := &follower{server: &server{local: b}, peer: b}
		if err := f.applyAll(t.Context(), missing); err == nil || (int(tried.Load()) < len(missing)) != gone {
			t.Errorf("peer gone: %v; %d entries were attempted: %v", gone, tried.Load(), err)
		}
	}
}

package registry

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestReferrersAndTagLists(t *testing.T) {
	s := newFront(t).server("a", nil, nil)
	digest := "sha256:" + strings.Repeat("a", 64)
	for _, tag := range []string{"1", "2"} {
		noError(t, s.ledger.record(entry{key: key{"app", tag}, Digest: digest, Time: 1}))
	}

	for path, want := range map[string]struct {
		status int
		body   string
		link   bool
	}{
		"app/referrers/" + digest: {http.StatusNotFound, "UNSUPPORTED", false},
		"other/tags/list":         {http.StatusNotFound, "NAME_UNKNOWN", false},
		"app/tags/list":           {http.StatusOK, `"tags":["1","2"]`, false},
		"app/tags/list?n=1":       {http.StatusOK, `"tags":["1"]`, true},
		"app/tags/list?n=0":       {http.StatusOK, `"tags":[]`, false},
	} {
		w := httptest.NewRecorder()
		s.serve(t.Context(), w, httptest.NewRequest(http.MethodGet, "https://registry.test/v2/"+path, nil))
		if w.Code != want.status || !strings.Contains(w.Body.String(), want.body) ||
			(w.Header().Get("Link") != "") != want.link {
			t.Errorf("%s: got %d %s with %v, want %+v", path, w.Code, w.Body, w.Header(), want)
		}
	}
}

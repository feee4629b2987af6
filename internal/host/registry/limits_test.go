package registry

import (
	"bytes"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
)

func TestOversizedPeerRequestsAreRefused(t *testing.T) {
	f := newFront(t)
	a := f.server("a", map[string]string{"b": ""}, nil)
	peer := f.server("b", map[string]string{"a": f.listen(a)}, nil).peers["a"]
	defer peer.transport.CloseIdleConnections()

	for path, limit := range map[string]int{listPath: maxQuery, takePath: maxTake} {
		if _, err := peer.call(t.Context(), path, query{UnlessVersion: strings.Repeat("x", limit/2)}); err != nil {
			t.Errorf("%s below the limit: %v", path, err)
		}
		_, err := peer.call(t.Context(), path, query{UnlessVersion: strings.Repeat("x", limit)})
		if refusedWith(err) != http.StatusRequestEntityTooLarge {
			t.Errorf("%s above the limit: %v", path, err)
		}
	}
}

func TestOversizedAnswersAreErrors(t *testing.T) {
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		spaces := bytes.Repeat([]byte(" "), 1<<20)
		for range maxListing / len(spaces) {
			_, _ = w.Write(spaces) // the client hangs up at its limit
		}
		reply(w, listing{})
	}))
	defer web.Close()

	at, err := url.Parse(web.URL)
	noError(t, err)
	peer := backend{"b", at, &http.Transport{}}
	_, listErr := peer.call(t.Context(), listPath, query{})
	_, manifestErr := peer.manifest(t.Context(), manifestPath("app", "1"))
	for _, err := range []error{listErr, manifestErr} {
		if !errors.Is(err, errTooLarge) {
			t.Errorf("got error %v, want errTooLarge", err)
		}
	}
}

package pull

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/kubewright/kubewright/internal/bundle"
)

const sample = "0123456789abcdefghij"

func sampleDigest() v1.Hash {
	h, _, _ := v1.SHA256(strings.NewReader(sample))
	return h
}

// downloadSample fetches the sample from a server that uses each handler for one request, and the last handler for all
// further requests. It returns the number of bytes received.
func downloadSample(t *testing.T, store *bundle.Store, wantError string, handlers ...http.HandlerFunc) int {
	t.Helper()
	var asked atomic.Int64
	s := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		handlers[min(int(asked.Add(1)), len(handlers))-1](w, r)
	}))
	defer s.Close()

	c := newClient(s.Client().Transport.(*http.Transport).TLSClientConfig.RootCAs, 10*time.Second)
	c.pause = 0
	if strings.Contains(t.Name(), "Stall") {
		c.stall = 200 * time.Millisecond
	}

	err := c.download(t.Context(), store, s.URL, sampleDigest())
	if checkError(t, err, wantError); err == nil {
		checkError(t, store.Check(sampleDigest(), int64(len(sample))), "")
	} else if strings.Contains(err.Error(), "secret") {
		t.Error(err)
	}
	return int(c.received.Load())
}

func withRanges(w http.ResponseWriter, r *http.Request) {
	http.ServeContent(w, r, "", time.Time{}, strings.NewReader(sample))
}

func withoutRanges(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, sample) }

func status(code int) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(code) }
}

// cut sends some bytes and drops the connection.
func cut(first string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, first)
		w.(http.Flusher).Flush()
		panic(http.ErrAbortHandler)
	}
}

func TestInterruptedAtAnyByte(t *testing.T) {
	for n := range len(sample) + 1 {
		if got := downloadSample(t, newStore(t), "", cut(sample[:n]), withRanges); got != len(sample) {
			t.Errorf("connection cut at byte %d: %d bytes were transferred", n, got)
		}
		downloadSample(t, newStore(t), "", func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Transfer-Encoding", "identity") // no Content-Length and no chunked encoding
			fmt.Fprint(w, sample[:n])
		}, withRanges)
		downloadSample(t, newStore(t), "", cut(sample[:n]), status(429), withoutRanges)
		store := newStore(t)
		downloadSample(t, store, "next run resumes", cut(sample[:n]), status(503))
		if got := downloadSample(t, store, "", withRanges); got != len(sample)-n {
			t.Errorf("stopped at %d: the next run got %d bytes", n, got)
		}
	}
}

func TestChangedAtAnyByte(t *testing.T) {
	for n := range len(sample) + 1 {
		wrong := sample[:n] + "!"
		store := newStore(t)
		downloadSample(t, store, "verification failed", cut(wrong), withRanges)
		downloadSample(t, store, "", withRanges)
		store = newStore(t)
		downloadSample(t, store, "503", cut(wrong), status(503))
		downloadSample(t, store, "", withRanges)
	}
}

func TestTriesCountWithoutProgress(t *testing.T) {
	downloadSample(t, newStore(t), "", cut(sample[:1]), func(w http.ResponseWriter, r *http.Request) {
		from := strings.Trim(r.Header.Get("Range"), "bytes=-")
		r.Header.Set("Range", "bytes="+from+"-"+from)
		withRanges(w, r)
	})
	downloadSample(t, newStore(t), "unexpected EOF", cut(sample[:5]))
}

func TestStall(t *testing.T) {
	hang := func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }
	midway := func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, sample[:5])
		w.(http.Flusher).Flush()
		hang(w, r)
	}
	downloadSample(t, newStore(t), "", hang, midway, withRanges)
	downloadSample(t, newStore(t), "--stall-timeout", midway)
}

func TestBadAnswers(t *testing.T) {
	plain := httptest.NewServer(http.HandlerFunc(withRanges))
	defer plain.Close()
	downloadSample(t, newStore(t), "HTTPS to HTTP",
		http.RedirectHandler(plain.URL+"?secret", http.StatusFound).ServeHTTP)
	downloadSample(t, newStore(t), "too many redirects",
		http.RedirectHandler("/?secret", http.StatusFound).ServeHTTP)
	downloadSample(t, newStore(t), "anonymous", status(401), withRanges)
	downloadSample(t, newStore(t), "--mirror that has the file", status(404), withRanges)
}

func TestRateLimit(t *testing.T) {
	limited := func(wait string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Retry-After", wait)
			w.WriteHeader(http.StatusTooManyRequests)
		}
	}

	start := time.Now()
	downloadSample(t, newStore(t), "", limited("1"), withRanges)
	if waited := time.Since(start); waited < time.Second {
		t.Errorf("retried after %s, although the server asked for 1s", waited)
	}
	downloadSample(t, newStore(t), "retry after 6h0m0s); the server's rate limit", limited("21600"), withRanges)
	downloadSample(t, newStore(t), "Too Many Requests; the server's rate limit", status(429))
}

func TestRetryAfter(t *testing.T) {
	now := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	for header, want := range map[string]time.Duration{"": 0, "30": 30 * time.Second, "-1": 0, "soon": 0,
		"99999999999999999999": 0, "Thu, 01 Jan 2026 12:01:00 GMT": time.Minute, "Thu, 01 Jan 2026 11:00:00 GMT": 0} {
		if got := retryAfter(header, now); got != want {
			t.Errorf("%q: got %s, want %s", header, got, want)
		}
	}
}

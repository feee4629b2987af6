package backup

import (
	"context"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

func TestHeartbeatIsRetriedAndRecorded(t *testing.T) {
	t.Parallel()
	var requests atomic.Int32
	server := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if got := r.Method + " " + r.RequestURI; got != "GET /hunter2?status=up" {
			t.Errorf("got the request %s", got)
		}
		if requests.Add(1) <= heartbeatAttempts+1 {
			http.Error(w, "hunter2 is unknown", http.StatusNotFound)
		}
	})

	said := ""
	h := Host{Record: filepath.Join(t.TempDir(), "record.json"), Say: func(text string) { said += text }}
	h.HeartbeatURL = server.URL + "/hunter2?status=up"
	for _, want := range []string{"the server responded with 404 Not Found", ""} {
		h.sendHeartbeat(t.Context(), Info{Name: "a"})
		if got := noError(readRecord(h.Record)).Heartbeat; got.Failed != want || got.Backup != "a" {
			t.Errorf("after %d requests, recorded %+v; want the failure %q", requests.Load(), got, want)
		}
	}
	if !strings.Contains(said, "404") || strings.Contains(said, "hunter2") {
		t.Errorf("the progress is %q; want the status, and no secret", said)
	}
	if got := noError(readRecord(h.Record)).Under(Settings{}).Heartbeat; got != (Run{}) {
		t.Errorf("without a URL, the record still has %+v", got)
	}
}

func TestHeartbeatThatTheMonitorIgnoresFails(t *testing.T) {
	t.Parallel()
	for body, want := range map[string]string{
		"OK":                "",
		`{"ok":true}`:       "",
		"OK (not found)":    "the server responded with 200 OK (not found): it has no check with this URL",
		"OK (not found)\n":  "the server responded with 200 OK (not found): it has no check with this URL",
		"OK (rate limited)": "the server responded with 200 OK (rate limited): it ignored the request",
	} {
		server := serve(t, func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, body) })
		if err := requestOnce(t.Context(), server.Client(), server.URL); errorText(err) != want {
			t.Errorf("with the body %q, requestOnce() = %v; want %q", body, err, want)
		}
	}
}

func TestHeartbeatErrorsHideTheURL(t *testing.T) {
	t.Parallel()
	untrusted := httptest.NewUnstartedServer(nil)
	untrusted.Config.ErrorLog = log.New(io.Discard, "", 0)
	untrusted.StartTLS()
	t.Cleanup(untrusted.Close)
	closed := httptest.NewServer(nil)
	redirecting := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/login" {
			http.Redirect(w, r, "/login", http.StatusFound)
		}
	})
	aborting := serve(t, func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
	closed.Close()

	for want, server := range map[string]*httptest.Server{
		"not trusted": untrusted, "connection refused": closed, "302 Found": redirecting,
		"without an HTTP response": aborting,
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			transport := onlyTo(t, addressOf(server)).roundTripper(&http.Transport{DisableKeepAlives: true})
			got := fmt.Sprint(heartbeat(t.Context(), transport, server.URL+"/hunter2"))
			if !strings.Contains(got, want) || strings.Contains(got, "hunter2") || strings.Contains(got, "127.0.0.1") {
				t.Errorf("heartbeat() = %s; want %q, and no part of the URL", got, want)
			}
		})
	}
}

func TestHeartbeatWithoutAConnection(t *testing.T) {
	for want, dial := range map[string]func(context.Context, string, string) (net.Conn, error){
		"its host name cannot be resolved": func(_ context.Context, _, address string) (net.Conn, error) {
			return nil, &net.DNSError{Err: "no such host", Name: address}
		},
		"no response within 10s": func(context.Context, string, string) (net.Conn, error) {
			client, server := net.Pipe()
			go func() { _, _ = io.Copy(io.Discard, server) }() // ends when the client closes its side
			return client, nil
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			err := heartbeat(t.Context(), &http.Transport{DialContext: dial}, "http://hunter2.example/")
			if errorText(err) != want {
				t.Errorf("heartbeat() = %v; want %q", err, want)
			}
		})
	}
}

package main

import (
	"crypto/x509"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
)

// A retry must not hide a failure caused by a rotation.
func TestRetries(t *testing.T) {
	for _, c := range []struct {
		first       int // status of the first response; later ones are 200
		trusted, ok bool
		connections int32
	}{
		{201, true, true, 1}, {429, true, true, 2},
		{401, true, false, 1}, {403, true, false, 1}, {200, false, false, 1},
	} {
		var connections atomic.Int32
		server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			if connections.Load() == 1 {
				w.WriteHeader(c.first)
			}
		}))
		server.Config.ConnState = func(_ net.Conn, s http.ConnState) {
			if s == http.StateNew {
				connections.Add(1)
			}
		}

		server.StartTLS()
		roots := x509.NewCertPool()
		if c.trusted {
			roots.AddCert(server.Certificate())
		}
		err := newAPIClient(server.URL, "token", roots).request(http.MethodGet, "/", "")
		server.Close()
		if (err == nil) != c.ok || connections.Load() != c.connections {
			t.Errorf("%+v: %v after %d connections", c, err, connections.Load())
		}
	}
}

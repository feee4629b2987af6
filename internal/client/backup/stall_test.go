package backup

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// TestStall simulates a store that accepts part of a request body and then stops reading.
func TestStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodPut, "http://store/backup",
			strings.NewReader("the file of a backup"))
		if err != nil {
			t.Fatal(err)
		}
		r, m := watchForStall(r)
		defer m.stop(nil)

		for range 5 {
			time.Sleep(stallTime - time.Second)
			if _, err := io.ReadFull(r.Body, make([]byte, 1)); err != nil || r.Context().Err() != nil {
				t.Fatalf("the request was cancelled while making progress: %v, %v", err, r.Context().Err())
			}
		}

		time.Sleep(stallTime + time.Second)
		if r.Context().Err() == nil {
			t.Error("a stalled request was not cancelled")
		}
	})
}

// A caller that reads a response slowly must not be mistaken for a stalled store.
func TestSlowReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://store/backup", nil)
		if err != nil {
			t.Fatal(err)
		}
		r, m := watchForStall(r)
		m.sent()
		body := responseBody{io.NopCloser(strings.NewReader("the file of a backup")), m}
		for range 3 {
			time.Sleep(2 * stallTime)
			if _, err := io.ReadFull(body, make([]byte, 1)); err != nil || r.Context().Err() != nil {
				t.Fatalf("reading after a pause: error %v, context error %v; want neither", err, r.Context().Err())
			}
		}

		if err := body.Close(); err != nil || r.Context().Err() == nil {
			t.Errorf("after Close: %v, %v", err, r.Context().Err())
		}
	})
}

package registry

import (
	"context"
	"crypto/tls"
	"log"
	"net"
	"net/http"
	"net/netip"
	"runtime"
	"strings"
	"sync"
	"testing"
)

// logIn requests a token from the source address from. It returns the HTTP status, or 0 if there is no response.
func logIn(ctx context.Context, s *server, address, from, user, password string) int {
	roots, err := s.keys.roots()
	if err != nil {
		return 0
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+address+tokenPath, nil)
	if err != nil {
		return 0
	}

	r.SetBasicAuth(user, password)
	answer, err := (&http.Transport{DisableKeepAlives: true,
		TLSClientConfig: &tls.Config{RootCAs: roots, ServerName: s.Host},
		DialContext:     (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}}).DialContext}).RoundTrip(r)
	if err != nil {
		return 0
	}
	defer func() { _ = answer.Body.Close() }()
	return answer.StatusCode
}

func (t *fairQueue) waiting() (n int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, q := range t.sources {
		n += q.requests
	}
	return n
}

func TestRightLoginAmidWrongOnes(t *testing.T) {
	const flood = 30
	f := newFront(t)
	s := f.server("a", nil, nil)
	s.users = Users{"admin": NewUser("s", "secret", Rights{Admin: true})}
	address := f.listen(s)
	ctx, cancel := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer cancel()

	status := make(chan int, 1)
	s.hashing.do(ctx, netip.Addr{}, func() { // block password checks until all requests are queued
		for range flood {
			clients.Go(func() { logIn(ctx, s, address, "127.0.0.2", "admin", "wrong") })
		}
		for s.hashing.waiting() < 1+flood {
			runtime.Gosched()
		}
		clients.Go(func() { status <- logIn(ctx, s, address, "127.0.0.3", "admin", "secret") })
		for s.hashing.waiting() < 2+flood {
			runtime.Gosched()
		}
	})

	if got, left := <-status, s.hashing.waiting(); got != http.StatusOK || left < flood/2 {
		t.Errorf("the correct login got status %d after %d of %d wrong ones", got, flood-left, flood)
	}
}

func TestFailedLoginsAreLoggedWithoutSecrets(t *testing.T) {
	f := newFront(t)
	s := f.server("a", nil, nil)
	s.users = Users{"admin": NewUser("s", "secret", Rights{Admin: true})}
	var logged strings.Builder
	s.log.SetOutput(&logged)

	address := f.listen(s)
	for _, c := range []struct {
		user, password string
		status         int
	}{{"admin", "wrong", 401}, {"secret", "admin", 401}, {"admin", "secret", 200}, {"admin", "wrong", 401}} {
		if got := logIn(t.Context(), s, address, "127.0.0.2", c.user, c.password); got != c.status {
			t.Errorf("logIn(%q, %q) = %d; want %d", c.user, c.password, got, c.status)
		}
	}

	wrong := "login from 127.0.0.2 failed: wrong password for admin\n"
	if want := wrong + "login from 127.0.0.2 failed: unknown user\n" + wrong; logged.String() != want {
		t.Errorf("the log is %q; want %q", &logged, want)
	}
}

func TestRefusalsDoNotFloodTheLog(t *testing.T) {
	var l refusalLog
	var logged strings.Builder
	for range 3 * refusalsPerMinute {
		l.print(log.New(&logged, "", 0), "refused")
	}
	if lines := strings.Count(logged.String(), "\n"); lines != refusalsPerMinute+1 {
		t.Errorf("%d lines are logged", lines)
	}
}

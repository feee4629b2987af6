package registry

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log"
	"maps"
	"net"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"
)

// drainTime is how long in-flight requests may continue after the registry is told to stop.
const drainTime = 30 * time.Second

// Run serves the registry until ctx is done or the distribution process exits.
func Run(ctx context.Context, settings Settings, out io.Writer) error {
	s, err := newServer(settings, log.New(out, "", 0))
	if err != nil {
		return err
	}
	var running sync.WaitGroup
	defer running.Wait()

	serving, stopServing := context.WithCancelCause(context.WithoutCancel(ctx)) // outlives ctx while requests drain
	defer stopServing(nil)
	running.Go(func() {
		err := s.runDistribution(serving, out, "serve")
		stopServing(cmp.Or(err, errors.New("the distribution process exited")))
	})
	// Listen only once the storage is ready. Until then, the load balancer tries another host.
	for s.health(ctx, ReadyPath) != nil {
		select {
		case <-ctx.Done():
			return nil
		case <-serving.Done():
			return context.Cause(serving)
		case <-time.After(50 * time.Millisecond):
		}
	}

	listener, err := net.Listen("tcp", s.Listen)
	if err != nil {
		return err
	}
	web := &http.Server{TLSConfig: &tls.Config{GetConfigForClient: s.serving},
		ReadHeaderTimeout: 30 * time.Second, IdleTimeout: 2 * time.Minute, ErrorLog: s.log,
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { s.serve(serving, w, r) })}
	defer func() { _ = web.Close() }()

	running.Go(func() {
		// The names of the certificate and key files are empty, because TLSConfig provides the key pair.
		if err := web.ServeTLS(listener, "", ""); !errors.Is(err, http.ErrServerClosed) {
			stopServing(err)
		}
	})
	for _, f := range s.followers {
		running.Go(func() { f.run(serving) })
	}

	s.log.Printf("serving %s at %s", s.DataDir, s.Listen)
	select {
	case <-serving.Done():
	case <-ctx.Done():
		draining, cancel := context.WithTimeout(serving, drainTime)
		defer cancel()
		_ = web.Shutdown(draining) // the deferred Close drops remaining connections
	}
	return context.Cause(serving)
}

// newServer returns a server with a follower for each peer. It loads the key pair, the users and the ledger, but starts
// nothing.
func newServer(settings Settings, logger *log.Logger) (s *server, err error) {
	s = &server{Settings: settings, log: logger, local: settings.storage(), peers: map[string]backend{},
		keys: &keys{certificate: settings.Certificate, ca: settings.CA}}
	for _, host := range slices.Sorted(maps.Keys(s.Peers)) {
		s.peers[host] = backend{host: host, url: &url.URL{Scheme: "https", Host: s.Peers[host]},
			transport: s.transport()}
		s.followers = append(s.followers, &follower{server: s, peer: s.peers[host]})
	}

	if _, err := s.keys.config(); err != nil {
		return nil, err
	}
	if err := readJSON(s.UsersFile, &s.users); err != nil {
		return nil, err
	}
	s.ledger, err = openLedger(s.DataDir, logger)
	return s, err
}

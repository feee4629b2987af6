package dashboard

import (
	"bytes"
	"context"
	"crypto/subtle"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/base/random"
	"github.com/kubewright/kubewright/internal/operation/overview"
)

const (
	loopback   = "127.0.0.1"
	tokenBytes = 16
	// maxHeader and headerTime limit a request. The server reads no bodies.
	maxHeader  = 64 << 10
	headerTime = 10 * time.Second
	// timelinePolicy is the content security policy of a run's timeline, which has no script.
	timelinePolicy = "default-src 'none'; style-src 'unsafe-inline'; frame-ancestors 'self'; sandbox"
)

// Server serves the page to browsers on this computer. No request changes anything, or makes it contact a host.
type Server struct {
	listener net.Listener
	// token starts every path. A cookie would also be sent to the servers on all other ports.
	token    string
	renderer *Renderer
	snapshot func() overview.Snapshot
}

// Listen opens a port on the loopback interface, or any free port if port is 0. The caller must call Serve. The
// snapshot function must not block.
func Listen(port uint16, renderer *Renderer, snapshot func() overview.Snapshot) (*Server, error) {
	listener, err := net.Listen("tcp4", fmt.Sprintf("%s:%d", loopback, port))
	if err != nil {
		return nil, fmt.Errorf("cannot serve the dashboard: %w; choose another --port", err)
	}
	return &Server{listener: listener, token: random.Hex(tokenBytes), renderer: renderer, snapshot: snapshot}, nil
}

// URL returns the address of the page, with the token.
func (s *Server) URL() string { return "http://" + s.listener.Addr().String() + "/" + s.token + "/" }

// Serve answers requests until ctx is done, and then closes the port and returns nil.
func (s *Server) Serve(ctx context.Context) error {
	routes := http.NewServeMux()
	routes.HandleFunc("GET /{token}/{$}", s.servePage)
	routes.HandleFunc("GET /{token}/parts", s.serveParts)
	routes.HandleFunc("GET /{token}/runs/{id}", s.serveTimeline)
	server := &http.Server{Handler: s.guard(routes), ReadHeaderTimeout: headerTime, MaxHeaderBytes: maxHeader}

	defer context.AfterFunc(ctx, func() { _ = server.Close() })()
	if err := server.Serve(s.listener); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serving the dashboard: %w", err)
	}
	return nil
}

// guard passes on only the requests that name this computer and have the token.
func (s *Server) guard(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		header := w.Header()
		header.Set("Content-Security-Policy", servedPolicy()+"; frame-ancestors 'none'")
		header.Set("Cache-Control", "no-store")
		header.Set("Referrer-Policy", "no-referrer")
		header.Set("X-Content-Type-Options", "nosniff")

		token, _, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
		switch {
		case !namesLoopback(r.Host):
			http.Error(w, "Wrong Host header: open the dashboard at 127.0.0.1 or localhost.", http.StatusForbidden)
		case subtle.ConstantTimeCompare([]byte(token), []byte(s.token)) != 1:
			http.Error(w, `Wrong token: open the URL that "kubewright dashboard" printed. It changes at each start.`,
				http.StatusForbidden)
		default:
			next.ServeHTTP(w, r)
		}
	})
}

// namesLoopback reports whether a Host header names this computer, which defeats DNS rebinding. It accepts any port,
// because an SSH tunnel may have another one.
func namesLoopback(host string) bool {
	name := (&url.URL{Host: host}).Hostname()
	return name == loopback || name == "localhost" || name == "::1"
}

func (s *Server) servePage(w http.ResponseWriter, _ *http.Request) {
	snapshot := s.snapshot()
	respond(w, "text/html", func(body io.Writer) error {
		p := page{Cluster: snapshot.Cluster, Policy: servedPolicy()}
		return s.renderer.writePage(body, p, views(snapshot, time.Now()))
	})
}

// serveParts sends the parts whose versions the browser does not list as known.
func (s *Server) serveParts(w http.ResponseWriter, r *http.Request) {
	respond(w, "application/json", func(body io.Writer) error {
		parts, err := s.renderer.renderParts(views(s.snapshot(), time.Now()), r.URL.Query()["known"])
		if err != nil {
			return err
		}
		encoder := json.NewEncoder(body)
		encoder.SetEscapeHTML(false) // the parts consist of HTML, which would grow by half
		return encoder.Encode(parts)
	})
}

// serveTimeline sends the timeline of a run that the page lists.
func (s *Server) serveTimeline(w http.ResponseWriter, r *http.Request) {
	isRequested := func(run overview.Run) bool { return run.ID == r.PathValue("id") }
	run, listed := lists.Find(s.snapshot().Runs.Value.List, isRequested)
	if !listed {
		http.NotFound(w, r)
		return
	}
	w.Header().Set("Content-Security-Policy", timelinePolicy)
	respond(w, "text/html", func(body io.Writer) error { return s.renderer.writeTimeline(body, run) })
}

// respond sends a complete body or an error, and never half a page.
func respond(w http.ResponseWriter, mediaType string, write func(io.Writer) error) {
	var body bytes.Buffer
	if err := write(&body); err != nil {
		http.Error(w, "Cannot render the page: "+err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", mediaType+"; charset=utf-8")
	_, _ = body.WriteTo(w) // if this fails, the browser has gone away
}

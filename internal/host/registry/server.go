package registry

import (
	"context"
	"encoding/json"
	"errors"
	"log"
	"net/http"
	"net/http/httputil"
	"strings"
	"sync"

	"golang.org/x/sync/singleflight"
)

// server is the registry server on one host.
type server struct {
	Settings
	users     Users
	keys      *keys
	ledger    *ledger
	local     backend
	peers     map[string]backend
	followers []*follower
	log       *log.Logger

	refusals refusalLog

	logins     sync.Map
	hashing    fairQueue
	committing sync.Mutex
	copying    singleflight.Group
}

// serve handles a request. A request may start copying an image from a peer. Other requests share that copy, so it uses
// ctx rather than the request's context.
func (s *server) serve(ctx context.Context, w http.ResponseWriter, r *http.Request) {
	var err error
	switch path := r.URL.Path; {
	case r.TLS.ServerName == PeerName: // another registry
		if err = s.keys.verify(r); err != nil {
			w.Header().Set("Connection", "close") // the next connection may have a renewed certificate
			err = apiError(http.StatusForbidden, "DENIED", err.Error())
			break
		}
		err = s.servePeer(ctx, w, r)
	case path == ReadyPath || path == ReplicatedPath || path == PeersPath:
		if err := s.health(r.Context(), path); err != nil { // reported as plain text, not as an API error
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		}
	case path == tokenPath:
		err = s.serveToken(w, r)
	default:
		err = s.serveClient(ctx, w, r)
	}
	if err != nil {
		s.fail(w, r, err)
	}
}

// health returns the reason why the health check at path fails, or nil.
func (s *server) health(ctx context.Context, path string) error {
	if path == ReadyPath {
		return s.local.do(ctx, http.MethodGet, "/v2/", content{}, nil)
	}
	for _, f := range s.followers {
		if err := f.problem(path); err != nil {
			return err
		}
	}
	return nil
}

// fail responds with an error, and logs it if it is a fault of the server and the client is still waiting.
func (s *server) fail(w http.ResponseWriter, r *http.Request, err error) {
	response, isResponse := errors.AsType[responseError](err)
	if !isResponse {
		response = apiError(http.StatusServiceUnavailable, "UNAVAILABLE", err.Error())
	}
	if response.status >= http.StatusInternalServerError && r.Context().Err() == nil {
		s.log.Printf("%s %q: %v", r.Method, r.URL.Path, err)
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(response.status)
	_, _ = w.Write(response.body) // the client may have disconnected
}

// apiError returns an error response in the format of the OCI distribution specification.
func apiError(status int, code, message string) responseError {
	body, _ := json.Marshal(map[string][]map[string]string{"errors": {{"code": code, "message": message}}})
	return responseError{status, body}
}

func reply(w http.ResponseWriter, answer any) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(answer) // the client may have disconnected
}

// uploadHost is the URL parameter that names the host on which an upload started. The upload continues on that host,
// regardless of which host the load balancer picks next.
const uploadHost = "_host"

// forward proxies a request to a backend.
func (s *server) forward(w http.ResponseWriter, r *http.Request, to backend) {
	(&httputil.ReverseProxy{Transport: to.transport, ErrorLog: s.log, ErrorHandler: s.fail,
		Rewrite: func(p *httputil.ProxyRequest) {
			p.SetURL(to.url)
			p.Out.Header.Del("Authorization")
		},
		ModifyResponse: func(response *http.Response) error {
			response.Header.Del(versionHeader) // serveClient has already set it
			// The parameter _state marks the URL of an upload. Add this host's name to that URL, so that the upload
			// continues here even if the client's next request reaches another host.
			if location := response.Header.Get("Location"); to == s.local && strings.Contains(location, "?_state=") {
				response.Header.Set("Location", location+"&"+uploadHost+"="+s.Host)
			}
			return nil
		},
	}).ServeHTTP(w, r)
}

// Package pulltest fakes the upstream download sites for tests. Its local servers use the real URL layouts, redirects,
// tokens and formats, with newly generated keys. It deliberately does not read distro/upstream.yaml, so that tests
// catch mistakes in that file.
package pulltest

import (
	"bytes"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"
)

// ProxiedHost is a host name for the server that is reachable only through Proxy.
const ProxiedHost = "mirror.test"

// CentralRegion is the path prefix to which registry.k8s.io redirects requests for the manifests of signatures.
const CentralRegion = "/us-central1"

// Upstream serves files as /ORIGIN/PATH, and repositories as /v2/ORIGIN/NAME.
type Upstream struct {
	Sigstore
	URL                          string
	CAFile, TrustedRoot, Keyring string // file paths

	content map[string][]byte // by URL path
	objects string            // URL of the server that downloads are redirected to
	mu      sync.Mutex
	change  Change
}

// Change returns the bytes to serve instead of content, or nil for "404 Not Found". It may also write to w and abort
// the response.
type Change func(w http.ResponseWriter, r *http.Request, content []byte) []byte

// New starts HTTPS servers that imitate the upstream download sites and registries, and serves releases until the test
// ends. It writes the CA, the Sigstore root and the keyring that a client must trust to temporary files.
func New(t testing.TB, releases ...Release) *Upstream {
	key := newKey()
	dir := t.TempDir()
	cert := selfSigned(key).Raw
	write := func(name string, content []byte) string {
		check(os.WriteFile(filepath.Join(dir, name), content, 0o600))
		return filepath.Join(dir, name)
	}

	start := func(h http.HandlerFunc) string {
		s := httptest.NewUnstartedServer(h)
		s.TLS = &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{cert}, PrivateKey: key}}}
		s.Config.ErrorLog = log.New(io.Discard, "", 0)
		s.StartTLS()
		t.Cleanup(s.Close)
		return s.URL
	}

	u := &Upstream{Sigstore: NewSigstore(), content: map[string][]byte{}, CAFile: write("ca.pem", inPEM(cert))}
	u.TrustedRoot = write("root.json", u.Root())
	keyring := u.addReleases(releases)
	u.Keyring = write("keyring", keyring)

	// Downloads are redirected to a second server which, like an object store, rejects a registry's token.
	u.objects = start(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "" {
			http.Error(w, "only one auth mechanism allowed", http.StatusBadRequest)
			return
		}
		u.serve(w, r)
	})
	u.URL = start(u.front)
	return u
}

// Mirrors returns --mirror values that point every origin at the server with the given URL.
func Mirrors(url string) (list []string) {
	for _, origin := range []string{"dl.k8s.io", "github.com", "registry.k8s.io", "ghcr.io", "docker.io", "quay.io",
		"get.helm.sh"} {
		list = append(list, origin+"="+url+"/"+origin)
	}
	return list
}

// Set applies c to all subsequent responses. A nil c restores the normal responses.
func (u *Upstream) Set(c Change) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.change = c
}

var withToken = regexp.MustCompile(`^/v2/((?:ghcr|docker|quay)\.io/.*)/(manifests|blobs|referrers)/`)

// front handles requests as the upstream sites do. Some registries demand a bearer token, and then serve manifests
// themselves. All other downloads are redirected to the object server.
func (u *Upstream) front(w http.ResponseWriter, r *http.Request) {
	var repository, endpoint string // endpoint is "manifests", "blobs" or "referrers"
	match := withToken.FindStringSubmatch(r.URL.Path)
	needsToken := match != nil
	if needsToken {
		repository = match[1]
		endpoint = match[2]
	}

	switch {
	case r.URL.Path == "/token": // the token for a scope is the scope itself
		_, _ = w.Write(canonicalJSON(object{"token": r.FormValue("scope")}))
	case needsToken && r.Header.Get("Authorization") != "Bearer repository:"+repository+":pull":
		w.Header().Set("WWW-Authenticate",
			fmt.Sprintf(`Bearer realm="https://%s/token",service="test",scope="repository:%s:pull"`, r.Host,
				repository))
		w.WriteHeader(http.StatusUnauthorized)
	case needsToken && endpoint != "blobs":
		u.serve(w, r)
	case strings.HasPrefix(r.URL.Path, "/v2/registry.k8s.io/") && strings.HasSuffix(r.URL.Path, ".sig"):
		// registry.k8s.io serves the manifests of signatures from one region.
		http.Redirect(w, r, u.objects+CentralRegion+r.URL.Path+"?signature=secret", http.StatusTemporaryRedirect)
	default:
		http.Redirect(w, r, u.objects+r.URL.Path+"?signature=secret", http.StatusTemporaryRedirect)
	}
}

// serve responds with the content for the request's path, after applying the current Change. A manifest is served only
// if the request accepts its media type.
func (u *Upstream) serve(w http.ResponseWriter, r *http.Request) {
	u.mu.Lock()
	content := u.content[strings.TrimPrefix(r.URL.Path, CentralRegion)]
	change := u.change
	u.mu.Unlock()

	var m struct{ MediaType string } // stays empty for other files, and so matches any Accept header
	if strings.Contains(r.URL.Path, "/manifests/") && json.Unmarshal(content, &m) == nil {
		w.Header().Set("Content-Type", m.MediaType)
		w.Header().Set("Docker-Content-Digest", "sha256:"+hexSum(content))
	}

	if change != nil {
		content = change(w, r, content)
	}
	if content == nil || !strings.Contains(r.Header.Get("Accept"), m.MediaType) {
		http.NotFound(w, r)
		return
	}
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(content))
}

// Proxy starts an HTTP proxy that connects only to ProxiedHost, and returns its URL.
func (u *Upstream) Proxy(t testing.TB) string {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodConnect || r.Host != ProxiedHost+":443" {
			t.Errorf("unexpected proxy request for %s", r.Host)
			w.WriteHeader(http.StatusForbidden)
			return
		}

		server := must(net.Dial("tcp", strings.TrimPrefix(u.URL, "https://")))
		client, _, err := http.NewResponseController(w).Hijack()
		check(err)
		fmt.Fprint(client, "HTTP/1.1 200 OK\r\n\r\n")
		var both sync.WaitGroup
		both.Go(func() { _, _ = io.Copy(server, client); server.Close() })
		both.Go(func() { _, _ = io.Copy(client, server); client.Close() })
		both.Wait()
	}))
	t.Cleanup(s.Close)
	return s.URL
}

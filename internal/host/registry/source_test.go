package registry

import (
	"crypto/tls"
	"errors"
	"log"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/cluster/source"
)

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// front creates registry servers that share a CA and have no storage backend.
type front struct {
	t  *testing.T
	ca pki.KeyPair
}

func newFront(t *testing.T) front {
	ca, err := pki.NewCA("kubernetes", pki.ECDSAP256, 24*time.Hour, time.Now())
	noError(t, err)
	return front{t, ca}
}

func (f front) server(host string, peers map[string]string, sources source.Addresses) *server {
	key, err := pki.NewKey(pki.ECDSAP256)
	noError(f.t, err)
	request, err := pki.NewRequest(key)
	noError(f.t, err)
	certificate, err := pki.Sign(f.ca, pki.Request{CommonName: host, DNSNames: []string{host, PeerName}, Server: true,
		Algorithm: pki.ECDSAP256, Validity: time.Hour}, request, time.Now())
	noError(f.t, err)
	dir := f.t.TempDir()
	for name, text := range map[string][]byte{"ca": f.ca.Certificate, "x.crt": certificate, "x.key": key,
		"users": []byte("{}")} {
		noError(f.t, os.WriteFile(dir+"/"+name, text, 0o600))
	}

	s, err := newServer(Settings{Host: host, Peers: peers, Sources: sources, DataDir: dir, RunDir: dir,
		Certificate: dir + "/x", CA: dir + "/ca", UsersFile: dir + "/users"}, log.New(f.t.Output(), "", 0))
	noError(f.t, err)
	return s
}

// listen serves s over TLS on loopback, and returns its address.
func (f front) listen(s *server) string {
	web := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.serve(r.Context(), w, r)
	}))
	web.EnableHTTP2 = true
	web.TLS = &tls.Config{GetConfigForClient: s.serving}
	web.StartTLS()
	f.t.Cleanup(web.Close)
	return web.Listener.Addr().String()
}

func refusedWith(err error) int {
	refused, _ := errors.AsType[responseError](err)
	return refused.status
}

func TestPeersWriteOnlyFromTheirAddresses(t *testing.T) {
	f := newFront(t)
	ip := netip.MustParseAddr
	recorded := source.Addresses{"a": {ip("127.0.0.1")}, "b": {ip("127.0.0.2"), ip("127.0.0.3")}}
	for _, c := range []struct {
		sources source.Addresses
		from    string
		allowed bool
	}{
		{recorded, "127.0.0.2", true},
		{recorded, "127.0.0.3", true},
		{recorded, "127.0.0.1", false},
		{recorded, "127.0.0.9", false},
		{nil, "127.0.0.9", true},
	} {
		var logged strings.Builder
		a := f.server("a", map[string]string{"b": ""}, c.sources)
		a.log.SetOutput(&logged)
		peer := f.server("b", map[string]string{"a": f.listen(a)}, source.Addresses{"b": {ip(c.from)}}).peers["a"]
		_, err := peer.call(t.Context(), takePath, listing{})
		if (c.allowed && err != nil) || (!c.allowed && refusedWith(err) != http.StatusForbidden) {
			t.Errorf("a write from %s: %v", c.from, err)
		}
		if strings.Contains(logged.String(), "from "+c.from) == c.allowed {
			t.Errorf("a write from %s logs %q", c.from, &logged)
		}

		// a host with a new address must catch up
		if _, err := peer.call(t.Context(), listPath, query{}); err != nil {
			t.Errorf("a read from %s: %v", c.from, err)
		}
		peer.transport.CloseIdleConnections()
	}
}

package registry

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestOnlyListedPeersWrite(t *testing.T) {
	s := &server{peers: map[string]backend{"listed": {}}, ledger: &ledger{}}
	for _, c := range []struct {
		host, method, path string
		allowed            bool
	}{
		{"listed", "POST", takePath, true},
		{"other", "POST", listPath, true},
		{"other", "POST", takePath, false},
		{"other", "GET", takePath, false},
		{"other", "DELETE", blobPath("app", "sha256:1"), false},
	} {
		r := httptest.NewRequest(c.method, "https://"+PeerName+c.path, strings.NewReader("{}"))
		r.TLS.PeerCertificates = []*x509.Certificate{{Subject: pkix.Name{CommonName: c.host}}}
		if err := s.servePeer(t.Context(), httptest.NewRecorder(), r); (err == nil) != c.allowed {
			t.Errorf("servePeer(%s %s) from %s = %v; want allowed: %t", c.method, c.path, c.host, err, c.allowed)
		}
	}
}

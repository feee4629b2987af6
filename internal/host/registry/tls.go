package registry

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/kubewright/kubewright/internal/base/limited"
)

// PeerName is a DNS name in every registry's certificate. It is not a valid host name, so no kubelet certificate can
// contain it.
const PeerName = "_registry.kubewright"

// VerifyPeer checks that a client is a registry. Registries authenticate with their serving certificates, because a
// client certificate from this CA would also grant access to the Kubernetes API.
func VerifyPeer(chain []*x509.Certificate, roots *x509.CertPool, now time.Time) error {
	if len(chain) == 0 {
		return errors.New("the client has no certificate")
	}
	o := x509.VerifyOptions{DNSName: PeerName, Roots: roots, Intermediates: x509.NewCertPool(), CurrentTime: now}
	for _, c := range chain[1:] {
		o.Intermediates.AddCert(c)
	}
	_, err := chain[0].Verify(o)
	return err
}

// keys loads the TLS files for each connection, so that neither certificate renewal nor CA rotation requires a restart.
type keys struct {
	certificate, ca string
	last            atomic.Pointer[tls.Certificate]
}

func (k *keys) roots() (*x509.CertPool, error) {
	text, err := limited.ReadFile(k.ca, limited.Settings)
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(text)
	return pool, err
}

// config returns a TLS configuration with the current key pair. If the pair cannot be loaded, it uses the last valid
// one, because the certificate and the key are not replaced atomically.
func (k *keys) config() (*tls.Config, error) {
	pair, err := tls.LoadX509KeyPair(k.certificate+".crt", k.certificate+".key")
	if err == nil {
		k.last.Store(&pair)
	} else if k.last.Load() == nil {
		return nil, err
	}
	return &tls.Config{Certificates: []tls.Certificate{*k.last.Load()}, MinVersion: tls.VersionTLS12}, nil
}

// serving returns the server TLS configuration for a connection. Only peers must send a client certificate, and only
// peers get HTTP/2, which they need for its pings.
func (s *server) serving(hello *tls.ClientHelloInfo) (*tls.Config, error) {
	c, err := s.keys.config()
	switch {
	case err != nil:
		return nil, err
	case hello.ServerName == PeerName:
		c.ClientAuth = tls.RequireAnyClientCert
		c.NextProtos = []string{"h2"}
	case s.Private: // see ClientKeyPair
		c.ClientAuth = tls.RequestClientCert
	}
	return c, nil
}

func (k *keys) verify(r *http.Request) error {
	roots, err := k.roots()
	if err != nil {
		return err
	}
	return VerifyPeer(r.TLS.PeerCertificates, roots, time.Now())
}

// connectTime is the dial timeout, and thus the delay that a powered-off peer adds to a request. It allows for one lost
// packet.
const connectTime = 1200 * time.Millisecond

// transport returns the HTTP transport for a peer. HTTP/2 pings abort a copy from a peer that has lost power.
func (s *server) transport() *http.Transport {
	return &http.Transport{ForceAttemptHTTP2: true, DisableCompression: true, DialTLSContext: s.dial,
		HTTP2: &http.HTTP2Config{SendPingTimeout: 2 * time.Second, PingTimeout: peerTimeout}}
}

// dial opens a TLS connection to a peer, from an address that the peer accepts writes from. It uses the current key
// pair and CA.
func (s *server) dial(ctx context.Context, network, address string) (net.Conn, error) {
	config, err := s.keys.config()
	if err != nil {
		return nil, err
	}
	config.ServerName = PeerName
	config.NextProtos = []string{"h2"}
	if config.RootCAs, err = s.keys.roots(); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()

	dialer := net.Dialer{Timeout: connectTime, LocalAddr: s.Sources.Local(ctx, s.Host, address)}
	plain, err := dialer.DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	conn := tls.Client(plain, config)
	if err := conn.HandshakeContext(ctx); err != nil {
		_ = plain.Close()
		return nil, err
	}
	return conn, nil
}

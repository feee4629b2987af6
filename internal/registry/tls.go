package registry

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/http"
	"os"
	"sync/atomic"
	"time"
)

// PeerName is in the certificates of registries. No host can have it, so no kubelet gets one with it.
const PeerName = "_registry.kubewright"

// VerifyPeer checks that a client is a registry. Registries show their serving certificates: one for clients would
// also be a login to the Kubernetes API.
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

// keys are read for each connection, so that neither renewal nor CA rotation needs a restart.
type keys struct {
	certificate, ca string
	last            atomic.Pointer[tls.Certificate]
}

func (k *keys) roots() (*x509.CertPool, error) {
	text, err := os.ReadFile(k.ca)
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(text)
	return pool, err
}

// config has the last pair that fitted: certificate and key are not replaced at the same moment.
func (k *keys) config() (*tls.Config, error) {
	pair, err := tls.LoadX509KeyPair(k.certificate+".crt", k.certificate+".key")
	if err == nil {
		k.last.Store(&pair)
	} else if k.last.Load() == nil {
		return nil, err
	}
	return &tls.Config{Certificates: []tls.Certificate{*k.last.Load()}, MinVersion: tls.VersionTLS12}, nil
}

// serving asks only peers for a certificate. They alone get HTTP/2, for its pings.
func (k *keys) serving(hello *tls.ClientHelloInfo) (*tls.Config, error) {
	c, err := k.config()
	if err == nil && hello.ServerName == PeerName {
		c.ClientAuth, c.NextProtos = tls.RequireAnyClientCert, []string{"h2"}
	}
	return c, err
}

func (k *keys) verify(r *http.Request) error {
	roots, err := k.roots()
	if err != nil {
		return err
	}
	return VerifyPeer(r.TLS.PeerCertificates, roots, time.Now())
}

// connectTime is what a peer that is off costs a request. It allows for one lost packet.
const connectTime = 1200 * time.Millisecond

// transport leads to a peer. Pings end a copy from one that has lost its power.
func (s *server) transport() *http.Transport {
	return &http.Transport{ForceAttemptHTTP2: true, DisableCompression: true, DialTLSContext: s.dial,
		HTTP2: &http.HTTP2Config{SendPingTimeout: 2 * time.Second, PingTimeout: askTime}}
}

func (s *server) dial(ctx context.Context, network, address string) (net.Conn, error) {
	c, err := s.keys.config()
	if err != nil {
		return nil, err
	}
	c.ServerName, c.NextProtos = PeerName, []string{"h2"}
	if c.RootCAs, err = s.keys.roots(); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	dialer := net.Dialer{Timeout: connectTime, LocalAddr: s.Sources.Local(ctx, s.Host, address)}
	plain, err := dialer.DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	conn := tls.Client(plain, c)
	if err := conn.HandshakeContext(ctx); err != nil {
		_ = plain.Close()
		return nil, err
	}
	return conn, nil
}

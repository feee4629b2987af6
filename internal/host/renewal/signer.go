package renewal

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/cluster/source"
	"github.com/kubewright/kubewright/internal/host/copies"
	"github.com/kubewright/kubewright/internal/host/registry"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

const (
	// signerName is the DNS name in a signer's certificate. It is not a valid host name, so no etcd member can
	// impersonate a signer.
	signerName = "_signer.kubewright"
	// etcdCA is the CA with which an etcd host and a signer authenticate each other.
	etcdCA = credential.PKIDir + "/" + pki.Etcd + ".crt"
	// Registries connect with this server name instead, and both sides then use the Kubernetes CA.
	registrySignerName = "_registry-signer.kubewright"
	// exchangeTime limits the duration of a connection, which carries one request and one response. maxMessage limits
	// the size of each in bytes.
	exchangeTime = 5 * time.Second
	maxMessage   = 64 << 10
)

type signRequest struct {
	Of resource.ID `json:"of"`
	// Request is a certificate signing request. Only its public key is used.
	Request []byte `json:"request"`
}

type signResponse struct {
	Certificate []byte `json:"certificate,omitempty"`
	Refused     string `json:"refused,omitempty"`
}

// sign issues a certificate with the CA keys on this host.
func sign(env *resource.Env, r pki.Request, request []byte) ([]byte, error) {
	ca, err := credential.Signer(env, r.CA)
	if err != nil {
		return nil, err
	}
	return pki.Sign(ca, r, request, env.Kernel.Now())
}

// Serve handles one request and closes the connection: a signing request from an etcd or registry host, or a worker's
// request for a backup. It runs on a control plane node.
func Serve(ctx context.Context, env *resource.Env, plain net.Conn) error {
	defer func() { _ = plain.Close() }()
	settings, err := readSettings(env)
	if err != nil {
		return err
	}

	config := &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		return signerTLS(env, hello.ServerName)
	}}
	if err := plain.SetDeadline(time.Now().Add(exchangeTime)); err != nil {
		return err
	}
	conn := tls.Server(plain, config)
	if err := conn.HandshakeContext(ctx); err != nil {
		return fmt.Errorf("reading the request from %s: %w", plain.RemoteAddr(), err)
	}
	if conn.ConnectionState().ServerName == copies.ServerName {
		return settings.serveBackup(ctx, conn)
	}
	return settings.serveSigning(env, conn)
}

// serveSigning answers a signing request.
func (s Settings) serveSigning(env *resource.Env, conn *tls.Conn) error {
	var request signRequest
	if err := json.NewDecoder(io.LimitReader(conn, maxMessage)).Decode(&request); err != nil {
		return fmt.Errorf("reading the request from %s: %w", conn.RemoteAddr(), err)
	}

	peer := conn.ConnectionState().PeerCertificates[0]
	var response signResponse
	fromRegistry := conn.ConnectionState().ServerName == registrySignerName
	// Sign only a certificate that the peer may have, and only if the request comes from one of the peer's addresses.
	grant, err := s.granted(peer, request.Of, fromRegistry)
	if err == nil {
		err = s.checkSource(peer.Subject.CommonName, conn.RemoteAddr().String())
	}
	if err == nil {
		response.Certificate, err = sign(env, grant, request.Request)
	}
	if err != nil {
		response.Refused = err.Error()
	} else {
		env.ReportProgress(fmt.Sprintf("signed %s for %s", request.Of, peer.Subject.CommonName))
	}
	return errors.Join(err, json.NewEncoder(conn).Encode(response))
}

// granted returns the certificate that peer is allowed to request for a resource. The peer's certificate must list its
// host among the DNS names, which is true for etcd members but not for etcd clients. A registry certificate may only
// renew itself.
func (s Settings) granted(peer *x509.Certificate, of resource.ID, asRegistry bool) (pki.Request, error) {
	host := peer.Subject.CommonName
	r, ok := s.Grants[host][of.String()]
	if !ok || !slices.Contains(peer.DNSNames, host) || (asRegistry && !slices.Contains(r.DNSNames, registry.PeerName)) {
		return pki.Request{}, fmt.Errorf("the last apply did not authorize certificate %q for host %q", of, host)
	}
	return r, nil
}

// checkSource rejects a request that does not come from one of the host's addresses, because the host's key may have
// been stolen.
func (s Settings) checkSource(host, remote string) error {
	if s.Sources.Allows(host, remote) {
		return nil
	}
	return fmt.Errorf("refusing to sign for %s: the request comes from %s, which is not an address of that host; "+
		"if its addresses have changed, run \"kubewright apply\"", host, source.IP(remote))
}

// signerCA returns the name and file of the CA with which a client and the signer authenticate each other. The client
// selects it with the server name.
func signerCA(serverName string) (ca, file string) {
	if serverName == signerName {
		return pki.Etcd, etcdCA
	}
	return pki.Kubernetes, cluster.RegistryCA
}

// signerTLS returns a server TLS configuration with a new certificate for this one connection, so that there is no
// signer certificate to store or renew.
func signerTLS(env *resource.Env, serverName string) (*tls.Config, error) {
	if serverName != registrySignerName && serverName != copies.ServerName {
		serverName = signerName // a client must not choose the name in a certificate
	}
	ca, caFile := signerCA(serverName)
	trust, err := systemd.HTTPAnswers{CA: caFile}.TLS(env)
	if err != nil {
		return nil, err
	}

	key, request, err := pki.NewKeyAndRequest(pki.ECDSAP256)
	if err != nil {
		return nil, err
	}
	certificate, err := sign(env, pki.Request{CA: ca, CommonName: serverName, DNSNames: []string{serverName},
		Server: true, Algorithm: pki.ECDSAP256, Validity: time.Hour}, request)
	if err != nil {
		return nil, err
	}

	pair, err := tls.X509KeyPair(certificate, key)
	config := &tls.Config{Certificates: []tls.Certificate{pair}, ClientCAs: trust.RootCAs,
		ClientAuth: tls.RequireAndVerifyClientCert, MinVersion: tls.VersionTLS13, Time: env.Kernel.Now}
	if serverName == registrySignerName {
		// Registries present their serving certificates, which the standard verification of clients would reject.
		config.ClientAuth = tls.RequireAnyClientCert
		config.ClientCAs = nil
		config.VerifyConnection = func(c tls.ConnectionState) error {
			return registry.VerifyPeer(c.PeerCertificates, trust.RootCAs, env.Kernel.Now())
		}
	}
	return config, err
}

// requestFromSigners sends a signing request to each control plane node in turn until one succeeds.
func (s Settings) requestFromSigners(ctx context.Context, env *resource.Env, request signRequest) ([]byte, error) {
	config, err := s.identity(env)
	if err != nil {
		return nil, err
	}

	var failures []string
	for _, address := range s.Signers {
		certificate, err := requestCertificate(ctx, config, s.Sources.Local(ctx, s.Host, address), address, request)
		if err == nil {
			return certificate, nil
		}
		failures = append(failures, fmt.Sprintf("%s: %v", address, err))
	}
	return nil, fmt.Errorf("no control plane node signed the certificate: %s", strings.Join(failures, "; "))
}

// identity returns the TLS configuration with which this host authenticates to a signer. It uses the first usable key
// pair in s.Identities. A pair may be unusable because a crash replaced its key but not its certificate.
func (s Settings) identity(env *resource.Env) (*tls.Config, error) {
	var failures []string
	name := signerName
	if s.AsRegistry {
		name = registrySignerName
	}
	_, ca := signerCA(name)
	for _, path := range s.Identities {
		config, err := systemd.HTTPAnswers{CA: ca, Certificate: path, ServerName: name}.TLS(env)
		switch {
		case err != nil:
			failures = append(failures, err.Error())
		case env.Kernel.Now().After(config.Certificates[0].Leaf.NotAfter):
			failures = append(failures, path+".crt has expired")
		default:
			config.Time = env.Kernel.Now
			return config, nil
		}
	}
	return nil, fmt.Errorf("the host cannot authenticate to a control plane node: %s; run \"kubewright apply\"",
		strings.Join(failures, ", "))
}

// requestCertificate sends a signing request to the signer at address, and returns the certificate. from is the local
// address to connect from, or nil for any.
func requestCertificate(ctx context.Context, config *tls.Config, from net.Addr, address string,
	request signRequest) ([]byte, error) {
	deadline := time.Now().Add(exchangeTime)
	dialer := tls.Dialer{Config: config, NetDialer: &net.Dialer{Deadline: deadline, LocalAddr: from}}
	conn, err := dialer.DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close() }()

	if err := errors.Join(conn.SetDeadline(deadline), json.NewEncoder(conn).Encode(request)); err != nil {
		return nil, err
	}

	var response signResponse
	if err := json.NewDecoder(io.LimitReader(conn, maxMessage)).Decode(&response); err != nil {
		return nil, err
	}
	if response.Refused != "" {
		return nil, errors.New(response.Refused)
	}
	return response.Certificate, nil
}

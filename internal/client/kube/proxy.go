package kube

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"sync"
	"time"
)

// Proxy lets a program on this host use the client's API server and credentials until stop is called. All requests pass
// through the handler that wrap returns. The proxy listens on the loopback interface, and accepts only the key in the
// returned kubeconfig.
func (c *Client) Proxy(ctx context.Context, wrap func(forward http.Handler) http.Handler) (kubeconfig []byte,
	stop func(), err error) {
	crt, key, err := loopbackKeyPair()
	if err != nil {
		return nil, nil, fmt.Errorf("creating a key for the API proxy: %w", err)
	}
	pair, err := tls.X509KeyPair(crt, key)
	if err != nil {
		return nil, nil, fmt.Errorf("loading the key of the API proxy: %w", err)
	}

	// One self-signed certificate serves as the server's certificate, the client's certificate and the CA of both.
	clients := x509.NewCertPool()
	clients.AddCert(pair.Leaf)
	listener, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{MinVersion: tls.VersionTLS13,
		Certificates: []tls.Certificate{pair}, ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: clients})
	if err != nil {
		return nil, nil, fmt.Errorf("starting the API proxy: %w", err)
	}

	silent := log.New(io.Discard, "", 0)
	forward := &httputil.ReverseProxy{Transport: c.http.Transport, ErrorLog: silent,
		Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(&url.URL{Scheme: "https", Host: c.Server}) },
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) {
			http.Error(w, "cluster unreachable: "+c.noteFailure(err).Error(), http.StatusBadGateway)
		}}
	server := &http.Server{Handler: wrap(forward), ErrorLog: silent, ReadHeaderTimeout: requestTime,
		BaseContext: func(net.Listener) context.Context { return ctx }}
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(listener) }) // if it fails, the program reports its failed requests

	encode := base64.StdEncoding.EncodeToString
	kubeconfig = fmt.Appendf(nil, `current-context: proxy
contexts: [{name: proxy, context: {cluster: proxy, user: proxy}}]
clusters: [{name: proxy, cluster: {server: "https://%s", certificate-authority-data: %s}}]
users: [{name: proxy, user: {client-certificate-data: %[2]s, client-key-data: %s}}]
`, listener.Addr(), encode(crt), encode(key))
	return kubeconfig, func() {
		_ = server.Close() // no request needs a response any more
		serving.Wait()
	}, nil
}

// loopbackKeyPair returns a self-signed certificate and its key as PEM, for both ends of a connection to 127.0.0.1.
func loopbackKeyPair() (crt, key []byte, err error) {
	public, private, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return nil, nil, err
	}
	template := &x509.Certificate{NotBefore: time.Unix(0, 0), NotAfter: time.Now().AddDate(1, 0, 0),
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}}
	if crt, err = x509.CreateCertificate(rand.Reader, template, template, public, private); err != nil {
		return nil, nil, err
	}
	key, err = x509.MarshalPKCS8PrivateKey(private)
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: crt}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}), err
}

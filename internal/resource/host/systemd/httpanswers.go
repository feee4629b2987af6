package systemd

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource"
)

// HTTPAnswers checks that a server on the machine reports itself healthy, that is, that a GET request returns status
// 200.
type HTTPAnswers struct {
	// Name is the server's name: "etcd".
	Name string `json:"name"`
	// URL is the health endpoint: "https://127.0.0.1:6443/readyz".
	URL string `json:"url"`
	// CA is the path of the CA certificate that verifies the server, for HTTPS.
	CA string `json:"ca,omitempty"`
	// SelfSigned skips the verification of a self-signed server certificate, as the kubelet's probes do. This is safe
	// because the request goes to a local address, sends no data, and returns only health information.
	SelfSigned bool `json:"selfSigned,omitempty"`
	// ServerName is the name to verify in the server's certificate, if it differs from the URL's host.
	ServerName string `json:"serverName,omitempty"`
	// Certificate is the path, without extension, of an optional client certificate and key.
	Certificate string `json:"certificate,omitempty"`
	Recovery    `json:"-"`
}

// maxHealthBody is the number of bytes read from a health response. An API server sends about 3 KB.
const maxHealthBody = 64 << 10

// ID identifies the check by the server's name.
func (p HTTPAnswers) ID() resource.ID { return resource.ID{Kind: "http-answers", Name: p.Name} }

// Check sends one request over a new connection and waits at most kube.HealthTime. For an unhealthy server, it reports
// the HTTP status and the server's failing checks.
func (p HTTPAnswers) Check(ctx context.Context, env *resource.Env) (condition.Condition, error) {
	transport := &http.Transport{DisableKeepAlives: true}
	if p.SelfSigned {
		transport.TLSClientConfig = &tls.Config{InsecureSkipVerify: true, MinVersion: tls.VersionTLS12}
	} else if p.CA != "" {
		var err error
		transport.TLSClientConfig, err = p.TLS(env)
		if errors.Is(err, fs.ErrNotExist) {
			return condition.Newf(condition.NotChecked, p.Name, "cannot check %s yet: %v", p.Name, err), nil
		} else if err != nil {
			return condition.Condition{}, fmt.Errorf("cannot check %s: %w", p.Name, err)
		}
	}
	limited, cancel := context.WithTimeout(ctx, kube.HealthTime)
	defer cancel()

	request, err := http.NewRequestWithContext(limited, http.MethodGet, p.URL, nil)
	if err != nil {
		return condition.Condition{}, fmt.Errorf("cannot check %s: %w", p.Name, err)
	}
	response, err := transport.RoundTrip(request)
	switch {
	case ctx.Err() != nil:
		return condition.Condition{}, ctx.Err()
	case limited.Err() != nil:
		return condition.Newf(condition.NoResponse, p.Name,
			"%s did not respond within %v", p.Name, kube.HealthTime), nil
	case err != nil:
		if u, ok := errors.AsType[*url.Error](err); ok {
			err = u.Err // omit the method and URL from the message
		}
		return condition.Newf(condition.ConnectionFailed, p.Name, "%s: %v", p.Name, err), nil
	}
	defer func() { _ = response.Body.Close() }()

	if response.StatusCode == http.StatusOK {
		return condition.Condition{}, nil
	}
	body, _ := io.ReadAll(io.LimitReader(response.Body, maxHealthBody)) // on error, report only the status
	return condition.New(condition.NotReady, p.Name, p.Name+": "+kube.Unhealthy(response.Status, body)), nil
}

// TLS returns the client TLS configuration for the server.
func (p HTTPAnswers) TLS(env *resource.Env) (*tls.Config, error) {
	ca, err := resource.ReadFile(env, p.CA)
	if err != nil {
		return nil, err
	}

	c := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: p.ServerName, MinVersion: tls.VersionTLS12}
	if !c.RootCAs.AppendCertsFromPEM(ca) {
		return nil, fmt.Errorf("%s contains no certificate", p.CA)
	}
	if p.Certificate == "" {
		return c, nil
	}

	certificate, err := resource.ReadFile(env, p.Certificate+".crt")
	if err != nil {
		return nil, err
	}

	key, err := resource.ReadFile(env, p.Certificate+".key")
	if err != nil {
		return nil, err
	}
	pair, err := tls.X509KeyPair(certificate, key)
	if err != nil {
		return nil, fmt.Errorf("%s.crt and .key: %w", p.Certificate, err)
	}
	c.Certificates = []tls.Certificate{pair}
	return c, nil
}

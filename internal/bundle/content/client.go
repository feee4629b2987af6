// Package content fetches the charts and images that a cluster's manifests and charts need, and keeps them in the
// bundle store. It also reads users' image archives. It runs on the workstation.
package content

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/remote"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster"
)

// stallTimeout limits the wait for a server that sends no data.
const stallTimeout = 30 * time.Second

// Access describes how to reach registries and Helm repositories. Proxies come from the environment.
type Access struct {
	// Registries holds the CAs and logins from the cluster file. Their mirrors are meant for nodes, and are not used.
	Registries []cluster.Registry
	// Mirrors maps a host to the URL that replaces it. The host itself is then never contacted.
	Mirrors map[string]*url.URL
	// CAs holds further PEM certificates to trust.
	CAs []byte

	// indexes holds a func() (repositoryIndex, error) for the URL of each Helm repository that was used.
	indexes *sync.Map
}

// ParseMirrors parses ORIGIN=URL values, and returns the URLs by origin. Its errors do not quote the input, which may
// contain a password.
func ParseMirrors(list []string) (map[string]*url.URL, error) {
	mirrors := map[string]*url.URL{}
	for _, text := range list {
		origin, to, _ := strings.Cut(text, "=")
		u, err := url.Parse(strings.TrimRight(to, "/"))
		switch {
		case !hostPattern.MatchString(origin):
			return nil, errors.New("expected ORIGIN=URL, where ORIGIN is a host such as docker.io")
		case mirrors[origin] != nil:
			return nil, fmt.Errorf("%s is given twice: remove one", origin)
		case err != nil ||
			(u.Scheme != "https" && u.Scheme != "http") ||
			u.Host == "" ||
			u.User != nil ||
			strings.ContainsAny(to, "?#"):
			return nil, fmt.Errorf("%s: expected a URL such as https://HOST/PATH, without credentials or a query",
				origin)
		}
		mirrors[origin] = u
	}
	return mirrors, nil
}

// canonicalHost returns docker.io for each name of Docker Hub, and other hosts unchanged.
func canonicalHost(host string) string {
	if host == "registry-1.docker.io" || host == "index.docker.io" {
		return "docker.io"
	}
	return host
}

// mirror returns the mirror for a host, or nil.
func (a Access) mirror(host string) *url.URL {
	return cmp.Or(a.Mirrors[host], a.Mirrors[canonicalHost(host)])
}

// settings returns the cluster file's entry for a host, or the zero value.
func (a Access) settings(host string) cluster.Registry {
	if r, found := lists.Find(a.Registries, func(r cluster.Registry) bool { return r.Host == host }); found {
		return r
	}
	return lists.First(a.Registries, func(r cluster.Registry) bool { return r.Host == canonicalHost(host) })
}

// login returns the cluster file's login for a host, or nil.
func (a Access) login(host string) *authn.Basic {
	if r := a.settings(host); r.Credentials != nil && r.Password != "" {
		return &authn.Basic{Username: r.Credentials.Username, Password: r.Password}
	}
	return nil
}

// transport returns a transport for requests to an origin host or its mirror, including redirects and token requests to
// other servers. It trusts the system's CAs and the configured ones, and refuses plain HTTP unless plainHTTP is true.
func (a Access) transport(origin string, plainHTTP bool) *guardedTransport {
	server := origin
	if mirror := a.mirror(origin); mirror != nil {
		server = mirror.Host
	}
	roots, err := x509.SystemCertPool()
	if err != nil {
		roots = x509.NewCertPool()
	}
	for _, pem := range [][]byte{a.CAs, a.settings(origin).CAs, a.settings(server).CAs} {
		roots.AppendCertsFromPEM(pem)
	}

	return &guardedTransport{plainHTTP: plainHTTP, stall: stallTimeout, next: &http.Transport{
		Proxy: http.ProxyFromEnvironment, DialContext: (&net.Dialer{Timeout: 10 * time.Second}).DialContext,
		TLSClientConfig: &tls.Config{RootCAs: roots, InsecureSkipVerify: a.settings(server).Insecure},
		// Some servers label archives with "Content-Encoding: gzip", and digests refer to the compressed file.
		DisableCompression: true, IdleConnTimeout: 5 * time.Second}}
}

// guardedTransport refuses plain HTTP unless it is allowed, and cancels requests that stall.
type guardedTransport struct {
	next      http.RoundTripper
	plainHTTP bool
	stall     time.Duration
}

// RoundTrip sends a request, and cancels it if the server sends nothing for t.stall. Each read of the response body
// restarts that timer.
func (t *guardedTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Scheme != "https" && !t.plainHTTP {
		return nil, errors.New("plain HTTP is disabled")
	}

	ctx, cancel := context.WithCancelCause(r.Context())
	timer := time.AfterFunc(t.stall, func() { cancel(fmt.Errorf("no data for %s", t.stall)) })
	stop := func() { timer.Stop(); cancel(nil) }
	response, err := t.next.RoundTrip(r.WithContext(ctx))
	if err != nil {
		stop()
		return nil, err
	}
	response.Body = watchedBody{ReadCloser: response.Body, onRead: func() { timer.Reset(t.stall) }, onClose: stop}
	return response, nil
}

type watchedBody struct {
	io.ReadCloser
	onRead, onClose func()
}

func (b watchedBody) Read(p []byte) (int, error) {
	b.onRead()
	return b.ReadCloser.Read(p)
}

func (b watchedBody) Close() error {
	defer b.onClose()
	return b.ReadCloser.Close()
}

func isLoopback(host string) bool {
	host = (&url.URL{Host: host}).Hostname()
	return host == "localhost" || net.ParseIP(host).IsLoopback()
}

// repository is a client for one repository of an OCI registry.
type repository struct {
	name   name.Repository
	puller *remote.Puller
}

// repository returns a client for a repository such as docker.io/library/nginx, or for its mirror. A login from the
// cluster file takes precedence over the saved ones.
func (a Access) repository(fullName string, saved authn.Keychain) (*repository, error) {
	origin, path, _ := strings.Cut(fullName, "/")
	server := origin
	plainHTTP := isLoopback(origin)
	if mirror := a.mirror(origin); mirror != nil {
		server = mirror.Host
		plainHTTP = mirror.Scheme == "http"
		path = strings.TrimPrefix(mirror.Path+"/"+path, "/")
	}

	var options []name.Option
	if plainHTTP {
		options = append(options, name.Insecure)
	}
	registry, err := name.NewRegistry(server, options...)
	if err != nil {
		return nil, err
	}

	auth := remote.WithAuthFromKeychain(saved)
	if login := a.login(server); login != nil {
		auth = remote.WithAuth(login)
	}
	puller, err := remote.NewPuller(remote.WithTransport(a.transport(origin, plainHTTP)), auth,
		remote.WithUserAgent("kubewright"))
	return &repository{name: registry.Repo(path), puller: puller}, err
}

// manifest downloads a manifest or an index by tag or digest. The library verifies a digest.
func (r *repository) manifest(ctx context.Context, version string) (*remote.Descriptor, error) {
	var ref name.Reference = r.name.Tag(version)
	if strings.Contains(version, ":") {
		ref = r.name.Digest(version)
	}
	d, err := r.puller.Get(ctx, ref)
	if err == nil && len(d.Manifest) > maxManifest {
		return nil, fmt.Errorf("the manifest is larger than %d bytes", maxManifest)
	}
	return d, err
}

// blob opens a blob. Reading it to its end verifies the digest.
func (r *repository) blob(ctx context.Context, digest fmt.Stringer) (io.ReadCloser, error) {
	layer, err := r.puller.Layer(ctx, r.name.Digest(digest.String()))
	if err != nil {
		return nil, err
	}
	return layer.Compressed()
}

// remoteError is an error that may quote a server or a chart. Its text is one bounded, printable line without the
// queries of URLs, which hold credentials after a redirect.
type remoteError struct{ err error }

func (e remoteError) Error() string {
	return kube.OneLine(urlQuery.ReplaceAllString(e.err.Error(), "$1"))
}

func (e remoteError) Unwrap() error { return e.err }

var urlQuery = regexp.MustCompile(`(https?://[^\s"?]*)\?[^\s"]*`)

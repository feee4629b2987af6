package backup

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"
)

const (
	// responseHeaderTimeout is how long a store may take to start its response. stallTime is how long the transfer of a
	// request or response body may make no progress.
	responseHeaderTimeout = time.Minute
	stallTime             = 2 * time.Minute
	// maxResponse is the size limit in bytes for every response but a backup. It is enough for a listing of 1,000
	// objects.
	maxResponse = 4 << 20
)

var errResponseTooLarge = errors.New("the response is larger than the limit of 4 MiB")

// network lets tests confine all requests to their own servers. The zero value is the real network.
type network struct {
	// intercept changes or replaces each transport.
	intercept func(*http.Transport) http.RoundTripper
	// metadata replaces the URL of the instance metadata service.
	metadata string
}

func (n network) roundTripper(t *http.Transport) http.RoundTripper {
	if n.intercept != nil {
		return n.intercept(t)
	}
	return t
}

// s3Transport adds what minio-go lacks: it detects stalls, limits the size of responses, and follows redirects of
// downloads.
type s3Transport struct{ client *http.Client }

// transport returns a transport with the store's CAs and proxy. It does not open a connection yet.
func (s S3) transport() (s3Transport, error) {
	t := http.DefaultTransport.(*http.Transport).Clone()
	t.ResponseHeaderTimeout = responseHeaderTimeout
	t.MaxIdleConnsPerHost = parallelReads
	if len(s.CAs) > 0 {
		pool, err := x509.SystemCertPool()
		if err != nil {
			pool = x509.NewCertPool()
		}
		if !pool.AppendCertsFromPEM(s.CAs) {
			return s3Transport{}, errors.New("its CA file contains no PEM certificate")
		}
		t.TLSClientConfig = &tls.Config{RootCAs: pool, MinVersion: tls.VersionTLS12}
	}

	if s.Proxy != "" {
		proxy, err := url.Parse(s.Proxy)
		if err != nil {
			return s3Transport{}, errors.New("the URL of its proxy is invalid") // err may quote the password
		}
		t.Proxy = http.ProxyURL(proxy)
	}

	// Keep the status with which a proxy refuses a connection, because retries and advice depend on it.
	t.OnProxyConnectResponse = func(_ context.Context, _ *url.URL, _ *http.Request, r *http.Response) error {
		if r.StatusCode != http.StatusOK {
			return proxyError(r.StatusCode)
		}
		return nil
	}
	return s3Transport{&http.Client{Transport: s.network.roundTripper(t), CheckRedirect: checkRedirect}}, nil
}

// checkRedirect refuses a redirect that would turn a write into a GET, because the GET could succeed without anything
// being written.
func checkRedirect(next *http.Request, via []*http.Request) error {
	const maxRedirects = 10
	if next.Method != via[0].Method || len(via) >= maxRedirects {
		return http.ErrUseLastResponse
	}
	return nil
}

// RoundTrip sends a request, and cancels it if the transfer stalls in either direction. It limits the size of every
// response except the download of a backup.
func (t s3Transport) RoundTrip(r *http.Request) (*http.Response, error) {
	r, watch := watchForStall(r)
	response, err := t.client.Do(r)
	watch.sent()
	if err != nil {
		// If the request was canceled, for example after a stall, the cause says more than the client's error.
		err = cmp.Or(context.Cause(r.Context()), withoutURL(err))
		watch.stop(nil) // release the request's context; after a success, closing the body does that
		return nil, err
	}

	response.Body = responseBody{response.Body, watch}
	isBackupDownload := r.Method == http.MethodGet && strings.HasSuffix(r.URL.Path, backupSuffix) &&
		response.StatusCode == http.StatusOK
	if !isBackupDownload {
		response.Body = &limitedBody{response.Body, maxResponse}
	}
	return response, nil
}

// limitedBody fails with errResponseTooLarge once more than the allowed number of bytes has been read.
type limitedBody struct {
	io.ReadCloser
	allowed int
}

func (b *limitedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.allowed -= n
	if b.allowed < 0 {
		return 0, errResponseTooLarge
	}
	return n, err
}

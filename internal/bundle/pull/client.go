package pull

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"sync/atomic"
	"time"
)

const (
	// maxFailures is the number of consecutive failures after which a request is abandoned.
	maxFailures = 5
	// maxDocument is the size limit in bytes for a manifest, a signature or a checksum file.
	maxDocument = 4 << 20
)

// client makes GET requests, one at a time. Copies of a client share connections, but not tokens.
type client struct {
	transport *http.Transport
	stall     time.Duration // maximum time without data from the server
	pause     time.Duration // delay before the first retry; later delays are longer
	received  *atomic.Int64 // bytes received

	token, tokenHost string // anonymous bearer token and the registry that it is for
}

// newClient returns a client that honours the proxy environment variables. If cas is nil, it trusts the system CAs.
func newClient(cas *x509.CertPool, stall time.Duration) client {
	// Disable compression so that byte ranges and digests refer to the original file.
	return client{stall: stall, pause: time.Second / 2, received: &atomic.Int64{}, transport: &http.Transport{
		Proxy: http.ProxyFromEnvironment, TLSClientConfig: &tls.Config{RootCAs: cas}, DisableCompression: true,
		MaxIdleConnsPerHost: parallel}}
}

// statusError is an unsuccessful HTTP status code.
type statusError int

const errNotFound = statusError(http.StatusNotFound)

func (e statusError) Error() string {
	return fmt.Sprintf("HTTP %d %s", int(e), http.StatusText(int(e)))
}

// finalError marks an error that a retry would not fix.
type finalError struct{ error }

func (e finalError) Unwrap() error { return e.error }

// advise returns advice to append to the error of a failed request, and reports whether a retry may succeed.
func advise(err error) (advice string, transient bool) {
	status, hasStatus := errors.AsType[statusError](err)
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	_, isDiskError := errors.AsType[*fs.PathError](err)
	switch {
	case isDiskError || errors.As(err, &finalError{}):
		return "", false
	case untrusted:
		return "; specify the CA of the mirror or proxy with --ca-file", false
	case status == http.StatusUnauthorized || status == http.StatusForbidden:
		return "; specify a --mirror that allows anonymous downloads", false
	case status == http.StatusTooManyRequests:
		return "; the server's rate limit was reached, possibly by other users of the same IP address. Try again " +
			"later, which resumes the download, or specify a --mirror", true
	case hasStatus && status < 500 && status != http.StatusRequestTimeout:
		return "; specify a --mirror that has the file", false
	}
	return "; check the network and HTTPS_PROXY, or specify a --mirror. The next run resumes the download", true
}

// retry calls try until it succeeds, fails permanently or fails too often in a row. An attempt that makes progress
// resets the failure count. address names the download in errors.
func (c *client) retry(ctx context.Context, address string, try func() (progressed bool, err error)) error {
	for failures := 0; ; {
		progressed, err := try()
		if err == nil || ctx.Err() != nil {
			return ctx.Err() // nil after a success
		}

		failures++
		if progressed {
			failures = 0
		}

		rateLimit, _ := errors.AsType[retryAfterError](err) // its wait is zero unless the server sent Retry-After
		advice, transient := advise(err)
		if !transient || failures == maxFailures || rateLimit.wait > maxRetryAfter {
			return fmt.Errorf("downloading %s: %w%s", address, err, advice)
		}

		backoff := c.pause * time.Duration(failures*failures)
		select {
		case <-ctx.Done(): // the check after the next attempt returns the context's error
		case <-time.After(max(rateLimit.wait, backoff)):
		}
	}
}

// document downloads a small file into memory.
func (c *client) document(ctx context.Context, address, accept string) ([]byte, error) {
	content, _, err := c.documentAndURL(ctx, address, accept)
	return content, err
}

// documentAndURL is like document, and also returns the URL that served the file, after any redirects.
func (c *client) documentAndURL(ctx context.Context, address, accept string) (content []byte, at *url.URL, err error) {
	h := http.Header{"Accept": {accept}}
	err = c.retry(ctx, address, func() (bool, error) {
		return false, c.get(ctx, address, h, func(r *http.Response, body io.Reader) error {
			at = r.Request.URL
			content, err = io.ReadAll(io.LimitReader(body, maxDocument+1))
			if len(content) > maxDocument {
				return finalError{fmt.Errorf("the response is larger than %d bytes%s", maxDocument, adviceIfChanged)}
			}
			return err
		})
	})
	return content, at, err
}

// get makes one request and passes a successful response to read. It cancels the request if the server stalls.
func (c *client) get(ctx context.Context, address string, header http.Header,
	read func(*http.Response, io.Reader) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	timer := time.AfterFunc(c.stall, func() { cancel(fmt.Errorf("no data for %s (--stall-timeout)", c.stall)) })
	defer timer.Stop()

	r, err := c.send(ctx, address, header)
	// Many registries require a token even for anonymous downloads. Get one, and repeat the request.
	if err == nil && r.StatusCode == http.StatusUnauthorized {
		_ = r.Body.Close()
		if err = c.authorize(ctx, r); err == nil {
			r, err = c.send(ctx, address, header)
		}
	}
	if err != nil {
		return err
	}
	defer func() { _ = r.Body.Close() }()

	if r.StatusCode != http.StatusOK && r.StatusCode != http.StatusPartialContent {
		return responseError(r, time.Now())
	}

	onRead := func(n int) {
		timer.Reset(c.stall)
		c.received.Add(int64(n))
	}
	err = read(r, progressReader{from: r.Body, onRead: onRead})
	return cmp.Or(context.Cause(ctx), err) // after a cancellation, a truncated response may look complete
}

// progressReader reports the size of each read.
type progressReader struct {
	from   io.Reader
	onRead func(bytes int)
}

func (w progressReader) Read(b []byte) (int, error) {
	n, err := w.from.Read(b)
	w.onRead(n)
	return n, err
}

// send makes a request and follows redirects. The token is sent only to the host that asked for it, because the object
// stores to which registries redirect reject requests that carry a token.
func (c *client) send(ctx context.Context, address string, header http.Header) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, finalError{err}
	}

	prepare := func(r *http.Request) {
		r.Header = header.Clone()
		r.Header.Set("User-Agent", "kubewright")
		if r.URL.Host == c.tokenHost {
			r.Header.Set("Authorization", "Bearer "+c.token)
		}
	}

	prepare(request)
	checkRedirect := func(r *http.Request, via []*http.Request) error {
		if len(via) > 10 || (request.URL.Scheme == "https" && r.URL.Scheme != "https") {
			return finalError{errors.New("too many redirects, or a redirect from HTTPS to HTTP; specify another --mirror")}
		}
		prepare(r)
		return nil
	}
	r, err := (&http.Client{Transport: c.transport, CheckRedirect: checkRedirect}).Do(request)

	// Omit the URL from the error, because a redirect URL contains credentials.
	if urlErr, isURLError := errors.AsType[*url.Error](err); isURLError {
		err = urlErr.Err
		if u, parseErr := url.Parse(urlErr.URL); parseErr == nil && u.Host != "" && u.Host != request.URL.Host {
			err = fmt.Errorf("redirected to %s: %w", u.Host, err)
		}
	}
	return r, err
}

var challengeParameter = regexp.MustCompile(`(\w+)="([^"]*)"`)

// authorize obtains an anonymous bearer token in response to a registry's WWW-Authenticate challenge. It keeps the
// token in c for later requests to that registry.
func (c *client) authorize(ctx context.Context, refusal *http.Response) error {
	challenge := refusal.Header.Get("WWW-Authenticate")
	parameters := url.Values{}
	for _, m := range challengeParameter.FindAllStringSubmatch(challenge, -1) { // each is NAME="VALUE"
		parameters.Set(m[1], m[2])
	}

	realm, err := url.Parse(parameters.Get("realm"))
	if err != nil || !strings.HasPrefix(strings.ToLower(challenge), "bearer ") {
		return statusError(refusal.StatusCode)
	}
	tokenQuery := realm.Query()
	tokenQuery["service"] = parameters["service"]
	tokenQuery["scope"] = parameters["scope"]
	realm.RawQuery = tokenQuery.Encode()
	c.tokenHost = "" // do not send an earlier token with the request for a new one

	r, err := c.send(ctx, realm.String(), http.Header{})
	if err != nil {
		return fmt.Errorf("getting a token from %s: %w", realm.Host, err)
	}
	defer func() { _ = r.Body.Close() }()

	var answer struct {
		Token       string
		AccessToken string `json:"access_token"`
	}

	if r.StatusCode == http.StatusOK {
		err = json.NewDecoder(io.LimitReader(r.Body, maxDocument)).Decode(&answer)
	} else {
		err = responseError(r, time.Now())
	}
	if err != nil {
		return fmt.Errorf("getting a token from %s: %w", realm.Host, err)
	}
	c.token = cmp.Or(answer.Token, answer.AccessToken)
	c.tokenHost = refusal.Request.URL.Host
	return nil
}

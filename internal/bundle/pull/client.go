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
	// tries is how often in a row a request may fail.
	tries = 5
	// maxDocument is how many bytes a manifest, a signature or a list of checksums may have.
	maxDocument = 4 << 20
)

// client makes GET requests, one at a time. Its copies share connections, but not tokens.
type client struct {
	transport *http.Transport
	stall     time.Duration // how long a server may send nothing
	pause     time.Duration // after the first failed try; later ones are longer
	received  *atomic.Int64 // bytes

	token, tokenHost string // an anonymous token, and the registry that asked for it
}

// newClient uses the proxy of the environment. Without CAs it trusts the system's.
func newClient(cas *x509.CertPool, stall time.Duration) client {
	// Without compression, so that ranges and digests are of the file as it is.
	return client{stall: stall, pause: time.Second / 2, received: &atomic.Int64{}, transport: &http.Transport{
		Proxy: http.ProxyFromEnvironment, TLSClientConfig: &tls.Config{RootCAs: cas}, DisableCompression: true,
		MaxIdleConnsPerHost: parallel}}
}

// statusError is the status of an answer that is no success.
type statusError int

const errNotFound = statusError(http.StatusNotFound)

func (e statusError) Error() string {
	return fmt.Sprintf("HTTP %d %s", int(e), http.StatusText(int(e)))
}

// finalError is one that another try would give again.
type finalError struct{ error }

func (e finalError) Unwrap() error { return e.error }

// advise says what to do about a failed request, and whether another try may help.
func advise(err error) (advice string, passing bool) {
	status, answered := errors.AsType[statusError](err)
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	_, disk := errors.AsType[*fs.PathError](err)
	switch {
	case disk || errors.As(err, &finalError{}):
		return "", false
	case untrusted:
		return "; name the CA of the mirror or proxy with --ca-file", false
	case status == http.StatusUnauthorized || status == http.StatusForbidden:
		return "; name a --mirror that allows anonymous downloads", false
	case answered && status < 500 && status != http.StatusTooManyRequests && status != http.StatusRequestTimeout:
		return "; name a --mirror that has it, or use \"kubewright bundle build\"", false
	}
	return "; check the network and HTTPS_PROXY, or name a --mirror. The next pull resumes the download", true
}

// retry repeats a try while that may help. One that got further than those before does not count.
func (c *client) retry(ctx context.Context, address string, try func() (further bool, err error)) error {
	for failed := 0; ; {
		further, err := try()
		if err == nil || ctx.Err() != nil {
			return ctx.Err()
		}
		if failed++; further {
			failed = 0
		}
		if advice, passing := advise(err); !passing || failed == tries {
			return fmt.Errorf("downloading %s: %w%s", address, err, advice)
		}
		select {
		case <-ctx.Done():
		case <-time.After(c.pause * time.Duration(failed*failed)):
		}
	}
}

// document downloads something small.
func (c *client) document(ctx context.Context, address, accept string) (content []byte, err error) {
	h := http.Header{"Accept": {accept}}
	err = c.retry(ctx, address, func() (bool, error) {
		return false, c.get(ctx, address, h, func(_ *http.Response, body io.Reader) error {
			if content, err = io.ReadAll(io.LimitReader(body, maxDocument+1)); len(content) > maxDocument {
				return finalError{fmt.Errorf("it has more than %d bytes%s", maxDocument, adviceIfChanged)}
			}
			return err
		})
	})
	return content, err
}

// get makes one try, which ends when the server stalls, and hands a successful answer to read.
func (c *client) get(ctx context.Context, address string, h http.Header,
	read func(*http.Response, io.Reader) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	timer := time.AfterFunc(c.stall, func() { cancel(fmt.Errorf("no data for %s (--stall-timeout)", c.stall)) })
	defer timer.Stop()
	r, err := c.send(ctx, address, h)
	if err == nil && r.StatusCode == http.StatusUnauthorized {
		_ = r.Body.Close()
		if err = c.authorize(ctx, r); err == nil {
			r, err = c.send(ctx, address, h)
		}
	}
	if err != nil {
		return err
	}
	defer func() { _ = r.Body.Close() }()
	if r.StatusCode != http.StatusOK && r.StatusCode != http.StatusPartialContent {
		return statusError(r.StatusCode)
	}
	err = read(r, watched{r.Body, func(n int) { timer.Reset(c.stall); c.received.Add(int64(n)) }})
	return cmp.Or(context.Cause(ctx), err) // a server that sees us leave may end its answer as if it were complete
}

// watched tells of each read.
type watched struct {
	from io.Reader
	tell func(bytes int)
}

func (w watched) Read(b []byte) (int, error) {
	n, err := w.from.Read(b)
	w.tell(n)
	return n, err
}

// send follows redirects. Only the host that asked for the token gets it: object stores refuse one.
func (c *client) send(ctx context.Context, address string, h http.Header) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, finalError{err}
	}
	prepare := func(r *http.Request) {
		r.Header = h.Clone()
		r.Header.Set("User-Agent", "kubewright")
		if r.URL.Host == c.tokenHost {
			r.Header.Set("Authorization", "Bearer "+c.token)
		}
	}
	prepare(request)
	r, err := (&http.Client{Transport: c.transport, CheckRedirect: func(r *http.Request, via []*http.Request) error {
		if len(via) > 10 || request.URL.Scheme == "https" && r.URL.Scheme != "https" {
			return finalError{errors.New("it redirects in a loop, or from HTTPS to HTTP; name another --mirror")}
		}
		prepare(r)
		return nil
	}}).Do(request)
	if e, is := errors.AsType[*url.Error](err); is { // the URL of a redirect holds credentials
		err = e.Err
		if u, wrong := url.Parse(e.URL); wrong == nil && u.Host != "" && u.Host != request.URL.Host {
			err = fmt.Errorf("redirected to %s: %w", u.Host, err)
		}
	}
	return r, err
}

var challengeParameter = regexp.MustCompile(`(\w+)="([^"]*)"`)

// authorize gets the anonymous token that a registry asks for.
func (c *client) authorize(ctx context.Context, refusal *http.Response) error {
	challenge, query := refusal.Header.Get("WWW-Authenticate"), url.Values{}
	for _, m := range challengeParameter.FindAllStringSubmatch(challenge, -1) {
		query.Set(m[1], m[2])
	}
	realm, err := url.Parse(query.Get("realm"))
	if err != nil || !strings.HasPrefix(strings.ToLower(challenge), "bearer ") {
		return statusError(refusal.StatusCode)
	}
	ask := realm.Query()
	ask["service"], ask["scope"] = query["service"], query["scope"]
	realm.RawQuery, c.tokenHost = ask.Encode(), ""
	r, err := c.send(ctx, realm.String(), http.Header{})
	if err != nil {
		return fmt.Errorf("getting a token from %s: %w", realm.Host, err)
	}
	defer func() { _ = r.Body.Close() }()
	var answer struct {
		Token       string
		AccessToken string `json:"access_token"`
	}
	if err = statusError(r.StatusCode); r.StatusCode == http.StatusOK {
		err = json.NewDecoder(io.LimitReader(r.Body, maxDocument)).Decode(&answer)
	}
	if err != nil {
		return fmt.Errorf("getting a token from %s: %w", realm.Host, err)
	}
	c.token, c.tokenHost = cmp.Or(answer.Token, answer.AccessToken), refusal.Request.URL.Host
	return nil
}

package backup

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

const (
	lastModified = "Sun, 20 Dec 2026 13:00:00 GMT"
	emptyListing = "<ListBucketResult/>"
)

// onlyTo returns a network that fails the test instead of connecting to any address but the given ones.
func onlyTo(t *testing.T, addresses ...string) network {
	return network{intercept: func(transport *http.Transport) http.RoundTripper {
		transport.DialContext = func(ctx context.Context, kind, address string) (net.Conn, error) {
			if !slices.Contains(addresses, address) {
				t.Errorf("refused a connection to %s, which is not a server of this test", address)
				return nil, errors.New("refused by the test")
			}
			return new(net.Dialer).DialContext(ctx, kind, address)
		}
		return transport
	}}
}

func addressOf(s *httptest.Server) string { return s.Listener.Addr().String() }

func serve(t *testing.T, handler http.HandlerFunc) *httptest.Server {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return server
}

func testStore(n network) S3 {
	return S3{Called: "offsite", Region: "eu", Bucket: "bucket", AccessKey: "key", SecretKey: "hunter2", network: n}
}

// storeAt returns a store that can reach only the server.
func storeAt(t *testing.T, server *httptest.Server) S3 {
	s := testStore(onlyTo(t, addressOf(server)))
	s.Endpoint = server.URL
	return s
}

type roundTripFunc func(*http.Request) (*http.Response, error)

func (f roundTripFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// inMemory returns a network without sockets, on which the handler receives every request.
func inMemory(handler http.HandlerFunc) network {
	return network{intercept: func(*http.Transport) http.RoundTripper {
		return roundTripFunc(func(r *http.Request) (*http.Response, error) {
			w := httptest.NewRecorder()
			w.Header().Set("Last-Modified", lastModified)
			handler(w, r)
			if err := r.Context().Err(); err != nil {
				return nil, err
			}
			return w.Result(), nil
		})
	}}
}

func refuse(w http.ResponseWriter, status int, code string) {
	w.WriteHeader(status)
	_, _ = fmt.Fprintf(w, "<Error><Code>%s</Code><Message>no</Message></Error>", code)
}

// wantError fails the test unless err contains want, or both are empty. No error may contain a secret.
func wantError(t *testing.T, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") ||
		(err != nil && (!strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2"))) {
		t.Errorf("got error %v, want %q and no secret", err, want)
	}
}

func TestStoreAddresses(t *testing.T) {
	for want, s := range map[string]S3{
		"https://bucket.s3.eu-west-1.amazonaws.com/":     {Region: "eu-west-1", Bucket: "bucket", VirtualHost: true},
		"https://bucket.s3.xx-new-9.amazonaws.com/":      {Region: "xx-new-9", Bucket: "bucket", VirtualHost: true},
		"https://bucket.s3.cn-north-1.amazonaws.com.cn/": {Region: "cn-north-1", Bucket: "bucket", VirtualHost: true},
		"https://s3.eu-west-1.amazonaws.com/my.bucket/":  {Region: "eu-west-1", Bucket: "my.bucket"},
		"https://s3.cn-north-1.amazonaws.com.cn/a.b/":    {Region: "cn-north-1", Bucket: "a.b"},
		"https://s3.dualstack.eu-west-1.amazonaws.com/a.b/": {Region: "eu-west-1", Bucket: "a.b",
			Endpoint: "https://s3.dualstack.eu-west-1.amazonaws.com"},
		"https://s3.xx-new-9.amazonaws.com/a.b/": {Region: "xx-new-9", Bucket: "a.b"},
		"https://storage.eu.rep.googleapis.com/bucket/": {Region: "auto", Bucket: "bucket",
			Endpoint: "https://storage.eu.rep.googleapis.com:443"},
		"http://s3.example:9000/bucket/": {Region: "eu", Bucket: "bucket", Endpoint: "http://s3.example:9000/"},
		"http://[fd00::1]:9000/bucket/":  {Region: "eu", Bucket: "bucket", Endpoint: "http://[fd00::1]:9000"},
		"https://bucket.oss.example/": {Region: "eu", Bucket: "bucket", Endpoint: "https://oss.example",
			VirtualHost: true},
	} {
		var got []string
		s.AccessKey = "key"
		s.SecretKey = "hunter2"
		s.SessionToken = "token"
		s.network = inMemory(func(w http.ResponseWriter, r *http.Request) {
			got = append(got, r.URL.Scheme+"://"+r.URL.Host+r.URL.Path)
			if signature := r.Header.Get("Authorization"); !strings.Contains(signature, "/"+s.Region+"/s3/") ||
				!strings.Contains(signature, "x-amz-security-token") ||
				r.Header.Get("X-Amz-Security-Token") != "token" {
				t.Errorf("%s: the region or the session token is not signed: %v", want, r.Header)
			}
			_, _ = io.WriteString(w, emptyListing)
		})

		if _, err := s.List(t.Context()); err != nil || !slices.Equal(got, []string{want}) {
			t.Errorf("got requests to %q and %v, want %s", got, err, want)
		}
	}
}

func TestStoreErrors(t *testing.T) {
	code := func(status int, code string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) { refuse(w, status, code) }
	}
	body := func(status int, body string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(status)
			_, _ = io.WriteString(w, body)
		}
	}

	for _, c := range []struct {
		respond  http.HandlerFunc
		requests int
		want     string
	}{
		{code(403, "RequestTimeTooSkewed"), 1, "the clocks of this machine and the store differ"},
		{code(403, "SignatureDoesNotMatch"), 1, "the secret key was rejected (SignatureDoesNotMatch: no)"},
		{code(404, "NoSuchBucket"), 1, "bucket bucket does not exist: create it first"},
		{code(400, "ExpiredToken"), 1, "the session token is invalid or has expired"},
		{code(403, "SecondLevelDomainForbidden"), 1, "set pathStyle: false"},
		{code(403, "VirtualHostDomainRequired"), 1, "set pathStyle: false"},
		{code(409, "Unheard"), 1, "store offsite (AWS): Unheard: no"},
		{code(503, "SlowDown"), tries, "SlowDown"},
		{code(400, "RequestTimeout"), tries, "RequestTimeout"},
		{func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("x-amz-bucket-region", "eu-west-1")
			refuse(w, 301, "PermanentRedirect")
		}, 1, "the bucket is in region eu-west-1, not eu: set region: eu-west-1"},
		{body(400, "<Error><Code>AuthorizationHeaderMalformed</Code><Region>ap</Region></Error>"), 1, "set region: ap"},
		{body(404, "<html>"), 1, "did not respond like an S3 store"},
		{body(502, "Authorization: hunter2"), tries, "store offsite (AWS): 502 Bad Gateway"},
		{body(400, "<Error><Code>A</Code><Message>b\n\u009bc hunter2</Message></Error>"), 1, "A: b c …"},
		{body(400, "<Error><Code>"+strings.Repeat("a", 2*maxQuote)+"</Code></Error>"), 1, "aaa…"},
		{body(200, "<ListBucketResult><Cont"), tries, "unexpected EOF"},
		{body(200, strings.Repeat(" ", maxResponse+1)+emptyListing), 1, "larger than the limit"},
		{func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }, tries, "transfer stalled"},
	} {
		synctest.Test(t, func(t *testing.T) {
			requests := 0
			_, err := testStore(inMemory(func(w http.ResponseWriter, r *http.Request) {
				requests++
				c.respond(w, r)
			})).List(t.Context())
			wantError(t, err, c.want)
			if requests != c.requests {
				t.Errorf("%s: got %d requests, want %d", c.want, requests, c.requests)
			}
		})
	}
}

// A cancelled listing must not look like an empty store.
func TestCancelledListing(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := testStore(inMemory(func(http.ResponseWriter, *http.Request) {})).List(ctx)
	if !errors.Is(err, context.Canceled) {
		t.Errorf("List returned %v", err)
	}
}

func TestLargeDownloadFollowsARedirect(t *testing.T) {
	body, err := testStore(inMemory(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/elsewhere" {
			http.Redirect(w, r, "/elsewhere", http.StatusTemporaryRedirect)
			return
		}
		_, _ = w.Write(make([]byte, maxResponse+1))
	})).Open(t.Context(), testName)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = body.Close() }()

	if n, err := io.Copy(io.Discard, body); err != nil || n != maxResponse+1 {
		t.Errorf("read %d bytes: %v", n, err)
	}
}

func TestStoreCA(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, emptyListing)
	}))
	defer server.Close()
	s := storeAt(t, server)
	_, err := s.List(t.Context())
	wantError(t, err, "the TLS certificate is not trusted: set ca")
	s.CAs = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	_, err = s.List(t.Context())
	wantError(t, err, "")
}

func TestStoreProxy(t *testing.T) {
	proxy := serve(t, func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Header.Get("Proxy-Authorization") != "Basic "+base64.StdEncoding.EncodeToString([]byte("me:hunter2@")):
			w.WriteHeader(http.StatusProxyAuthRequired)
		case r.Host != "s3.test":
			w.WriteHeader(http.StatusForbidden)
		default:
			_, _ = io.WriteString(w, emptyListing)
		}
	})

	for _, c := range []struct{ endpoint, login, want string }{
		{"http://s3.test", "me:hunter2%40", ""},
		{"http://s3.test", "me:hunter2", "through the proxy " + addressOf(proxy) + "): the proxy requires"},
		{"https://s3.test", "me:hunter2", "the proxy requires a valid login"},
		{"http://other.test", "me:hunter2%40", "the proxy denied the request"},
		{"https://other.test", "me:hunter2%40", "the proxy denied the request"},
		{"http://s3.test", "me:hunter2%", "the URL of its proxy is invalid"},
	} {
		s := storeAt(t, proxy)
		s.Endpoint = c.endpoint
		s.Proxy = "http://" + c.login + "@" + addressOf(proxy)
		_, err := s.List(t.Context())
		wantError(t, err, c.want)
	}
}

// metadataService is a mock of the EC2 instance metadata service, version 2. It counts the credentials that it issues.
func metadataService(t *testing.T, lifetime time.Duration, issued *atomic.Int32) *httptest.Server {
	const roles = "/latest/meta-data/iam/security-credentials/"
	return serve(t, func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Method == http.MethodPut && r.URL.Path == "/latest/api/token":
			_, _ = io.WriteString(w, "session")
		case r.Header.Get("X-aws-ec2-metadata-token") != "session":
			w.WriteHeader(http.StatusUnauthorized)
		case r.URL.Path == roles:
			_, _ = io.WriteString(w, "backups")
		case r.URL.Path == roles+"backups":
			_ = json.NewEncoder(w).Encode(map[string]any{"Code": "Success", "AccessKeyId": "role",
				"SecretAccessKey": "hunter2", "Token": fmt.Sprint("token", issued.Add(1)),
				"Expiration": time.Now().Add(lifetime)})
		default:
			w.WriteHeader(http.StatusNotFound)
		}
	})
}

func TestInstanceRole(t *testing.T) {
	for _, name := range []string{"AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI",
		"AWS_CONTAINER_CREDENTIALS_FULL_URI"} {
		t.Setenv(name, "")
	}

	t.Setenv("AWS_ACCESS_KEY_ID", "environment")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "environment")
	for name, c := range map[string]struct {
		change   func(*S3)
		lifetime time.Duration
		want     string // the access key and the session token of the request
		issued   int32
	}{
		"role":         {func(s *S3) { s.InstanceRole = true }, time.Hour, "role token1", 1},
		"expired role": {func(s *S3) { s.InstanceRole = true }, -time.Hour, "role token2", 2},
		"keys":         {func(*S3) {}, time.Hour, "key ", 0},
		"no keys":      {func(s *S3) { s.AccessKey, s.SecretKey = "", "" }, time.Hour, " ", 0},
		"keys of another machine's role": {func(s *S3) {
			s.InstanceRole = true
			*s = s.WithKeys(noError(s.Keys(t.Context())))
			s.network.metadata = "http://metadata.test" // which onlyTo refuses
		}, time.Hour, "role token1", 1},
	} {
		t.Run(name, func(t *testing.T) {
			var issued atomic.Int32
			metadata := metadataService(t, c.lifetime, &issued)
			proxy := serve(t, func(w http.ResponseWriter, r *http.Request) {
				_, credential, _ := strings.Cut(r.Header.Get("Authorization"), "Credential=")
				key, _, _ := strings.Cut(credential, "/")
				if got := key + " " + r.Header.Get("X-Amz-Security-Token"); got != c.want || r.Host != "s3.test" {
					t.Errorf("the proxy received a request for %s with %q, want %q", r.Host, got, c.want)
				}
				_, _ = io.WriteString(w, emptyListing)
			})

			s := testStore(onlyTo(t, addressOf(proxy), addressOf(metadata)))
			s.Endpoint = "http://s3.test"
			s.Proxy = proxy.URL
			s.network.metadata = metadata.URL
			c.change(&s)
			if _, err := s.List(t.Context()); err != nil || issued.Load() != c.issued {
				t.Errorf("%d credentials were issued, want %d: %v", issued.Load(), c.issued, err)
			}
		})
	}
}

// Without a role, the store is not contacted, and no other source of credentials is used.
func TestMissingInstanceRole(t *testing.T) {
	for _, status := range []int{http.StatusNotFound, http.StatusTemporaryRedirect} {
		synctest.Test(t, func(t *testing.T) {
			s := testStore(inMemory(func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Host != "metadata.test" {
					t.Errorf("unexpected request to %s", r.URL)
				}
				http.Redirect(w, r, "http://other.test/", status)
			}))
			s.InstanceRole = true
			s.network.metadata = "http://metadata.test"
			_, err := s.List(t.Context())
			wantError(t, err, "attach an IAM role to this machine")
		})
	}
}

// Agents of different releases read each other's settings.
func TestReleasedStoreSettings(t *testing.T) {
	const released = `{"name":"a","endpoint":"https://e","region":"r","bucket":"b","prefix":"p","virtualHost":true,` +
		`"authorities":"Y2E=","accessKey":"k","secretKey":"s"}`
	var s S3
	if err := json.Unmarshal([]byte(released), &s); err != nil {
		t.Fatal(err)
	}
	if got := string(noError(json.Marshal(s))); got != released {
		t.Errorf("the settings are written as %s", got)
	}
}

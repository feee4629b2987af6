package backup

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/aws/smithy-go/aws-http-auth/credentials"
	"github.com/aws/smithy-go/aws-http-auth/sigv4"
	v4 "github.com/aws/smithy-go/aws-http-auth/v4"
)

// request is one to a bucket, or to an object in it if it has a key.
type request struct {
	method, key string
	query       url.Values
	body        io.ReadSeeker // may be nil
}

const (
	// beginsWithin is how long a store may take to begin with its answer, and stallTime how long it may take or send
	// nothing of a body.
	beginsWithin = time.Minute
	stallTime    = 2 * time.Minute
	// tries is how often a store is asked that failed by itself.
	tries = 4
	// maxAnswer is more than a list of a thousand objects takes, in bytes.
	maxAnswer = 4 << 20
)

// refusal is an error as stores say it.
type refusal struct {
	XMLName xml.Name `xml:"Error"`
	Code    string
	Message string
}

func (r *refusal) Error() string { return strings.TrimSuffix(r.Code+": "+r.Message, ": ") }

// connect makes a client; it speaks to nobody yet.
func (s S3) connect() (*http.Client, error) {
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.ResponseHeaderTimeout = beginsWithin
	if len(s.CAs) > 0 {
		pool, err := x509.SystemCertPool()
		if err != nil {
			pool = x509.NewCertPool()
		}
		if !pool.AppendCertsFromPEM(s.CAs) {
			return nil, s.explain(errors.New("its CA holds no certificate"))
		}
		transport.TLSClientConfig = &tls.Config{RootCAs: pool, MinVersion: tls.VersionTLS12}
	}
	return &http.Client{Transport: transport}, nil
}

// ask sends a request, and reads the answer.
func (s S3) ask(ctx context.Context, c *http.Client, r request) ([]byte, error) {
	answer, err := s.send(ctx, c, r)
	if err != nil {
		return nil, err
	}
	defer func() { _ = answer.Body.Close() }()
	content, err := io.ReadAll(io.LimitReader(answer.Body, maxAnswer))
	if err != nil {
		return nil, s.explain(err)
	}
	// To put parts together takes long, so stores say yes first, and what went wrong after that.
	if refused := (&refusal{}); r.method == http.MethodPost && xml.Unmarshal(content, refused) == nil {
		return nil, s.explain(refused)
	}
	return content, nil
}

// send sends a request, and again if the store failed by itself.
func (s S3) send(ctx context.Context, c *http.Client, r request) (*http.Response, error) {
	for try := 1; ; try++ {
		answer, again, err := s.try(ctx, c, r)
		if err == nil {
			return answer, nil
		}
		if !again || try == tries || ctx.Err() != nil {
			return nil, s.explain(err)
		}
		select {
		case <-time.After(time.Duration(try) * time.Second):
		case <-ctx.Done():
		}
	}
}

// try sends it once. again says that it may succeed if it is sent again.
func (s S3) try(ctx context.Context, c *http.Client, r request) (answer *http.Response, again bool, err error) {
	signed, err := s.sign(ctx, r)
	if err != nil {
		return nil, false, err
	}
	signed, moving := watched(signed)
	answer, err = c.Do(signed)
	moving.sent()
	if err != nil {
		if cause := context.Cause(signed.Context()); cause != nil {
			err = cause
		}
		moving.stop(nil)
		if u, is := errors.AsType[*url.Error](err); is {
			err = u.Err // the URL is said elsewhere
		}
		return nil, true, err
	}
	answer.Body = receiving{answer.Body, moving}
	if answer.StatusCode < 300 {
		return answer, false, nil
	}
	content, _ := io.ReadAll(io.LimitReader(answer.Body, maxAnswer))
	_ = answer.Body.Close()
	refused := &refusal{}
	if xml.Unmarshal(content, refused) != nil {
		refused.Code = answer.Status
	}
	return nil, answer.StatusCode >= 500 || answer.StatusCode == http.StatusTooManyRequests, refused
}

// sign makes a request with the digest of its body: a store refuses what arrives damaged.
func (s S3) sign(ctx context.Context, r request) (*http.Request, error) {
	u, err := url.Parse(cmp.Or(s.Endpoint, "https://s3."+s.Region+".amazonaws.com"))
	if err != nil {
		return nil, err
	}
	u.Path = "/" + r.key
	if s.VirtualHost {
		u.Host = s.Bucket + "." + u.Host
	} else {
		u.Path = strings.TrimSuffix("/"+s.Bucket+u.Path, "/")
	}
	u.RawQuery = r.query.Encode()
	sum := sha256.New()
	var size int64
	var body io.Reader
	if r.body != nil {
		if _, err := r.body.Seek(0, io.SeekStart); err != nil {
			return nil, err
		}
		if size, err = io.Copy(sum, r.body); err != nil {
			return nil, err
		}
		if _, err := r.body.Seek(0, io.SeekStart); err != nil {
			return nil, err
		}
		body = io.NopCloser(r.body)
	}
	h, err := http.NewRequestWithContext(ctx, r.method, u.String(), body)
	if err != nil {
		return nil, err
	}
	if h.ContentLength = size; size == 0 {
		h.Body = nil
	}
	return h, sigv4.New(func(o *v4.SignerOptions) {
		o.DisableDoublePathEscape, o.AddPayloadHashHeader = true, true
	}).SignRequest(&sigv4.SignRequestInput{
		Request: h, PayloadHash: sum.Sum(nil), Service: "s3", Region: s.Region,
		Credentials: credentials.Credentials{AccessKeyID: s.AccessKey, SecretAccessKey: s.SecretKey},
	})
}

// explain says which store it is, and what to do about what it refused.
func (s S3) explain(err error) error {
	fixes := map[string]string{
		"RequestTimeTooSkewed":  "the clocks here and there are more than 15 minutes apart: set the one that is wrong",
		"SignatureDoesNotMatch": "it does not accept the secret key",
		"InvalidAccessKeyId":    "it does not know the access key",
		"AccessDenied":          "the access key may not do this: it has to list, read, write and delete in the bucket",
		"NoSuchBucket":          "it has no bucket " + s.Bucket + ": create it first",
	}
	if refused, is := errors.AsType[*refusal](err); is && fixes[refused.Code] != "" {
		err = fmt.Errorf("%s (%w)", fixes[refused.Code], err)
	}
	return fmt.Errorf("the store %s (%s): %w", s.Called, cmp.Or(s.Endpoint, "AWS"), err)
}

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
	"slices"
	"strings"
	"time"

	"github.com/aws/smithy-go/aws-http-auth/credentials"
	"github.com/aws/smithy-go/aws-http-auth/sigv4"
	v4 "github.com/aws/smithy-go/aws-http-auth/v4"
)

// request is an S3 request. It addresses an object if key is set, and the bucket otherwise.
type request struct {
	method, key string
	query       url.Values
	body        io.ReadSeeker // may be nil
}

const (
	// responseHeaderTimeout is how long a store may take to start its response. stallTime is how long the transfer of a
	// request or response body may make no progress.
	responseHeaderTimeout = time.Minute
	stallTime             = 2 * time.Minute
	// cleanupTime limits the removal of a failed upload.
	cleanupTime = 15 * time.Second
	// tries is the maximum number of attempts for a request that fails temporarily.
	tries = 4
	// maxResponse is the size limit in bytes for a response. It is enough for a listing of 1,000 objects.
	maxResponse = 4 << 20
)

// s3Error is an S3 error response.
type s3Error struct {
	XMLName xml.Name `xml:"Error"`
	Code    string
	Message string
}

func (r *s3Error) Error() string { return strings.TrimSuffix(r.Code+": "+r.Message, ": ") }

// temporary reports whether the error code calls for a retry, regardless of the HTTP status.
func (r *s3Error) temporary() bool {
	return slices.Contains([]string{"InternalError", "ServiceUnavailable", "SlowDown", "RequestTimeout"}, r.Code)
}

// connect returns an HTTP client for the store. It does not open a connection yet.
func (s S3) connect() (*http.Client, error) {
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.ResponseHeaderTimeout = responseHeaderTimeout
	if len(s.CAs) > 0 {
		pool, err := x509.SystemCertPool()
		if err != nil {
			pool = x509.NewCertPool()
		}
		if !pool.AppendCertsFromPEM(s.CAs) {
			return nil, s.explain(errors.New("its CA file contains no PEM certificate"))
		}
		transport.TLSClientConfig = &tls.Config{RootCAs: pool, MinVersion: tls.VersionTLS12}
	}
	return &http.Client{Transport: transport, CheckRedirect: checkRedirect}, nil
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

// confirm returns an error unless the store reports that it has an object of the given size.
func (s S3) confirm(ctx context.Context, c *http.Client, key string, size int64) error {
	answer, err := s.send(ctx, c, request{method: http.MethodHead, key: key})
	if err != nil {
		return fmt.Errorf("%w; the store did not confirm the upload of %s, so older backups are kept", err, key)
	}
	_ = answer.Body.Close()
	if answer.ContentLength != size {
		return s.explain(fmt.Errorf("it reports %d bytes instead of %d for the upload of %s, so older backups are kept",
			answer.ContentLength, size, key))
	}
	return nil
}

// call sends a request and returns the response body. It retries temporary failures, including errors reported in the
// body.
func (s S3) call(ctx context.Context, c *http.Client, r request) ([]byte, error) {
	var content []byte
	err := s.retry(ctx, func() (again bool, err error) {
		answer, again, err := s.try(ctx, c, r)
		if err != nil {
			return again, err
		}
		defer func() { _ = answer.Body.Close() }()
		if content, err = io.ReadAll(io.LimitReader(answer.Body, maxResponse)); err != nil {
			return true, err
		}
		if r.method == http.MethodPost {
			return checkResult(content)
		}
		return false, nil
	})
	if err != nil {
		return nil, err
	}
	return content, nil
}

// checkResult checks the body of a successful response to a POST. A store that completes a multipart upload sends
// status 200 immediately, then whitespace to keep the connection alive, and finally the result or an error.
func checkResult(content []byte) (again bool, err error) {
	if refused := (&s3Error{}); xml.Unmarshal(content, refused) == nil {
		return refused.temporary(), refused
	}
	if err := xml.Unmarshal(content, &struct{}{}); err != nil {
		return true, fmt.Errorf("incomplete response to a multipart upload: %w", err)
	}
	return false, nil
}

// send sends a request and returns the response with its body unread. It retries temporary failures.
func (s S3) send(ctx context.Context, c *http.Client, r request) (*http.Response, error) {
	var answer *http.Response
	err := s.retry(ctx, func() (again bool, err error) {
		answer, again, err = s.try(ctx, c, r)
		return again, err
	})
	return answer, err
}

// retry calls attempt until it succeeds, fails permanently or has used up its tries.
func (s S3) retry(ctx context.Context, attempt func() (again bool, err error)) error {
	for try := 1; ; try++ {
		again, err := attempt()
		if err == nil {
			return nil
		}
		if !again || try == tries || ctx.Err() != nil {
			return s.explain(err)
		}
		select {
		case <-time.After(time.Duration(try) * time.Second):
		case <-ctx.Done():
		}
	}
}

// try sends a request once. again reports whether a retry may succeed.
func (s S3) try(ctx context.Context, c *http.Client, r request) (answer *http.Response, again bool, err error) {
	signed, err := s.sign(ctx, r)
	if err != nil {
		return nil, false, err
	}
	signed, moving := watchForStall(signed)
	answer, err = c.Do(signed)
	moving.sent()
	if err != nil {
		if cause := context.Cause(signed.Context()); cause != nil {
			err = cause
		}
		moving.stop(nil)
		if u, is := errors.AsType[*url.Error](err); is {
			err = u.Err // explain adds the endpoint
		}
		return nil, true, err
	}
	answer.Body = responseBody{answer.Body, moving}
	if answer.StatusCode < 300 {
		return answer, false, nil
	}
	content, _ := io.ReadAll(io.LimitReader(answer.Body, maxResponse))
	_ = answer.Body.Close()
	refused := &s3Error{}
	if xml.Unmarshal(content, refused) != nil {
		refused.Code = answer.Status
	}
	again = answer.StatusCode >= 500 || answer.StatusCode == http.StatusTooManyRequests || refused.temporary()
	return nil, again, refused
}

// sign builds a signed HTTP request. It includes the digest of the body, so that the store rejects data that was
// corrupted in transit.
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

// explain adds the name and endpoint of the store to an error, and advice for well-known S3 error codes.
func (s S3) explain(err error) error {
	fixes := map[string]string{
		"RequestTimeTooSkewed":  "the clocks of this machine and the store differ by more than 15 minutes: correct the wrong one",
		"SignatureDoesNotMatch": "the secret key was rejected",
		"InvalidAccessKeyId":    "unknown access key",
		"AccessDenied":          "access denied: the access key needs permission to list, read, write and delete objects in the bucket",
		"NoSuchBucket":          "bucket " + s.Bucket + " does not exist: create it first",
	}
	if refused, is := errors.AsType[*s3Error](err); is && fixes[refused.Code] != "" {
		err = fmt.Errorf("%s (%w)", fixes[refused.Code], err)
	}
	return fmt.Errorf("store %s (%s): %w", s.Called, cmp.Or(s.Endpoint, "AWS"), err)
}

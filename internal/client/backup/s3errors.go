package backup

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"unicode"

	"github.com/minio/minio-go/v7"
)

// maxQuote is the maximum number of characters that an error quotes from a store's response.
const maxQuote = 500

// proxyError is the HTTP status with which a proxy refused a connection.
type proxyError int

func (e proxyError) Error() string {
	return fmt.Sprintf("the proxy responded with %d %s", int(e), http.StatusText(int(e)))
}

// responseIn returns the S3 error response in err, or the zero value if there is none.
func responseIn(err error) minio.ErrorResponse {
	response, _ := errors.AsType[minio.ErrorResponse](err)
	return response
}

// isBare reports whether a response had no S3 error document. minio-go then derives a code and a message from the
// status. The errors that minio-go raises itself have the request ID "minio".
func isBare(r minio.ErrorResponse) bool {
	return r.XMLName.Local == "" && r.StatusCode != 0 && r.RequestID != "minio"
}

// hasCode reports whether the store responded with the S3 error code.
func hasCode(err error, code string) bool {
	r := responseIn(err)
	return r.Code == code && !isBare(r)
}

// isUnexpectedSuccess reports whether a response had a 2xx status, but neither the expected result nor an S3 error.
func isUnexpectedSuccess(err error) bool {
	r := responseIn(err)
	return r.StatusCode/100 == 2 && isBare(r)
}

// isTemporary reports whether a retry may succeed.
func isTemporary(err error) bool {
	if r, is := errors.AsType[minio.ErrorResponse](err); is {
		return r.StatusCode >= 500 || r.StatusCode == http.StatusTooManyRequests || isUnexpectedSuccess(err) ||
			slices.Contains([]string{"InternalError", "ServiceUnavailable", "SlowDown", "RequestTimeout"}, r.Code)
	}
	if status, is := errors.AsType[proxyError](err); is {
		return status >= 500
	}
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	return !untrusted && !errors.Is(err, errResponseTooLarge)
}

// withoutURL returns the cause of a failed request, without the method and URL that net/http adds.
func withoutURL(err error) error {
	if u, is := err.(*url.Error); is {
		return u.Err
	}
	return err
}

// explain adds the name and endpoint of the store to an error, and advice for well-known causes. It keeps nil.
func (s S3) explain(err error) error {
	if err == nil {
		return nil
	}
	text := s.describe(err)
	if advice := s.advice(err); advice != "" {
		text = advice + " (" + text + ")"
	}
	where := cmp.Or(s.Endpoint, "AWS")
	if proxy, err := url.Parse(s.Proxy); err == nil && proxy.Host != "" {
		where += ", through the proxy " + proxy.Host
	}
	return explainedError{fmt.Sprintf("store %s (%s): %s", s.Called, where, text), err}
}

// describe returns the message of an error for users: with the S3 error code, with the real endpoint in place of the
// placeholder that minio-go knows, and without secrets.
func (s S3) describe(err error) string {
	text := withoutURL(err).Error()
	if response, isResponse := errors.AsType[minio.ErrorResponse](err); isResponse {
		quote := response.Code + ": " + response.Error()
		switch {
		case isUnexpectedSuccess(err):
			quote = "incomplete response"
		case isBare(response): // the body is omitted, because a proxy's error page may repeat the request's headers
			quote = fmt.Sprintf("%d %s", response.StatusCode, http.StatusText(response.StatusCode))
		}
		text = strings.TrimSuffix(text, response.Error()) + quote
	}
	if endpoint, err := url.Parse(s.endpoint()); err == nil {
		text = strings.ReplaceAll(text, placeholderHost, endpoint.Host)
	}
	return s.printable(text)
}

// explainedError replaces the message of an error.
type explainedError struct {
	message string
	cause   error
}

func (e explainedError) Error() string { return e.message }
func (e explainedError) Unwrap() error { return e.cause }

// printable removes the store's secrets and control characters from text that a server sent, and limits its length.
func (s S3) printable(text string) string {
	for _, secret := range []string{s.SecretKey, s.SessionToken} {
		if secret != "" {
			text = strings.ReplaceAll(text, secret, "…")
		}
	}
	runes := []rune(strings.Join(strings.FieldsFunc(text, func(r rune) bool { return !unicode.IsPrint(r) }), " "))
	if len(runes) > maxQuote {
		return string(runes[:maxQuote]) + "…"
	}
	return string(runes)
}

// advice returns the likely cause of an error and its fix, or "" if they are unknown.
func (s S3) advice(err error) string {
	response := responseIn(err)
	proxyStatus, _ := errors.AsType[proxyError](err)
	wrongName, isWrongName := errors.AsType[x509.HostnameError](err)
	_, unknownCA := errors.AsType[x509.UnknownAuthorityError](err)
	dnsErr, isDNSErr := errors.AsType[*net.DNSError](err)
	// A store's own 403 has an S3 error document or a request ID.
	forbiddenByProxy := s.Proxy != "" && response.StatusCode == http.StatusForbidden && isBare(response) &&
		response.RequestID == ""

	switch {
	case proxyStatus == http.StatusProxyAuthRequired || response.StatusCode == http.StatusProxyAuthRequired:
		return "the proxy requires a valid login: check proxy.credentials"
	case proxyStatus == http.StatusForbidden || forbiddenByProxy:
		return "the proxy denied the request: allow the store's host name and port in the proxy"
	case isBare(response) && response.Code == "NoSuchBucket": // minio-go derived the code from a plain 404
		return "the server did not respond like an S3 store: check endpoint, bucket and pathStyle"
	case unknownCA:
		return "the TLS certificate is not trusted: set ca to a file with the certificate of its CA"
	case s.VirtualHost && isWrongName && strings.HasPrefix(wrongName.Host, s.Bucket+"."):
		return "the TLS certificate does not cover the bucket's host name: set pathStyle: true"
	case s.VirtualHost && s.Endpoint != "" && isDNSErr && dnsErr.IsNotFound &&
		strings.HasPrefix(dnsErr.Name, s.Bucket+"."):
		return "the bucket's host name does not exist: check endpoint, or set pathStyle: true"
	case response.Region != "" && response.Region != s.Region &&
		(response.StatusCode == http.StatusMovedPermanently || response.StatusCode == http.StatusBadRequest):
		return fmt.Sprintf("the bucket is in region %s, not %s: set region: %[1]s", s.printable(response.Region),
			s.Region)
	}

	switch response.Code {
	case "RequestTimeTooSkewed":
		return "the clocks of this machine and the store differ by more than 15 minutes: correct the wrong one"
	case "SignatureDoesNotMatch":
		return "the secret key was rejected"
	case "InvalidAccessKeyId":
		return "unknown access key: check credentials.username, and set sessionToken if the key is temporary"
	case "ExpiredToken", "InvalidToken", "InvalidTokenId":
		return "the session token is invalid or has expired: renew the credentials and run \"kubewright apply\""
	case "AccessDenied":
		return "access denied: the access key or role needs permission to list, read, write and delete objects in " +
			"the bucket"
	case "NoSuchBucket":
		return "bucket " + s.Bucket + " does not exist: create it first"
	case "SecondLevelDomainForbidden", "VirtualHostDomainRequired", "PathStyleDomainForbidden":
		return "the store requires the bucket name in the host name: set pathStyle: false"
	}
	return ""
}

package backup

import (
	"net/http"
	"net/url"
	"strings"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/signer"
)

// placeholderHost is the endpoint that minio-go is given for every store. With the real name, minio-go would replace
// an AWS endpoint with one from its own table of regions, which firewalls may not allow, and would refuse Google's
// regional endpoints.
const placeholderHost = "s3.invalid"

// placeholderKeys returns keys that make minio-go add the headers of a signed request, such as the body's digest.
func placeholderKeys() *credentials.Credentials {
	return credentials.NewStaticV4("placeholder", "placeholder", "")
}

// hostTransport sends minio-go's requests to the store's real host. It also signs them, because the signature covers
// the host name.
type hostTransport struct {
	host, region string
	keys         *credentials.Credentials
	next         http.RoundTripper
}

// signedHost returns the endpoint's host without a default port. Proxies remove such a port, which would invalidate
// the signature.
func signedHost(endpoint *url.URL) string {
	if endpoint.Scheme == "https" {
		return strings.TrimSuffix(endpoint.Host, ":443")
	}
	return strings.TrimSuffix(endpoint.Host, ":80")
}

func (t hostTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	keys, err := t.keys.GetWithContext(&credentials.CredContext{Context: r.Context()})
	if err != nil {
		return nil, err
	}
	r = r.Clone(r.Context())
	r.URL.Host = strings.TrimSuffix(r.URL.Host, placeholderHost) + t.host // keeps the bucket of a virtual host
	r.Host = r.URL.Host
	r.Header.Del("Authorization")
	return t.next.RoundTrip(signer.SignV4(*r, keys.AccessKeyID, keys.SecretAccessKey, keys.SessionToken, t.region))
}

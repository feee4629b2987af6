package backup

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

// metadataTimeout limits each request to the instance metadata service.
const metadataTimeout = 3 * time.Second

// S3Keys are temporary credentials for a store. They are secret.
type S3Keys struct {
	AccessKey    string `json:"accessKey"`
	SecretKey    string `json:"secretKey"`
	SessionToken string `json:"sessionToken"`
}

// WithKeys returns a copy of the store that uses the keys instead of an instance role.
func (s S3) WithKeys(k S3Keys) S3 {
	s.InstanceRole = false
	s.AccessKey = k.AccessKey
	s.SecretKey = k.SecretKey
	s.SessionToken = k.SessionToken
	return s
}

// Keys returns the credentials that this machine currently uses for the store.
func (s S3) Keys(ctx context.Context) (S3Keys, error) {
	source, err := s.credentials(ctx)
	if err != nil {
		return S3Keys{}, s.explain(err)
	}
	v, err := source.GetWithContext(&credentials.CredContext{Context: ctx})
	return S3Keys{v.AccessKeyID, v.SecretAccessKey, v.SessionToken}, s.explain(err)
}

// credentials returns the one source of credentials that the settings name. There is no fallback to another source.
// The credentials of an instance role are renewed before they expire.
func (s S3) credentials(ctx context.Context) (*credentials.Credentials, error) {
	if !s.InstanceRole {
		return credentials.NewStaticV4(s.AccessKey, s.SecretKey, s.SessionToken), nil
	}

	address := cmp.Or(s.network.metadata, credentials.DefaultIAMRoleEndpoint)
	// The instance metadata service is local to this machine, so its requests must not go through a proxy.
	direct := s.network.roundTripper(&http.Transport{Proxy: nil, DisableKeepAlives: true})
	role := credentials.New(&credentials.IAM{Endpoint: address,
		Client: &http.Client{Timeout: metadataTimeout, Transport: metadataTransport{address, direct}}})
	// Fetch the credentials now, so that a missing role is reported as such and not as a failed request to the store.
	if err := retry(ctx, func() error {
		_, err := role.GetWithContext(&credentials.CredContext{Context: ctx})
		return err
	}); err != nil {
		return nil, fmt.Errorf("the instance metadata service returned no credentials (%s): attach an IAM role to "+
			"this machine, or replace instanceRole with credentials", s.printable(withoutURL(err).Error()))
	}
	return role, nil
}

// metadataTransport sends requests only to the metadata service. Redirects and AWS_* environment variables could
// otherwise lead minio-go to another source of credentials.
type metadataTransport struct {
	address string
	next    http.RoundTripper
}

func (t metadataTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Scheme+"://"+r.URL.Host != t.address {
		return nil, fmt.Errorf("%s is not the metadata service", r.URL.Host)
	}
	response, err := t.next.RoundTrip(r)
	if err == nil {
		response.Body = &limitedBody{response.Body, maxResponse}
	}
	return response, err
}

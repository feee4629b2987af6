package backup

import (
	"cmp"
	"context"
	"io"
	"net/url"
	"path"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
)

const (
	// tries is the maximum number of attempts for a request that fails temporarily.
	tries = 4
	// cleanupTime limits the removal of a failed upload.
	cleanupTime = 15 * time.Second
)

// s3Client sends requests to the bucket of a store.
type s3Client struct {
	store S3
	api   *minio.Core
}

// withClient calls use with a client for the store. It adds the store's name, and advice, to any error.
//
// minio-go gets only a placeholder host and placeholder keys, because it rewrites or refuses some real endpoints.
// hostTransport inserts the real host and signs each request.
func (s S3) withClient(ctx context.Context, use func(*s3Client) error) error {
	transport, err := s.transport()
	if err != nil {
		return s.explain(err)
	}
	defer transport.client.CloseIdleConnections()

	endpoint, err := url.Parse(s.endpoint())
	if err != nil {
		return s.explain(err)
	}

	keys, err := s.credentials(ctx)
	if err != nil {
		return s.explain(err)
	}
	lookup := minio.BucketLookupPath
	if s.VirtualHost {
		lookup = minio.BucketLookupDNS
	}

	api, err := minio.NewCore(placeholderHost, &minio.Options{
		Secure: endpoint.Scheme == "https", Region: s.Region, Creds: placeholderKeys(), BucketLookup: lookup,
		Transport: hostTransport{host: signedHost(endpoint), region: s.Region, keys: keys, next: transport},
		// Make a single attempt. minio-go does not retry a response that breaks off, so this package retries by itself.
		MaxRetries: 1,
	})
	if err != nil {
		return s.explain(err)
	}
	return s.explain(use(&s3Client{store: s, api: api}))
}

// endpoint returns the URL of the service.
func (s S3) endpoint() string {
	domain := "amazonaws.com"
	if strings.HasPrefix(s.Region, "cn-") {
		domain += ".cn"
	}
	return cmp.Or(s.Endpoint, "https://s3."+s.Region+"."+domain)
}

// retry calls attempt until it succeeds, fails permanently or has used up its tries.
func retry(ctx context.Context, attempt func() error) error {
	for try := 1; ; try++ {
		err := attempt()
		if err == nil || !isTemporary(err) || try == tries {
			return err
		}
		select {
		case <-time.After(time.Duration(try) * time.Second):
		case <-ctx.Done():
			return err
		}
	}
}

// list returns the names of the objects directly below the store's prefix.
func (c *s3Client) list(ctx context.Context) (names []string, err error) {
	options := minio.ListObjectsOptions{FetchOwner: new(false)}
	if c.store.Prefix != "" {
		options.Prefix = path.Clean(c.store.Prefix) + "/"
	}

	err = retry(ctx, func() error {
		names = nil // discard the partial result of a failed attempt
		for object := range c.api.ListObjectsIter(ctx, c.store.Bucket, options) {
			if object.Err != nil {
				return object.Err
			}
			names = append(names, strings.TrimPrefix(object.Key, options.Prefix))
		}
		return ctx.Err() // a cancelled listing ends early without an error
	})
	return names, err
}

// open starts a download. It does not retry.
func (c *s3Client) open(ctx context.Context, key string) (io.ReadCloser, error) {
	body, _, _, err := c.api.GetObject(ctx, c.store.Bucket, key, minio.GetObjectOptions{})
	return body, err
}

// read returns the content of an object of at most maxResponse bytes.
func (c *s3Client) read(ctx context.Context, key string) (content []byte, err error) {
	err = retry(ctx, func() error {
		body, err := c.open(ctx, key)
		if err != nil {
			return err
		}
		defer func() { _ = body.Close() }()
		content, err = io.ReadAll(body)
		return err
	})
	return content, err
}

// delete removes an object. A missing object is not an error.
func (c *s3Client) delete(ctx context.Context, key string) error {
	return retry(ctx, func() error {
		err := c.api.RemoveObject(ctx, c.store.Bucket, key, minio.RemoveObjectOptions{})
		// AWS responds with 204 in any case. Other stores respond with 200, or with 404 if the object is missing.
		if hasCode(err, "NoSuchKey") || isUnexpectedSuccess(err) {
			return nil
		}
		return err
	})
}

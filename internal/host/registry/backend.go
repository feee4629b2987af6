package registry

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	"github.com/google/go-containerregistry/pkg/v1/types"
)

// maxManifest is the manifest size limit of distribution, in bytes.
const maxManifest = 4 << 20

// manifestTypes lists all manifest media types that distribution stores.
const manifestTypes = string(types.OCIManifestSchema1 + "," + types.OCIImageIndex + "," +
	types.DockerManifestSchema2 + "," + types.DockerManifestList)

// backend is a client for the storage of this host or of a peer. It does not log in or retry.
type backend struct {
	host      string
	url       *url.URL
	transport *http.Transport
}

// responseError is an unsuccessful HTTP response.
type responseError struct {
	status int
	body   []byte
}

func (e responseError) Error() string {
	return fmt.Sprintf("%s: %s", http.StatusText(e.status), bytes.TrimSpace(e.body))
}

func notFound(err error) bool {
	refused, _ := errors.AsType[responseError](err)
	return refused.status == http.StatusNotFound
}

func manifestPath(repository, reference string) string {
	return "/v2/" + repository + "/manifests/" + reference
}

func blobPath(repository, digest string) string { return "/v2/" + repository + "/blobs/" + digest }

// content is the body of a request.
type content struct {
	mediaType string
	io.Reader
}

// do sends a request and, if it succeeds and read is not nil, passes the response to read.
func (b backend) do(ctx context.Context, method, path string, body content, read func(*http.Response) error) error {
	request, err := http.NewRequestWithContext(ctx, method, b.url.String()+path, body.Reader)
	if err != nil {
		return err
	}
	request.Header.Set("Accept", manifestTypes)
	request.Header.Set("Content-Type", body.mediaType)
	request.Header["Idempotency-Key"] = nil // lets net/http retry if an idle connection was closed
	response, err := b.transport.RoundTrip(request)
	if err != nil {
		return fmt.Errorf("%s: %w", b.host, err)
	}
	defer func() { _ = response.Body.Close() }()

	if response.StatusCode >= http.StatusMultipleChoices {
		errorBody, _ := io.ReadAll(io.LimitReader(response.Body, 64<<10)) // on failure, report the status alone
		return fmt.Errorf("%s: %w", b.host, responseError{status: response.StatusCode, body: errorBody})
	}
	if read == nil {
		return nil
	}
	return read(response)
}

var errTooLarge = errors.New("the response is too large")

// readResponse returns the body of a response, or an error if it is larger than limit bytes.
func (b backend) readResponse(r *http.Response, limit int64) ([]byte, error) {
	body, err := io.ReadAll(io.LimitReader(r.Body, limit+1))
	if int64(len(body)) > limit {
		return nil, fmt.Errorf("%s: %w: the limit is %d MiB", b.host, errTooLarge, limit>>20)
	}
	return body, err
}

func (b backend) has(ctx context.Context, path string) bool {
	return b.do(ctx, http.MethodHead, path, content{}, nil) == nil
}

// call sends a JSON request to a peer and decodes the response.
func (b backend) call(ctx context.Context, path string, question any) (answer listing, err error) {
	text, err := json.Marshal(question)
	if err != nil {
		return answer, err
	}

	err = b.do(ctx, http.MethodPost, path, content{"application/json", bytes.NewReader(text)},
		func(r *http.Response) error {
			body, err := b.readResponse(r, maxListing)
			if err != nil {
				return err
			}
			return json.Unmarshal(body, &answer)
		})
	return answer, err
}

func (b backend) manifest(ctx context.Context, path string) (m manifest, err error) {
	err = b.do(ctx, http.MethodGet, path, content{}, func(r *http.Response) (err error) {
		m.mediaType = r.Header.Get("Content-Type")
		m.raw, err = b.readResponse(r, maxManifest)
		return err
	})
	return m, err
}

// putManifest stores a manifest. It fails unless the backend has everything that the manifest references.
func (b backend) putManifest(ctx context.Context, path string, m manifest) error {
	return b.do(ctx, http.MethodPut, path, content{m.mediaType, bytes.NewReader(m.raw)}, nil)
}

// putBlob uploads a blob. It fails unless the content matches digest.
func (b backend) putBlob(ctx context.Context, repository, digest string, blob io.Reader) error {
	return b.do(ctx, http.MethodPost, blobPath(repository, "uploads/"), content{}, func(r *http.Response) error {
		upload := r.Header.Get("Location")
		err := b.do(ctx, http.MethodPut, upload+"&digest="+digest, content{"application/octet-stream", blob}, nil)
		if err != nil { // cancel, or retries would fill the disk; distribution purges any that remain
			// get the current upload URL, which encodes its size
			_ = b.do(ctx, http.MethodGet, upload, content{}, func(r *http.Response) error {
				return b.do(ctx, http.MethodDelete, r.Header.Get("Location"), content{}, nil)
			})
		}
		return err
	})
}

// pinPrefix is the prefix of the internal tags that protect manifests pushed by digest from garbage collection.
const pinPrefix = "_sha256-"

// storagePath returns the API path of the tag that represents k in the storage.
func (k key) storagePath() string {
	return manifestPath(k.Repository, strings.Replace(k.Reference, "sha256:", pinPrefix, 1))
}

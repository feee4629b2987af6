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

// maxManifest is distribution's limit, in bytes.
const maxManifest = 4 << 20

// manifestTypes are all that distribution stores.
const manifestTypes = string(types.OCIManifestSchema1 + "," + types.OCIImageIndex + "," +
	types.DockerManifestSchema2 + "," + types.DockerManifestList)

// backend is the storage of one host, this one or a peer. Unlike a client for users, it neither logs in nor retries.
type backend struct {
	host      string
	url       *url.URL
	transport *http.Transport
}

// refusedError is an answer of a backend that is no success.
type refusedError struct {
	status int
	body   []byte
}

func (e refusedError) Error() string {
	return fmt.Sprintf("%s: %s", http.StatusText(e.status), bytes.TrimSpace(e.body))
}

func notFound(err error) bool {
	refused, _ := errors.AsType[refusedError](err)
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

// do sends a request. Read, which may be nil, gets an answer that is a success.
func (b backend) do(ctx context.Context, method, path string, body content, read func(*http.Response) error) error {
	r, err := http.NewRequestWithContext(ctx, method, b.url.String()+path, body.Reader)
	if err != nil {
		return err
	}
	r.Header.Set("Accept", manifestTypes)
	r.Header.Set("Content-Type", body.mediaType)
	r.Header["Idempotency-Key"] = nil // it is sent again if an idle connection turns out to be closed
	answer, err := b.transport.RoundTrip(r)
	if err != nil {
		return fmt.Errorf("%s: %w", b.host, err)
	}
	defer func() { _ = answer.Body.Close() }()
	if answer.StatusCode >= http.StatusMultipleChoices {
		said, _ := io.ReadAll(io.LimitReader(answer.Body, 64<<10)) // the status has to do without
		return fmt.Errorf("%s: %w", b.host, refusedError{answer.StatusCode, said})
	}
	if read == nil {
		return nil
	}
	return read(answer)
}

var errTooLarge = errors.New("the answer is too large")

// readAnswer returns the body of an answer, or an error if it has more than limit bytes.
func (b backend) readAnswer(r *http.Response, limit int64) ([]byte, error) {
	body, err := io.ReadAll(io.LimitReader(r.Body, limit+1))
	if int64(len(body)) > limit {
		return nil, fmt.Errorf("%s: %w: the limit is %d MiB", b.host, errTooLarge, limit>>20)
	}
	return body, err
}

func (b backend) has(ctx context.Context, path string) bool {
	return b.do(ctx, http.MethodHead, path, content{}, nil) == nil
}

// call sends JSON to a peer, and reads its answer.
func (b backend) call(ctx context.Context, path string, question any) (answer listing, err error) {
	text, err := json.Marshal(question)
	if err != nil {
		return answer, err
	}
	err = b.do(ctx, http.MethodPost, path, content{"application/json", bytes.NewReader(text)},
		func(r *http.Response) error {
			body, err := b.readAnswer(r, maxListing)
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
		m.raw, err = b.readAnswer(r, maxManifest)
		return err
	})
	return m, err
}

// putManifest fails unless the backend has all that the manifest refers to.
func (b backend) putManifest(ctx context.Context, path string, m manifest) error {
	return b.do(ctx, http.MethodPut, path, content{m.mediaType, bytes.NewReader(m.raw)}, nil)
}

// putBlob fails unless the blob has the digest.
func (b backend) putBlob(ctx context.Context, repository, digest string, blob io.Reader) error {
	return b.do(ctx, http.MethodPost, blobPath(repository, "uploads/"), content{}, func(r *http.Response) error {
		upload := r.Header.Get("Location")
		err := b.do(ctx, http.MethodPut, upload+"&digest="+digest, content{"application/octet-stream", blob}, nil)
		if err != nil { // or attempts would fill the disk; what this misses, distribution purges
			_ = b.do(ctx, http.MethodGet, upload, content{}, func(r *http.Response) error { // its URL has its size
				return b.do(ctx, http.MethodDelete, r.Header.Get("Location"), content{}, nil)
			})
		}
		return err
	})
}

// pinPrefix begins the tags by which the storage keeps the manifests of digests from garbage collection.
const pinPrefix = "_sha256-"

// stored is the path of a key's tag in the storage.
func (k key) stored() string {
	return manifestPath(k.Repository, strings.Replace(k.Reference, "sha256:", pinPrefix, 1))
}

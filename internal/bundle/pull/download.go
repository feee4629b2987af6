package pull

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"time"

	"github.com/gofrs/flock"
	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/bundle/pull/signature"
)

// maxFile is the size limit in bytes for a download or a binary. The largest upstream file is about a fifth of this
// size.
const maxFile = 1 << 30

const adviceIfChanged = "; try again, and if the error persists, check the mirror or proxy"

// verificationError returns the error for a download that failed verification.
func verificationError(what string, why error) error {
	advice := adviceIfChanged
	if errors.Is(why, signature.ErrKeyExpired) { // the download is intact, and the error has its own advice
		advice = ""
	}
	return fmt.Errorf("verification failed for %s: %w%s", what, why, advice)
}

// download fetches the blob with digest want into the store, unless it is already there. It resumes a partial download.
func (c *client) download(ctx context.Context, store *bundle.Store, address string, want v1.Hash) error {
	if want.Algorithm != "sha256" {
		return verificationError(address, errors.New("it has no SHA-256 digest"))
	}
	partial := store.DownloadPath(want)
	lock := flock.New(partial) // images share layers, and other commands may use the store
	if _, err := lock.TryLockContext(ctx, 20*time.Millisecond); err != nil {
		return err
	}
	defer func() { _ = lock.Close() }()

	info, err := os.Stat(store.BlobPath(want))
	isIntact := err == nil && store.Check(want, info.Size()) == nil
	if !isIntact {
		f, err := os.OpenFile(partial, os.O_RDWR|os.O_APPEND, 0) // taking the lock has created the file
		if err != nil {
			return err
		}
		defer f.Close()
		if err := c.fill(ctx, f, address, want); err != nil {
			return err
		}
		if _, _, err := store.Put(io.NewSectionReader(f, 0, maxFile)); err != nil {
			return err
		}
	}
	return os.RemoveAll(partial)
}

// fill downloads the remainder of the partial file f, with retries, and verifies its digest. If the digest is wrong,
// fill empties f. It then starts over once if f had content at the start, and otherwise fails.
func (c *client) fill(ctx context.Context, f *os.File, address string, want v1.Hash) error {
	initialSize, err := f.Seek(0, io.SeekEnd)
	if err != nil {
		return err
	}
	size := initialSize
	largestSize := initialSize
	err = c.retry(ctx, address, func() (progressed bool, err error) {
		size, err = c.downloadRest(ctx, f, address, size, want)
		progressed = size > largestSize
		largestSize = max(size, largestSize)
		return progressed, err
	})
	if err != nil {
		return err
	}

	got, _, err := v1.SHA256(io.NewSectionReader(f, 0, maxFile))
	if err != nil || got == want {
		return err
	}
	if err := f.Truncate(0); err != nil {
		return err
	}
	if initialSize > 0 { // the bytes from an earlier pull may be the corrupt ones
		return c.fill(ctx, f, address, want)
	}
	return verificationError(address, fmt.Errorf("its digest is %s, expected %s", got, want))
}

// downloadRest makes one request for the bytes after the first size bytes, appends them to f, and returns the new size
// of f. It returns io.ErrUnexpectedEOF if the response is incomplete.
func (c *client) downloadRest(ctx context.Context, f *os.File, address string, size int64,
	want v1.Hash) (int64, error) {
	header := http.Header{}
	if size > 0 {
		header.Set("Range", fmt.Sprintf("bytes=%d-", size))
	}

	err := c.get(ctx, address, header, func(r *http.Response, body io.Reader) error {
		var rangeStart, rangeEnd, total int64 // all 0 if the server ignores Range and resends the whole file
		if r.StatusCode == http.StatusPartialContent {
			_, _ = fmt.Sscanf(r.Header.Get("Content-Range"), "bytes %d-%d/%d", &rangeStart, &rangeEnd, &total)
		}

		// Drop the bytes that the server sends again. If its range starts after the end of f, bytes are missing, which
		// the caller's digest check detects.
		size = max(0, min(size, rangeStart))
		if err := f.Truncate(size); err != nil {
			return err
		}

		n, err := io.Copy(f, io.LimitReader(body, maxFile-size))
		size += n
		if err == nil && size < min(total, maxFile) {
			return io.ErrUnexpectedEOF
		}

		// A response delimited only by closing the connection looks complete even when it is truncated, so only the
		// wanted digest can show whether f is complete.
		lengthUnknown := r.Close && r.ContentLength < 0 && len(r.TransferEncoding) == 0 && total == 0
		if err == nil && lengthUnknown {
			if got, _, _ := v1.SHA256(io.NewSectionReader(f, 0, maxFile)); got != want {
				return io.ErrUnexpectedEOF
			}
		}
		return err
	})
	if errors.Is(err, statusError(http.StatusRequestedRangeNotSatisfiable)) { // f is already complete
		err = nil
	}
	return size, err
}

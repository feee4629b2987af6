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
)

// maxFile is how many bytes a download or a binary may have. Upstream's largest have a fifth of it.
const maxFile = 1 << 30

const adviceIfChanged = "; pull again, and if it stays so, check the mirror or proxy"

// refused is the error for something that failed its verification.
func refused(what string, why error) error {
	return fmt.Errorf("refused %s: %w%s", what, why, adviceIfChanged)
}

// download puts the blob with a digest into the store, unless it is there. It resumes what an earlier one left.
func (c *client) download(ctx context.Context, store *bundle.Store, address string, want v1.Hash) error {
	if want.Algorithm != "sha256" {
		return refused(address, errors.New("it has no SHA-256 digest"))
	}
	partial := store.DownloadPath(want)
	lock := flock.New(partial) // images share layers, and commands share the store
	if _, err := lock.TryLockContext(ctx, 20*time.Millisecond); err != nil {
		return err
	}
	defer func() { _ = lock.Close() }()
	if i, err := os.Stat(store.BlobPath(want)); err != nil || store.Check(want, i.Size()) != nil {
		f, err := os.OpenFile(partial, os.O_RDWR|os.O_APPEND, 0)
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

// fill completes a file. It leaves it empty if it has another digest then.
func (c *client) fill(ctx context.Context, f *os.File, address string, want v1.Hash) error {
	earlier, err := f.Seek(0, io.SeekEnd)
	if err != nil {
		return err
	}
	has, most := earlier, earlier
	err = c.retry(ctx, address, func() (further bool, err error) {
		has, err = c.rest(ctx, f, address, has, want)
		further, most = has > most, max(has, most)
		return further, err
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
	if earlier > 0 { // the fault may be in what an earlier pull left
		return c.fill(ctx, f, address, want)
	}
	return refused(address, fmt.Errorf("its digest is %s, expected %s", got, want))
}

// rest asks once for what follows the bytes that a file has, and returns how many it has then.
func (c *client) rest(ctx context.Context, f *os.File, address string, has int64, want v1.Hash) (int64, error) {
	h := http.Header{}
	if has > 0 {
		h.Set("Range", fmt.Sprintf("bytes=%d-", has))
	}
	err := c.get(ctx, address, h, func(r *http.Response, body io.Reader) error {
		var from, to, total int64 // all 0 from a server without ranges, which sends everything again
		if r.StatusCode == http.StatusPartialContent {
			_, _ = fmt.Sscanf(r.Header.Get("Content-Range"), "bytes %d-%d/%d", &from, &to, &total)
		}
		has = max(0, min(has, from)) // the digest shows a range that begins too late
		if err := f.Truncate(has); err != nil {
			return err
		}
		n, err := io.Copy(f, io.LimitReader(body, maxFile-has))
		if has += n; err == nil && has < min(total, maxFile) {
			return io.ErrUnexpectedEOF
		}
		// An answer that ends by closing the connection looks whole wherever it is cut.
		if err == nil && r.Close && r.ContentLength < 0 && len(r.TransferEncoding) == 0 && total == 0 {
			if got, _, _ := v1.SHA256(io.NewSectionReader(f, 0, maxFile)); got != want {
				return io.ErrUnexpectedEOF
			}
		}
		return err
	})
	if errors.Is(err, statusError(http.StatusRequestedRangeNotSatisfiable)) { // nothing follows
		err = nil
	}
	return has, err
}

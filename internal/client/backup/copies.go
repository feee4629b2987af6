package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/opencontainers/go-digest"

	"github.com/kubewright/kubewright/internal/base/lists"
)

// maxCopySize limits the file of a backup that a worker lists or receives. It is twice etcd's largest advised database.
const maxCopySize = 16 << 30

// Plausible reports whether metadata from a source that is not trusted may be used to name and download a file.
func (i Info) Plausible() bool { return validName(i.Name) && i.Size > 0 && i.Size <= maxCopySize }

// SurplusCopies returns the backups that a worker or the workstation need not keep. They keep the newest three, and the
// newest of each of three hours and two days, so that a few backups of a damaged cluster do not replace all good ones.
func SurplusCopies(all []Info) []Info {
	const newestKept = 3
	all = Newest(all)
	scheduled := lists.Map(all, func(i Info) Info { return Info{Name: i.Name, Time: i.Time, Revision: i.Revision} })
	expired := Retention{Hourly: 3, Daily: 2}.Expired(scheduled)
	return lists.Filter(all[min(len(all), newestKept):], func(i Info) bool {
		return slices.ContainsFunc(expired, func(e Info) bool { return e.Name == i.Name })
	})
}

// Receive stores a copy of the backup whose file write produces. Nothing is kept if the file does not match i.
func (d Directory) Receive(ctx context.Context, i Info, write func(io.Writer) error) error {
	to, err := d.create()
	if err != nil {
		return err
	}
	defer func() { _ = to.Close() }()

	if err := i.Download(to, write); err != nil {
		return errors.Join(err, os.Remove(to.Name()))
	}
	return d.adopt(ctx, i, to)
}

// Download passes the backup's file from write on to w, and verifies its digest. It stops a source that sends more than
// the size in the metadata.
func (i Info) Download(w io.Writer, write func(io.Writer) error) error {
	sum := digest.SHA256.Digester()
	bounded := &boundedWriter{to: io.MultiWriter(w, sum.Hash()), left: i.Size}
	err := write(bounded)
	switch {
	case bounded.failure != nil: // write may have reworded it
		return SaveError{Backup: i.Name, Err: bounded.failure}
	case err != nil:
		return err
	}
	if got := sum.Digest().String(); got != i.Digest {
		return fmt.Errorf("the copy of %s is corrupt: its digest is %s, expected %s", i.Name, got, i.Digest)
	}
	return nil
}

// SaveError reports that the receiver of a download could not store it. The source is not at fault.
type SaveError struct {
	Backup string
	Err    error
}

func (e SaveError) Error() string { return fmt.Sprintf("cannot save backup %s: %v", e.Backup, e.Err) }

func (e SaveError) Unwrap() error { return e.Err }

// boundedWriter fails a write that exceeds the number of bytes that are left.
type boundedWriter struct {
	to      io.Writer
	left    int64
	failure error // of to
}

func (w *boundedWriter) Write(b []byte) (int, error) {
	w.left -= int64(len(b))
	if w.left < 0 {
		return 0, errors.New("the copy is corrupt: it is larger than its metadata states")
	}
	n, err := w.to.Write(b)
	w.failure = cmp.Or(w.failure, err)
	return n, err
}

// NewestLocal returns the newest backup in the host's directory that "newest" may select, or nil if there is none.
func (h Host) NewestLocal(ctx context.Context) (*Info, error) {
	all, err := h.selectable(ctx, Directory(h.Directory))
	if err != nil || len(all) == 0 {
		return nil, err
	}
	return &Newest(all)[0], nil
}

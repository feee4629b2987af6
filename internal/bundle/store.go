package bundle

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/gofrs/flock"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/renameio/v2"

	"github.com/kubewright/kubewright/internal/base/limited"
)

// Store is a directory that holds bundles. Its methods may be called from several goroutines and processes at once.
type Store struct {
	dir string
	// Notice, if not nil, receives a message for the user when the store has to wait for a lock.
	Notice func(message string)
}

// DefaultDir returns the default bundle store directory, following the XDG Base Directory Specification.
func DefaultDir() string {
	data := os.Getenv("XDG_DATA_HOME")
	if home, err := os.UserHomeDir(); data == "" && err == nil {
		data = filepath.Join(home, ".local", "share")
	}
	data = cmp.Or(data, "/var/lib")
	return filepath.Join(data, "kubewright", "bundles")
}

// Open returns the store in dir. The directory need not exist; it is created on the first write.
func Open(dir string) (*Store, error) {
	abs, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	layout, err := limited.ReadFile(filepath.Join(abs, layoutFile), limited.Settings)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		// Without a layout file, accept only a directory that is missing or empty, or holds a partly created store.
		if entries, err := os.ReadDir(abs); err == nil && len(entries) > 0 && !onlyStoreFiles(entries) {
			return nil, fmt.Errorf(
				"%s is not empty and is not an OCI image layout; specify an empty or new directory", abs)
		}
	case err != nil:
		return nil, fmt.Errorf("opening the store: %w", err)
	default:
		var parsed struct {
			Version string `json:"imageLayoutVersion"`
		}
		if err := json.Unmarshal(layout, &parsed); err != nil || !strings.HasPrefix(parsed.Version, "1.") {
			return nil, fmt.Errorf("%s is not a version 1 OCI image layout (its oci-layout file contains %q)", abs,
				strings.TrimSpace(string(layout)))
		}
	}
	return &Store{dir: abs}, nil
}

// onlyStoreFiles reports whether all entries are files of a store, possibly one that another process is still creating.
func onlyStoreFiles(entries []os.DirEntry) bool {
	for _, e := range entries {
		switch e.Name() {
		case "blobs", "unfinished", "builds", collectedDir, layoutFile, indexFile, lockFile, indexLockFile:
		case "lost+found": // the store is the root of a file system
		case ".DS_Store": // macOS's Finder writes this file into directories that it shows
		default:
			return false
		}
	}
	return true
}

const (
	layoutFile    = "oci-layout"
	layoutContent = `{"imageLayoutVersion":"1.0.0"}`
	indexFile     = "index.json"
	lockFile      = "lock"       // shared for adding, exclusive for removing
	indexLockFile = "index.lock" // held while index.json is replaced
)

// Dir returns the directory of the store.
func (s *Store) Dir() string { return s.dir }

// Builds returns the directory in which package build keeps its build records.
func (s *Store) Builds() string { return filepath.Join(s.dir, "builds") }

// create initializes the directory as an empty OCI image layout, unless it is one already.
func (s *Store) create(ctx context.Context) error {
	if _, err := os.Stat(filepath.Join(s.dir, layoutFile)); err == nil {
		return nil
	}

	// Another process may be creating the store at the same time.
	release, err := s.lock(ctx, indexLockFile, exclusiveLock, "another command is writing the index of")
	if err != nil {
		return err
	}
	defer release()

	// Write the index before the layout file: once that file exists, a missing index counts as lost rather than empty.
	if _, err := os.Stat(filepath.Join(s.dir, indexFile)); err != nil {
		var noBundles []*Bundle
		empty, err := json.MarshalIndent(rootIndex(noBundles), "", "  ")
		if err != nil {
			return err
		}
		if err := s.writeFile(filepath.Join(s.dir, indexFile), empty); err != nil {
			return fmt.Errorf("creating the store: %w", err)
		}
	}
	return s.writeFile(filepath.Join(s.dir, layoutFile), []byte(layoutContent))
}

// writeFile atomically replaces a file in the store. If the process is killed, Prune removes the temporary file.
func (s *Store) writeFile(path string, content []byte) error {
	if err := renameio.WriteFile(path, content, 0o644, renameio.WithTempDir(s.unfinished())); err != nil {
		return err
	}
	return syncDir(filepath.Dir(path))
}

// WriteNote writes a build record to the Builds directory. The caller must hold the lock from Add.
func (s *Store) WriteNote(name string, content []byte) error {
	return s.writeFile(filepath.Join(s.Builds(), name), content)
}

func (s *Store) unfinished() string { return filepath.Join(s.dir, "unfinished") }

// BlobPath returns the path of the blob with digest h, whether or not it exists.
func (s *Store) BlobPath(h v1.Hash) string { return filepath.Join(s.dir, "blobs", h.Algorithm, h.Hex) }

// Add takes a shared lock that prevents other commands from removing blobs until release is called. A writer must hold
// it from before its first blob until the index or record that references the blobs is written.
func (s *Store) Add(ctx context.Context) (release func(), err error) {
	for _, d := range []string{filepath.Join(s.dir, "blobs", "sha256"), s.unfinished(), s.Builds()} {
		if err := os.MkdirAll(d, 0o755); err != nil {
			return nil, fmt.Errorf("creating the store: %w", err)
		}
	}

	release, err = s.lock(ctx, lockFile, sharedLock, "another command is pruning")
	if err != nil {
		return nil, err
	}
	if err := s.create(ctx); err != nil {
		release()
		return nil, err
	}
	return release, nil
}

// readLock takes a shared lock that prevents other commands from removing blobs. A read-only store is read without a
// lock.
func (s *Store) readLock(ctx context.Context) (release func(), err error) {
	if f, err := os.OpenFile(filepath.Join(s.dir, lockFile), os.O_RDWR, 0); err != nil {
		return func() {}, nil
	} else if err := f.Close(); err != nil {
		return nil, err
	}
	return s.lock(ctx, lockFile, sharedLock, "another command is pruning")
}

// lockMode states whether other commands may hold a lock at the same time.
type lockMode int

const (
	exclusiveLock lockMode = iota
	sharedLock
)

// lock locks the named file in the store, and returns the function that unlocks it. If the lock is taken, it shows the
// user busyMessage, followed by the store's directory, and waits until the lock is free or ctx ends.
func (s *Store) lock(ctx context.Context, name string, mode lockMode, busyMessage string) (func(), error) {
	l := flock.New(filepath.Join(s.dir, name))
	try := l.TryLock
	wait := l.TryLockContext
	if mode == sharedLock {
		try = l.TryRLock
		wait = l.TryRLockContext
	}

	held, err := try()
	if err == nil && !held {
		s.notice(fmt.Sprintf("waiting: %s %s", busyMessage, s.dir))
		held, err = wait(ctx, 50*time.Millisecond)
	}
	if err != nil || !held {
		return nil, fmt.Errorf("locking the store %s: %w", s.dir, err)
	}
	return func() { _ = l.Close() }, nil
}

func (s *Store) notice(message string) {
	if s.Notice != nil {
		s.Notice(message)
	}
}

// Put stores the content of r as a blob and returns its digest and size in bytes. The caller must hold the lock from
// Add.
func (s *Store) Put(r io.Reader) (v1.Hash, int64, error) { return s.putAs(r, v1.Hash{}) }

// putAs stores the content of r if its digest matches want, or if want is empty. In either case it returns the actual
// digest and the size in bytes. A mismatch is not an error: the caller must compare the digests.
func (s *Store) putAs(r io.Reader, want v1.Hash) (v1.Hash, int64, error) {
	f, err := os.CreateTemp(s.unfinished(), "blob-")
	if err != nil {
		return v1.Hash{}, 0, fmt.Errorf("storing a blob: %w", err)
	}
	defer func() {
		_ = f.Close()
		_ = os.Remove(f.Name())
	}()

	sum := sha256.New()
	size, err := io.Copy(io.MultiWriter(f, sum), r)
	if err != nil {
		return v1.Hash{}, 0, fmt.Errorf("storing a blob: %w", err)
	}

	digest := v1.Hash{Algorithm: "sha256", Hex: hex.EncodeToString(sum.Sum(nil))}
	mismatch := want != (v1.Hash{}) && digest != want
	if mismatch || s.Check(digest, size) == nil {
		return digest, size, nil // the content is unwanted, or already stored
	}
	if err := errors.Join(f.Chmod(0o644), f.Sync()); err != nil {
		return v1.Hash{}, 0, fmt.Errorf("storing blob %s: %w", digest, err)
	}

	// This also replaces a corrupt blob, which repairs it.
	if err := os.Rename(f.Name(), s.BlobPath(digest)); err != nil {
		return v1.Hash{}, 0, fmt.Errorf("storing blob %s: %w", digest, err)
	}
	if err := syncDir(filepath.Dir(s.BlobPath(digest))); err != nil {
		return v1.Hash{}, 0, fmt.Errorf("storing blob %s: %w", digest, err)
	}
	return digest, size, nil
}

// TempDir creates a temporary directory on the store's file system. The caller must hold the lock from Add and remove
// the directory.
func (s *Store) TempDir() (string, error) { return os.MkdirTemp(s.unfinished(), "work-") }

// DownloadPath returns the path where a partially downloaded blob is kept between attempts. The caller must hold the
// lock from Add.
func (s *Store) DownloadPath(h v1.Hash) string {
	return filepath.Join(s.unfinished(), "download-"+h.Hex)
}

// Blob opens the blob with digest h.
func (s *Store) Blob(h v1.Hash) (io.ReadCloser, error) {
	f, err := os.Open(s.BlobPath(h))
	if err != nil {
		return nil, fmt.Errorf("opening blob %s: %w", h, err)
	}
	return f, nil
}

// Check verifies that the blob with digest h exists and has that digest and the given size in bytes. The error text
// completes the phrase "blob … is".
func (s *Store) Check(h v1.Hash, size int64) error {
	f, err := os.Open(s.BlobPath(h))
	if errors.Is(err, fs.ErrNotExist) {
		return errors.New("missing")
	}
	if err != nil {
		return err
	}
	defer f.Close()

	sum := sha256.New()
	n, err := io.Copy(sum, f)
	switch {
	case err != nil:
		return fmt.Errorf("unreadable: %w", err)
	case n != size:
		return fmt.Errorf("damaged: %d bytes instead of %d", n, size)
	case hex.EncodeToString(sum.Sum(nil)) != h.Hex:
		return errors.New("damaged: its content does not match its digest")
	}
	return nil
}

// readJSON verifies a manifest or index against its digest and decodes it into v.
func (s *Store) readJSON(d v1.Descriptor, v any) error {
	if d.Size > maxIndex {
		return fmt.Errorf("blob %s is too large for a manifest: %d bytes", d.Digest, d.Size)
	}
	if err := s.Check(d.Digest, d.Size); err != nil {
		return fmt.Errorf("blob %s is %w", d.Digest, err)
	}

	b, err := limited.ReadFile(s.BlobPath(d.Digest), maxIndex)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(b, v); err != nil {
		return fmt.Errorf("blob %s: %w", d.Digest, err)
	}
	return nil
}

func syncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer d.Close()
	return d.Sync()
}

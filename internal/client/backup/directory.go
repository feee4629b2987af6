package backup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/google/renameio/v2"

	"github.com/kubewright/kubewright/internal/base/limited"
)

// Directory is a Store in a directory on the local host.
type Directory string

// tempPrefix is the name prefix of files that are still being written.
const tempPrefix = ".new-"

func (d Directory) file(name, end string) string { return filepath.Join(string(d), name+end) }

// List returns the metadata of every backup in the directory.
func (d Directory) List(context.Context) ([]Info, error) {
	entries, err := os.ReadDir(string(d))
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	var all []Info
	for _, e := range entries {
		name, isMetadata := strings.CutSuffix(e.Name(), InfoSuffix)
		if !isMetadata || strings.HasPrefix(name, ".") {
			continue // not metadata, or a temporary file
		}
		content, err := limited.ReadFile(d.file(name, InfoSuffix), limited.Settings)
		if errors.As(err, &limited.TooLargeError{}) { // not a backup's metadata
			continue
		}
		if err != nil {
			return nil, err
		}

		if i, ok := ParseInfo(name, content); ok {
			all = append(all, i)
		}
	}
	return all, nil
}

// ParseInfo parses the metadata file of the backup called name. It reports false for any other content.
func ParseInfo(name string, content []byte) (Info, bool) {
	var i Info
	if err := json.Unmarshal(content, &i); err != nil || i.Name != name || !validName(name) || i.Format <= 0 {
		return Info{}, false
	}
	return i, true
}

// create creates a temporary file for a new backup and removes leftovers from interrupted ones. This is safe because
// lockKey allows only one writer at a time.
func (d Directory) create() (*os.File, error) {
	if err := os.MkdirAll(string(d), 0o700); err != nil {
		return nil, err
	}
	leftovers, err := filepath.Glob(filepath.Join(string(d), tempPrefix+"*"))
	if err != nil {
		return nil, err
	}

	for _, path := range leftovers {
		if err := os.RemoveAll(path); err != nil {
			return nil, err
		}
	}
	return os.CreateTemp(string(d), tempPrefix)
}

// adopt turns a file from create into a finished backup by renaming it and writing its metadata.
func (d Directory) adopt(ctx context.Context, i Info, f *os.File) error {
	if err := f.Sync(); err != nil {
		return err
	}
	if err := os.Rename(f.Name(), d.file(i.Name, backupSuffix)); err != nil {
		return err
	}
	err := d.Note(ctx, i)
	if err != nil {
		_ = os.Remove(d.file(i.Name, backupSuffix)) // without metadata it would never be listed
	}
	return err
}

// Put copies a backup file into the directory.
func (d Directory) Put(ctx context.Context, i Info, from *os.File) error {
	to, err := d.create()
	if err != nil {
		return err
	}
	defer func() { _ = to.Close() }()
	if _, err := io.Copy(to, from); err != nil {
		return errors.Join(err, os.Remove(to.Name()))
	}
	return d.adopt(ctx, i, to)
}

// Open opens the named backup for reading.
func (d Directory) Open(_ context.Context, name string) (io.ReadCloser, error) {
	if !validName(name) {
		return nil, fmt.Errorf("%.80q is not a valid backup name", name)
	}
	return os.Open(d.file(name, backupSuffix))
}

// Note atomically writes the metadata of a backup.
func (d Directory) Note(_ context.Context, i Info) error {
	content, err := json.MarshalIndent(i, "", "  ")
	if err != nil {
		return err
	}
	return renameio.WriteFile(d.file(i.Name, InfoSuffix), append(content, '\n'), 0o600)
}

// Delete removes a backup. It removes the metadata first, so that a partly deleted backup is never listed.
func (d Directory) Delete(_ context.Context, name string) error {
	for _, end := range []string{InfoSuffix, backupSuffix} {
		if err := os.Remove(d.file(name, end)); err != nil && !errors.Is(err, os.ErrNotExist) {
			return fmt.Errorf("deleting an old backup: %w", err)
		}
	}
	return nil
}

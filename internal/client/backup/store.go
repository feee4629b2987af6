package backup

import (
	"context"
	"io"
	"os"
	"strings"
)

// Store is a place where backups are kept. Each backup has a metadata file, which is written last; a backup without one
// is incomplete.
type Store interface {
	// List returns the metadata of all backups, in no particular order.
	List(ctx context.Context) ([]Info, error)
	// Put stores a copy of a backup file and its metadata.
	Put(ctx context.Context, i Info, from *os.File) error
	// Open opens the named backup for reading.
	Open(ctx context.Context, name string) (io.ReadCloser, error)
	// Note rewrites the metadata of a backup.
	Note(ctx context.Context, i Info) error
	// Delete removes the named backup.
	Delete(ctx context.Context, name string) error
}

// File name suffixes of a backup and of its metadata.
const (
	backupSuffix = ".backup"
	InfoSuffix   = ".json"
)

// IsInfo reports whether name is the name of a backup metadata file.
func IsInfo(name string) bool {
	return strings.HasSuffix(name, InfoSuffix) && !strings.HasPrefix(name, ".")
}

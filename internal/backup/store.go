package backup

import (
	"context"
	"io"
	"os"
	"strings"
)

// Store is where backups are kept. What is known of each lies beside it, written last: one without that was never
// finished.
type Store interface {
	// List are the backups that are there, in no order.
	List(ctx context.Context) ([]Info, error)
	// Put keeps a copy of a file that is a backup.
	Put(ctx context.Context, i Info, from *os.File) error
	// Open reads one.
	Open(ctx context.Context, name string) (io.ReadCloser, error)
	// Note rewrites the metadata of a backup.
	Note(ctx context.Context, i Info) error
	// Delete removes one.
	Delete(ctx context.Context, name string) error
}

// The ends of the names of files: a backup, and what is known of it.
const (
	backupEnd = ".backup"
	InfoEnd   = ".json"
)

// IsInfo says whether a file, by its name, says what is known of a backup.
func IsInfo(name string) bool {
	return strings.HasSuffix(name, InfoEnd) && !strings.HasPrefix(name, ".")
}

package files

import (
	"context"
	"time"

	"github.com/kubewright/kubewright/internal/resource"
)

// Stamp records which blob a file was installed from, and the file's metadata at that time. While the metadata is
// unchanged, the file need not be read.
type Stamp struct {
	Path    string    `json:"path"`
	Blob    string    `json:"blob"`
	Digest  string    `json:"digest"` // digest of the file's content
	Size    int64     `json:"size"`
	ModTime time.Time `json:"modTime"`
	Changed time.Time `json:"changed"`
	Inode   uint64    `json:"inode"`
	Content string    `json:"content,omitempty"` // digest of the uncompressed blob
}

func (s Stamp) matches(i resource.Info) bool {
	return s.Size == i.Size && s.Inode == i.Inode && s.ModTime.Equal(i.ModTime) && s.Changed.Equal(i.Changed)
}

// newStamp returns the stamp of a file whose content has the given digest.
func newStamp(env *resource.Env, path, digest string) (Stamp, error) {
	i, err := env.Files.Stat(path)
	return Stamp{Path: path, Digest: digest, Size: i.Size, ModTime: i.ModTime, Changed: i.Changed, Inode: i.Inode}, err
}

// hasContent reports whether the file still has the stamp's content. It reads the file only if its metadata differs.
func (s Stamp) hasContent(ctx context.Context, env *resource.Env) (bool, error) {
	file, err := observePath(ctx, env, s.Path, s)
	return err == nil && file["digest"] == s.Digest, err
}

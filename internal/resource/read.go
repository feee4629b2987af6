package resource

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"

	"github.com/docker/go-units"
)

// maxSmall is the size limit in bytes for files that are read into memory, such as kubeconfigs, keys and backup
// metadata. These are normally a few KB.
const maxSmall = 1 << 20

// ReadFile reads a small file.
func ReadFile(env *Env, path string) ([]byte, error) { return ReadUpTo(env, path, maxSmall) }

// ReadUpTo reads a file, and fails if it is larger than limit bytes.
func ReadUpTo(env *Env, path string, limit int64) ([]byte, error) {
	f, err := env.Files.Open(path)
	if err != nil {
		return nil, err
	}
	b, err := io.ReadAll(io.LimitReader(f, limit+1))
	if err := errors.Join(err, f.Close()); err != nil {
		return nil, fmt.Errorf("reading %s: %w", path, err)
	}
	if int64(len(b)) > limit {
		return nil, fmt.Errorf("%s is too large: the limit for this kind of file is %d bytes", path, limit)
	}
	return b, nil
}

// ReadIfExists is like ReadFile, but returns nil if the file does not exist.
func ReadIfExists(env *Env, path string) ([]byte, error) {
	content, err := ReadFile(env, path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return content, err
}

// ListIfExists returns the names in a directory, or nil if it does not exist.
func ListIfExists(env *Env, dir string) ([]string, error) {
	names, err := env.Files.List(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return names, err
}

// Interruptible returns a reader that fails once ctx is done.
func Interruptible(ctx context.Context, r io.Reader) io.Reader { return contextReader{ctx, r} }

type contextReader struct {
	ctx context.Context
	r   io.Reader
}

func (c contextReader) Read(b []byte) (int, error) {
	if err := c.ctx.Err(); err != nil {
		return 0, err
	}
	return c.r.Read(b)
}

// Counted is a reader that reports its progress in steps of 5%.
type Counted struct {
	From        io.Reader
	What        string
	Total, done int64 // bytes
	reported    int64 // progress last reported, in steps of 5%
	Env         *Env
}

func (c *Counted) Read(b []byte) (int, error) {
	n, err := c.From.Read(b)
	c.done += int64(n)
	if c.Total > 0 {
		if now := min(20*c.done/c.Total, 20); now > c.reported {
			c.reported = now
			c.Env.ReportProgress(fmt.Sprintf("%s: %s of %s, %d %%", c.What, units.BytesSize(float64(c.done)),
				units.BytesSize(float64(c.Total)), 5*now))
		}
	}
	return n, err
}

// RequireDiskSpace returns an error if dir has fewer than needed bytes free.
func RequireDiskSpace(env *Env, dir string, needed int64, what string) error {
	free, err := env.Files.Free(dir)
	if err != nil {
		return fmt.Errorf("checking free disk space in %s: %w", dir, err)
	}
	if needed > 0 && free < uint64(needed) {
		return fmt.Errorf("not enough disk space: %s needs %s in %s, but only %s are free; free up disk space there",
			what, units.BytesSize(float64(needed)), dir, units.BytesSize(float64(free)))
	}
	return nil
}

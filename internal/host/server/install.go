package server

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/protocol"
)

// Install caches the running agent's binary in home (see protocol.Home) under its digest, so that the next run need
// not upload it, and removes the binaries of other versions. It runs alongside the agent's work and must not block it.
// It does nothing if the file system is mounted noexec or another process is installing.
func Install(ctx context.Context, home string) error {
	program, err := os.Executable()
	if err != nil {
		return fmt.Errorf("caching the agent for the next run: %w", err)
	}
	if err := install(ctx, program, "/proc/self/exe", home); err != nil {
		return fmt.Errorf("caching the agent for the next run: %w", err)
	}
	return nil
}

// install implements Install for a binary that was started from the path program and can be read at contentPath.
func install(ctx context.Context, program, contentPath, home string) error {
	// Users other than root must be able to see the cached binary, whichever code creates these directories.
	if err := os.MkdirAll(home, 0o755); err != nil {
		return err
	}

	var fs unix.Statfs_t
	if err := unix.Statfs(home, &fs); err != nil {
		return err
	}
	if fs.Flags&unix.ST_NOEXEC != 0 {
		return nil // a cached binary could not run
	}

	dir, err := os.Open(home)
	if err != nil {
		return err
	}
	defer func() { _ = dir.Close() }()

	if err := unix.Flock(int(dir.Fd()), unix.LOCK_EX|unix.LOCK_NB); errors.Is(err, unix.EWOULDBLOCK) {
		return nil // another process is installing
	} else if err != nil {
		return err
	}

	name := filepath.Base(program)
	if filepath.Dir(program) != home { // the agent was uploaded, and not started from the cache
		if name, err = cacheBinary(ctx, contentPath, dir); err != nil {
			return err
		}
		if err := removeUpload(program); err != nil {
			return err
		}
	}
	return removeOtherEntries(dir, name)
}

// removeUpload removes a binary if it is in an upload directory, and then that directory if it holds nothing else.
func removeUpload(program string) error {
	dir := filepath.Dir(program)
	if !strings.HasPrefix(filepath.Base(dir), protocol.UploadPrefix) {
		return nil
	}
	return errors.Join(os.Remove(program), os.Remove(dir))
}

// removeOtherEntries removes everything in dir except the named entry.
func removeOtherEntries(dir *os.File, name string) error {
	entries, err := dir.ReadDir(-1)
	if err != nil {
		return err
	}

	for _, entry := range entries {
		if entry.Name() == name {
			continue
		}
		if err := os.RemoveAll(filepath.Join(dir.Name(), entry.Name())); err != nil {
			return err
		}
	}
	return nil
}

// unfinished is the name prefix of partly written binaries. The next install removes them.
const unfinished = ".new-"

// cacheBinary copies a binary into dir under its digest, and returns the digest. It makes a copy so that a process that
// still has the uploaded file open cannot modify it.
func cacheBinary(ctx context.Context, contentPath string, dir *os.File) (digest string, err error) {
	from, err := os.Open(contentPath)
	if err != nil {
		return "", err
	}
	defer func() { _ = from.Close() }()

	to, err := os.CreateTemp(dir.Name(), unfinished)
	if err != nil {
		return "", err
	}
	defer func() {
		_ = to.Close()
		if err != nil {
			_ = os.Remove(to.Name())
		}
	}()

	hash := sha256.New()
	if _, err := io.Copy(io.MultiWriter(to, hash), resource.Interruptible(ctx, from)); err != nil {
		return "", err
	}
	if err := errors.Join(to.Chmod(0o755), to.Sync(), to.Close()); err != nil {
		return "", err
	}

	// Later runs trust the name, so only a file that is completely on disk may get it.
	digest = hex.EncodeToString(hash.Sum(nil))
	if err := os.Rename(to.Name(), filepath.Join(dir.Name(), digest)); err != nil {
		return "", err
	}
	if err := dir.Sync(); err != nil {
		return "", err
	}
	return digest, nil
}

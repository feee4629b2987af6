package pull

import (
	"archive/tar"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
)

// maxArchive is the maximum number of uncompressed bytes read from an archive.
const maxArchive = 4 * maxFile

// extractAll extracts the wanted binaries from gzip-compressed archives in the store. If several layers contain a file,
// the topmost layer wins. The binaries are written to dir, and origin names the download in errors.
func (p *puller) extractAll(ctx context.Context, origin string, layers []v1.Descriptor, wanted []string,
	dir string) error {
	for i := len(layers) - 1; i >= 0 && len(wanted) > 0; i-- {
		blob, err := p.store.Blob(layers[i].Digest)
		if err != nil {
			return err
		}
		z, err := gzip.NewReader(blob)
		if err == nil {
			wanted, err = extract(z, wanted, dir)
		}
		if err := errors.Join(err, blob.Close(), ctx.Err()); err != nil {
			return fmt.Errorf("unpacking %s: %w", origin, err)
		}
	}

	if len(wanted) > 0 {
		return fmt.Errorf("%s does not contain %s; use \"kubewright bundle build\"", origin, strings.Join(wanted, ", "))
	}
	return nil
}

// extract writes the wanted files from a tar archive to dir and returns the names that it did not find. Paths, links,
// modes and owners from the archive are never applied to the disk.
func extract(archive io.Reader, wanted []string, dir string) ([]string, error) {
	wanted = slices.Clone(wanted)
	for t := tar.NewReader(io.LimitReader(archive, maxArchive)); len(wanted) > 0; {
		h, err := t.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, err
		}

		i := slices.Index(wanted, strings.TrimPrefix(path.Clean(h.Name), "/"))
		if i < 0 {
			continue
		}
		if h.Typeflag != tar.TypeReg || h.Size > maxFile {
			return nil, fmt.Errorf("%s is not a regular file, or is larger than %d bytes", wanted[i], maxFile)
		}
		if err := writeBinary(dir, wanted[i], t); err != nil {
			return nil, err
		}
		wanted = slices.Delete(wanted, i, i+1)
	}
	return wanted, nil
}

// writeBinary creates a new executable in dir, using the base name of name.
func writeBinary(dir, name string, content io.Reader) error {
	f, err := os.OpenFile(filepath.Join(dir, path.Base(name)), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o700)
	if err != nil {
		return err
	}
	_, err = io.Copy(f, content)
	return errors.Join(err, f.Close())
}

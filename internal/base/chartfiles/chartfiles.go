// Package chartfiles unpacks the archives of Helm charts, and identifies a chart by its files. It depends only on the
// standard library, because both the workstation and the agent use it.
package chartfiles

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"path"
	"slices"
	"strings"
)

// MaxUnpacked limits the unpacked size of a chart with its subcharts, in bytes. Helm has the same limit.
const MaxUnpacked = 100 << 20

// Unpacker unpacks a chart and its subcharts within one size limit. The zero value is ready for use.
type Unpacker struct{ unpacked int64 }

// Unpack returns the regular files of an archive by their paths below its top directory. Like Helm, it strips a byte
// order mark from each. It fails if all archives that u has unpacked together exceed MaxUnpacked.
func (u *Unpacker) Unpack(archive []byte) (map[string][]byte, error) {
	z, err := gzip.NewReader(bytes.NewReader(archive))
	if err != nil {
		return nil, err
	}

	files := map[string][]byte{}
	for t := tar.NewReader(z); ; {
		header, err := t.Next()
		switch {
		case errors.Is(err, io.EOF):
			return files, nil
		case err != nil:
			return nil, err
		case header.Size > MaxUnpacked-u.unpacked:
			return nil, fmt.Errorf("it is larger than %d MiB", MaxUnpacked>>20)
		}

		u.unpacked += header.Size
		if _, name, nested := strings.Cut(header.Name, "/"); nested && header.Typeflag == tar.TypeReg {
			content, err := io.ReadAll(t)
			if err != nil {
				return nil, err
			}
			files[path.Clean(name)] = bytes.TrimPrefix(content, []byte("\ufeff"))
		}
	}
}

// Digest returns a digest of the names and contents of files. A packed subchart counts as one file. The result is
// stored in clusters, so any change to this function upgrades every Helm release.
func Digest(files map[string][]byte) string {
	sum := sha256.New()
	for _, name := range slices.Sorted(maps.Keys(files)) {
		_, _ = fmt.Fprintf(sum, "%q %x\n", name, sha256.Sum256(files[name])) // writing to a hash never fails
	}
	return fmt.Sprintf("sha256:%x", sum.Sum(nil))
}

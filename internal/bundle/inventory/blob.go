package inventory

import (
	"archive/tar"
	"bufio"
	"cmp"
	"context"
	"crypto/sha256"
	"debug/buildinfo"
	"debug/elf"
	"fmt"
	"io"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/base/limited"
	"github.com/kubewright/kubewright/internal/bundle"
)

// maxLayer limits the total size of the files in a layer.
const maxLayer = 4 * limited.GiB

// readBlob returns the Go binaries and Debian packages in a blob. It overwrites scratch, a temporary file.
func readBlob(ctx context.Context, store *bundle.Store, blob bundle.Blob, scratch *os.File) (Contents, error) {
	c := Contents{Packages: annotatedPackages(blob)}
	if blob.MediaType == bundle.DebianPackageLayer || blob.MediaType == bundle.RepositoryLayer {
		return c, nil // only the annotations of these blobs are used
	}

	remainingBytes := maxLayer
	err := store.WalkLayer(ctx, blob, func(h *tar.Header, content io.Reader) error {
		remainingBytes -= limited.Size(max(h.Size, 512)) // count at least a tar header, which limits empty entries too
		if remainingBytes < 0 {
			return fmt.Errorf("layer %s is %w", blob.Digest, limited.TooLargeError{Limit: maxLayer})
		}
		if err := c.addFile(path.Join("/", h.Name), bufio.NewReader(content), scratch); err != nil {
			return fmt.Errorf("%.200q: %w", h.Name, err)
		}
		return nil
	})
	return c, err
}

// addFile records what one file of a layer holds: a Go binary, the release of Debian, or packages in dpkg's database.
// It ignores other files. It copies executables to scratch, because reading them needs random access.
func (c *Contents) addFile(name string, content *bufio.Reader, scratch *os.File) error {
	if name == "/var/lib/dpkg/status" || path.Dir(name) == "/var/lib/dpkg/status.d" {
		status, err := limited.ReadAll(content, limited.Settings)
		c.Packages = append(c.Packages, installedPackages(string(status))...)
		return err
	}
	if name == "/etc/os-release" || name == "/usr/lib/os-release" { // one is usually a symlink, without content
		text, err := limited.ReadAll(content, limited.Settings)
		c.osRelease = cmp.Or(parseOSRelease(string(text)), c.osRelease)
		return err
	}

	// Skip files other than ELF executables. Ignore a read error, which recurs when the caller reads the next entry.
	if magic, _ := content.Peek(len(elf.ELFMAG)); string(magic) != elf.ELFMAG {
		return nil
	}

	sum := sha256.New()
	size, err := io.Copy(io.MultiWriter(io.NewOffsetWriter(scratch, 0), sum), content)
	if err != nil {
		return err
	}
	executable := io.NewSectionReader(scratch, 0, size)
	// List a Go binary even if its build information is unreadable. Its Info is then nil.
	if info, err := buildinfo.Read(executable); err == nil || mayBeGo(executable) {
		c.Binaries = append(c.Binaries, Binary{Path: name, SHA256: fmt.Sprintf("%x", sum.Sum(nil)), Info: info})
	}
	return nil
}

// mayBeGo reports whether an ELF file has sections from Go's linker, or is too damaged to tell. Tools that rewrite a
// binary can make its build information unreadable, and such a binary must not pass for a C program.
func mayBeGo(executable io.ReaderAt) bool {
	f, err := elf.NewFile(executable)
	return err != nil || slices.ContainsFunc(f.Sections, func(s *elf.Section) bool {
		return strings.Contains(s.Name, ".go.") || strings.HasSuffix(s.Name, ".gopclntab")
	})
}

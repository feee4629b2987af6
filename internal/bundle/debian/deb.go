package debian

import (
	"archive/tar"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"strings"

	"pault.ag/go/debian/control"
	"pault.ag/go/debian/deb"
)

// Size limits in bytes for the decompressed archives in a .deb file.
const (
	maxControl = 16 << 20
	maxData    = 1 << 30
)

// Deb is an open .deb file.
type Deb struct {
	Name, Version, Architecture string
	Source                      string // name and version of the source package: "glibc 2.36-9"

	data *deb.ArEntry
}

// ReadDeb reads the metadata of a .deb file. r must stay open while the result is in use.
func ReadDeb(r io.ReaderAt) (*Deb, error) {
	archive, err := deb.LoadAr(r)
	if err != nil {
		return nil, fmt.Errorf("not a Debian package: %w", err)
	}

	// A .deb file is an ar archive with these three members, in this order.
	var members [3]*deb.ArEntry
	for i, name := range []string{"debian-binary", "control.tar", "data.tar"} {
		if members[i], err = archive.Next(); err != nil {
			return nil, fmt.Errorf("reading the member %s: %w", name, err)
		}
		if !strings.HasPrefix(members[i].Name, name) || members[i].Size < 0 {
			return nil, fmt.Errorf("found the member %q of %d bytes, expected %s", members[i].Name, members[i].Size,
				name)
		}
	}

	controlArchive := members[1]
	d := &Deb{data: members[2]}
	err = eachFile(controlArchive, maxControl, func(h *tar.Header, content io.Reader) error {
		if h.Name != "control" {
			return nil
		}
		return d.readControl(content)
	})
	if err != nil {
		return nil, err
	}
	if d.Name == "" || d.Version == "" || d.Architecture == "" {
		return nil, errors.New("its control file lacks Package, Version or Architecture")
	}
	return d, nil
}

// readControl sets the name, version, architecture and source of d from the package's control file.
func (d *Deb) readControl(content io.Reader) error {
	paragraphs, err := control.NewParagraphReader(content, nil)
	if err != nil {
		return err
	}
	p, err := paragraphs.Next()
	if err != nil {
		return fmt.Errorf("reading its control file: %w", err)
	}
	d.Name = p.Values["Package"]
	d.Version = p.Values["Version"]
	d.Architecture = p.Values["Architecture"]
	d.Source = SourcePackage(p.Values["Source"], d.Name, d.Version)
	return nil
}

// EachFile calls do for each file, link and directory that the package installs. Names are clean and relative, such as
// "usr/bin/ip". Nothing is written to disk, so the result does not depend on the local file system or user.
func (d *Deb) EachFile(do func(*tar.Header, io.Reader) error) error {
	return eachFile(d.data, maxData, do)
}

// eachFile calls do for each entry of a compressed tar archive, with a cleaned name. It fails if the archive, or the
// files in it together, exceed limit bytes when decompressed.
func eachFile(member *deb.ArEntry, limit int64, do func(*tar.Header, io.Reader) error) error {
	content, err := decompress(io.NewSectionReader(member.Data, 0, member.Size), member.Name, limit)
	if err != nil {
		return err
	}

	files := tar.NewReader(content)
	remainingBytes := limit
	for {
		h, err := files.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("%s: %w", member.Name, err)
		}

		h.Name = path.Clean(h.Name)
		if !fs.ValidPath(h.Name) {
			return fmt.Errorf("%s: invalid file name %.200q", member.Name, h.Name)
		}

		remainingBytes -= max(h.Size, 0)
		if remainingBytes < 0 { // sparse files can exceed the limit even if the archive does not
			return fmt.Errorf("%s: its files are larger than %d bytes", member.Name, limit)
		}
		if err := do(h, files); err != nil {
			return err
		}
	}
}

// SourcePackage returns the "NAME VERSION" of a binary package's source. The field Source has the form
// "NAME (VERSION)", and omits what is the same as in the binary package.
func SourcePackage(field, binaryName, binaryVersion string) string {
	name, version, _ := strings.Cut(field, " ")
	return cmp.Or(name, binaryName) + " " + cmp.Or(strings.Trim(version, "( )"), binaryVersion)
}

package debian

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/url"
	"slices"
	"strings"

	"pault.ag/go/debian/control"
	"pault.ag/go/debian/version"
)

// maxIndex is the size limit in bytes for a decompressed index. Debian 12's main index has 50 MB.
const maxIndex = 256 << 20

// Package is an entry of a verified index.
type Package struct {
	checksum checksum
	version  version.Version
	url      string
}

// newestPackages holds the newest version found so far of each wanted package, by name. The value is zero for a
// package that has not been found.
type newestPackages map[string]Package

// add reads a Packages index of the repository at the URL root. The keys of n are the wanted packages. For each of them
// that the index lists, add updates n unless it already holds the same or a newer version.
func (n newestPackages) add(index io.Reader, root string) error {
	paragraphs, err := control.NewParagraphReader(index, nil)
	if err != nil {
		return err
	}

	for {
		entry, err := paragraphs.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}

		name := entry.Values["Package"]
		previous, wanted := n[name]
		if !wanted {
			continue
		}

		p, err := parsePackage(entry.Values, root)
		if err != nil {
			return fmt.Errorf("package %s: %w", name, err)
		}
		isFirstMatch := previous.url == ""
		if isFirstMatch || version.Compare(p.version, previous.version) > 0 {
			n[name] = p
		}
	}
}

func parsePackage(fields map[string]string, root string) (p Package, err error) {
	if p.version, err = version.Parse(fields["Version"]); err != nil {
		return p, err
	}
	if !fs.ValidPath(fields["Filename"]) {
		return p, fmt.Errorf("invalid file name %.200q", fields["Filename"])
	}
	p.url = root + escapePath(fields["Filename"])
	p.checksum, err = parseChecksum(fields["SHA256"], fields["Size"])
	return p, err
}

// escapePath encodes a file name for a URL. Like apt, it also encodes "+", which mirrors on Amazon S3 read as a space.
func escapePath(name string) string {
	return strings.ReplaceAll((&url.URL{Path: name}).EscapedPath(), "+", "%2B")
}

// missing returns the sorted names of the packages that have not been found.
func (n newestPackages) missing() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(n)), func(name string) bool { return n[name].url != "" })
}

package debian

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"pault.ag/go/debian/control"
)

// maxDownload is the size limit in bytes for a compressed index or a package.
const maxDownload = 256 << 20

// checksum identifies the content of a file.
type checksum struct {
	digest v1.Hash
	size   int64 // bytes
}

func (c checksum) String() string { return fmt.Sprintf("%d bytes with digest %s", c.size, c.digest) }

func parseChecksum(sha256, size string) (c checksum, err error) {
	if c.digest, err = v1.NewHash("sha256:" + sha256); err != nil {
		return c, fmt.Errorf("invalid SHA-256 %.80q", sha256)
	}
	c.size, err = strconv.ParseInt(size, 10, 64)
	if err != nil || c.size < 0 || c.size > maxDownload {
		return c, fmt.Errorf("invalid size %.30q: expected at most %d bytes", size, maxDownload)
	}
	return c, nil
}

// indexFile describes the compressed list of a suite's packages for one architecture.
type indexFile struct {
	checksum
	name   string // "main/binary-amd64/Packages.xz"
	byHash bool   // the file is also available under its digest
}

// verifyRelease verifies the content of an InRelease file and returns the index that it lists for arch.
func verifyRelease(signed []byte, k *Keyring, codename, arch string, now time.Time) (indexFile, error) {
	text, err := k.verify(signed, now)
	if err != nil {
		return indexFile{}, err
	}
	return parseRelease(text, codename, arch, now)
}

// parseRelease returns the name and checksum of the package index that a release file lists for arch. It checks that
// the file is for the suite codename and has not expired. A valid signature does not prove this, because the same keys
// sign other suites and older files.
func parseRelease(text []byte, codename, arch string, now time.Time) (indexFile, error) {
	paragraphs, err := control.NewParagraphReader(bytes.NewReader(text), nil)
	if err != nil {
		return indexFile{}, err
	}
	release, err := paragraphs.Next()
	if err != nil {
		return indexFile{}, fmt.Errorf("it is not a release file: %w", err)
	}
	fields := release.Values
	if fields["Codename"] != codename {
		return indexFile{}, fmt.Errorf("it is for %.40q, expected %s; check the mirror", fields["Codename"], codename)
	}

	if date, expires := fields["Valid-Until"]; expires {
		if err := checkValidUntil(date, now); err != nil {
			return indexFile{}, err
		}
	}

	for _, extension := range []string{".xz", ".gz"} {
		index := indexFile{name: "main/binary-" + arch + "/Packages" + extension,
			byHash: fields["Acquire-By-Hash"] == "yes"}
		for line := range strings.Lines(fields["SHA256"]) {
			// Each line has the form "DIGEST SIZE NAME".
			if f := strings.Fields(line); len(f) == 3 && f[2] == index.name {
				index.checksum, err = parseChecksum(f[0], f[1])
				return index, err
			}
		}
	}
	return indexFile{}, fmt.Errorf("it lists no package index with a SHA-256 for %s", arch)
}

// checkValidUntil returns an error if date, the Valid-Until field of a release file, has passed or cannot be parsed.
func checkValidUntil(date string, now time.Time) error {
	for _, layout := range []string{"Mon, 2 Jan 2006 15:04:05 UTC", "Mon, 2 Jan 2006 15:04:05 GMT",
		"Mon, 2 Jan 2006 15:04:05 -0700"} {
		until, err := time.Parse(layout, date)
		if err != nil {
			continue
		}
		if now.After(until) {
			return fmt.Errorf("it expired on %s (Valid-Until); update the mirror, or correct this machine's clock. "+
				"If Debian has ended support (for Debian 12, in mid-2028), update Kubewright, or reuse a stored "+
				"bundle's packages with \"bundle pull --packages-from VERSION\"", date)
		}
		return nil
	}
	return fmt.Errorf("invalid Valid-Until date %.40q", date)
}

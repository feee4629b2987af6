// Package debian reads Debian's package repositories and .deb files without apt or dpkg, on any operating system and
// for any architecture. It verifies a suite's InRelease file against a keyring, the index against InRelease, and each
// package against the index. It does not resolve dependencies.
package debian

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"path"
	"strings"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"golang.org/x/sync/errgroup"
)

// The hosts of Debian's repositories. Origin serves /debian, and SecurityOrigin serves /debian-security.
const (
	Origin         = "ftp.debian.org"
	SecurityOrigin = "security.debian.org"
)

// MirrorName stands for both origins in --mirror.
const MirrorName = "debian"

// parallel is the number of packages that are downloaded concurrently.
const parallel = 4

// Client downloads files and limits their size. It must be safe for concurrent use.
type Client interface {
	// Document returns the content of a small file.
	Document(ctx context.Context, url string) ([]byte, error)
	// File downloads a file whose digest is known and returns its local path.
	File(ctx context.Context, url string, digest v1.Hash) (string, error)
}

// Archive is a server that has Debian's repositories.
type Archive struct {
	URL         string // of Origin or a mirror, without a trailing slash
	SecurityURL string // of SecurityOrigin; empty if URL also serves the security updates
	Keyring     *Keyring
	Client      Client
}

// suite is the main component of a release, its updates or its security updates.
type suite struct {
	root string // URL of the repository, with a trailing slash
	name string // "bookworm-security"
}

func (s suite) url(name string) string { return s.root + "dists/" + s.name + "/" + name }

// Find returns the newest version of each named package in a release, such as "bookworm", including its updates and
// security updates. A missing package is an error.
func (a Archive) Find(ctx context.Context, release, arch string, names []string) (map[string]Package, error) {
	newest := newestPackages{}
	for _, name := range names {
		newest[name] = Package{}
	}

	for _, s := range []suite{
		{a.URL + "/debian/", release},
		{a.URL + "/debian/", release + "-updates"},
		{cmp.Or(a.SecurityURL, a.URL) + "/debian-security/", release + "-security"},
	} {
		if err := a.readSuite(ctx, s, arch, newest); err != nil {
			return nil, err
		}
	}

	if missing := newest.missing(); len(missing) > 0 {
		return nil, fmt.Errorf("no such packages in Debian %s for %s: %s; upgrade Kubewright, or correct the "+
			"lists in distro/ and pass --distro", release, arch, strings.Join(missing, ", "))
	}
	return newest, nil
}

// readSuite verifies a suite's index and adds its packages to newest.
func (a Archive) readSuite(ctx context.Context, s suite, arch string, newest newestPackages) error {
	signed, err := a.Client.Document(ctx, s.url("InRelease"))
	if err != nil {
		return err
	}
	index, err := verifyRelease(signed, a.Keyring, s.name, arch, time.Now())
	if err != nil {
		return fmt.Errorf("verification failed for %s: %w", s.url("InRelease"), err)
	}

	file, err := a.downloadIndex(ctx, s, index)
	if err != nil {
		return err
	}
	f, err := os.Open(file)
	if err != nil {
		return err
	}
	defer f.Close()

	text, err := decompress(f, index.name, maxIndex)
	if err == nil {
		err = newest.add(text, s.root)
	}
	if err != nil {
		return fmt.Errorf("reading %s: %w", s.url(index.name), err)
	}
	return nil
}

// downloadIndex prefers the path that contains the index's digest, which stays valid while a mirror is being updated.
// Not all mirrors have that path.
func (a Archive) downloadIndex(ctx context.Context, s suite, index indexFile) (string, error) {
	if index.byHash {
		file, err := a.download(ctx, s.url(path.Dir(index.name)+"/by-hash/SHA256/"+index.digest.Hex), index.checksum)
		if err == nil || ctx.Err() != nil {
			return file, err
		}
	}
	return a.download(ctx, s.url(index.name), index.checksum)
}

// Download downloads and verifies packages, and returns their local paths in the same order.
func (a Archive) Download(ctx context.Context, packages []Package) ([]string, error) {
	files := make([]string, len(packages))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(parallel)
	for i, p := range packages {
		group.Go(func() (err error) {
			files[i], err = a.download(ctx, p.url, p.checksum)
			return err
		})
	}
	return files, group.Wait()
}

// download returns the local path of a file that matches want. It does not rely on the client's verification.
func (a Archive) download(ctx context.Context, url string, want checksum) (string, error) {
	file, err := a.Client.File(ctx, url, want.digest)
	if err != nil {
		return "", err
	}
	f, err := os.Open(file)
	if err != nil {
		return "", err
	}
	defer f.Close()

	var got checksum
	// Read one byte more than expected, to detect a file that is too long.
	if got.digest, got.size, err = v1.SHA256(io.LimitReader(f, want.size+1)); err != nil {
		return "", err
	}
	if got != want {
		return "", fmt.Errorf("verification failed for %s: it has %s, expected %s; check the mirror or proxy", url, got,
			want)
	}
	return file, nil
}

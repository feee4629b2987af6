package pull

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/bundle/build"
	"github.com/kubewright/kubewright/internal/bundle/debian"
)

// DebianSource returns the source of Debian packages for "bundle build", which uses the same HTTP client and mirrors as
// a pull. It uses only the options Mirrors, CAFile, DebianKeyring and Stall.
func DebianSource(store *bundle.Store, o Options) (_ build.DebianSource, err error) {
	if o.Stall <= 0 {
		return build.DebianSource{}, build.Invalid("--stall-timeout %s: expected a duration such as 30s", o.Stall)
	}
	var cas *x509.CertPool
	if o.CAFile != "" {
		if cas, err = readCAFile(o.CAFile); err != nil {
			return build.DebianSource{}, err
		}
	}

	var noOtherOrigins []string // a build accepts a mirror only for Debian
	m, err := parseMirrors(o.Mirrors, noOtherOrigins)
	if err != nil {
		return build.DebianSource{}, err
	}
	return debianSource(store, newClient(cas, o.Stall), m, o.DebianKeyring)
}

// debianSource configures the built-in reader of Debian's repository. apt would ignore a mirror or a keyring, so either
// one makes the reader the preferred source.
func debianSource(store *bundle.Store, c client, m mirrors, keyringFile string) (build.DebianSource, error) {
	keyring, err := parseFileOrDefault("--debian-keyring", keyringFile, debian.ArchiveKeyring, debian.ParseKeyring)
	if err != nil {
		return build.DebianSource{}, err
	}

	source := build.DebianSource{
		Archive: debian.Archive{Keyring: keyring, Client: debianClient{client: c, store: store},
			URL: strings.TrimSuffix(m.file("https://"+debian.Origin), "/")},
		Preferred: m[debian.Origin] != nil || keyringFile != "",
		Verified:  "checksums, and OpenPGP signature of InRelease by a key in Debian's archive keyring",
	}

	// Debian serves security updates from a separate host, whereas a mirror must serve them itself.
	if m[debian.Origin] == nil {
		source.Archive.SecurityURL = "https://" + debian.SecurityOrigin
	}
	if keyringFile != "" {
		source.Verified = "checksums, and OpenPGP signature of InRelease by a key in --debian-keyring"
	}
	return source, nil
}

// debianClient downloads for a debian.Archive, into the store. Its value receivers give each call its own copy of the
// client, which makes concurrent calls safe.
type debianClient struct {
	client client
	store  *bundle.Store
}

func (c debianClient) Document(ctx context.Context, url string) ([]byte, error) {
	content, err := c.client.document(ctx, url, "*/*")
	if errors.Is(err, errNotFound) {
		err = fmt.Errorf("%w\nUnlike in apt's sources, the URL in --mirror %s=URL is the parent of the directories "+
			"debian and debian-security", err, debian.MirrorName)
	}
	return content, err
}

func (c debianClient) File(ctx context.Context, url string, digest v1.Hash) (string, error) {
	return c.store.BlobPath(digest), c.client.download(ctx, c.store, url, digest)
}

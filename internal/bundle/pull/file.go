package pull

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
)

// file downloads and verifies a file and writes its binaries to dir. It returns a description of the checks that
// passed.
func (p *puller) file(ctx context.Context, f file, dir string) (string, error) {
	client := p.client // a copy, because concurrent downloads must not share a token
	address := p.mirrors.file(f.URL)
	baseURL, name := path.Split(address)
	const acceptAnyType = "*/*"
	checksums, err := client.document(ctx, baseURL+f.Checksum, acceptAnyType)
	if err != nil {
		return "", err
	}
	digest, err := checksumOf(name, string(checksums))
	if err != nil {
		return "", verificationError(baseURL+f.Checksum, err)
	}

	if f.Signatures != "" { // the signatures are not next to the download
		baseURL = p.mirrors.file(f.Signatures)
	}
	var signatures [][]byte
	for _, s := range f.signatures() {
		b, err := client.document(ctx, baseURL+s, acceptAnyType)
		if err != nil {
			return "", signatureDownloadError(address, err)
		}
		signatures = append(signatures, b)
	}

	if err := client.download(ctx, p.store, address, digest); err != nil {
		return "", err
	}
	blob, err := os.Open(p.store.BlobPath(digest))
	if err != nil {
		return "", err
	}
	defer blob.Close()

	verified, err := p.trust.file(f, digest, io.NewSectionReader(blob, 0, maxFile), signatures)
	if err != nil {
		return "", verificationError(address, err)
	}
	if f.isSingleBinary {
		return verified, writeBinary(dir, f.Binaries[0], blob)
	}
	return verified, p.extractAll(ctx, f.URL, []v1.Descriptor{{Digest: digest}}, f.Binaries, dir)
}

// signatures returns the names of the signature files of f.
func (f file) signatures() []string {
	switch name := path.Base(f.URL); {
	case f.Cosign != nil:
		return []string{name + ".sig", name + ".cert"}
	case f.Provenance != nil:
		return []string{f.Attestation}
	case f.OpenPGP:
		return []string{name + ".asc"}
	}
	return nil
}

var errSignatureMissing = errors.New("upstream signs it, but the signature is missing")

// signatureDownloadError returns the error for a signature that could not be downloaded.
func signatureDownloadError(what string, err error) error {
	if errors.Is(err, errNotFound) {
		return fmt.Errorf("verification failed for %s: %w: %w", what, errSignatureMissing, err)
	}
	return err
}

// checksumOf returns the digest of the named file from text, which is either sha256sum output or a bare digest.
func checksumOf(name, text string) (v1.Hash, error) {
	if f := strings.Fields(text); len(f) == 1 {
		text = f[0] + " " + name
	}
	for line := range strings.Lines(text) {
		if f := strings.Fields(line); len(f) == 2 && path.Base(strings.TrimPrefix(f[1], "*")) == name {
			if h, err := v1.NewHash("sha256:" + f[0]); err == nil {
				return h, nil
			}
		}
	}
	return v1.Hash{}, fmt.Errorf("it contains no SHA-256 checksum for %s", name)
}

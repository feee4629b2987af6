package pull

import (
	"bytes"
	"crypto/x509"
	"errors"
	"io"
	"os"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/kubewright/kubewright/internal/bundle/build"
	"github.com/kubewright/kubewright/internal/bundle/pull/signature"
)

// trust is what servers and signatures are verified against.
type trust struct {
	cas     *x509.CertPool // nil for the system's
	root    *signature.Root
	keyring *signature.Keyring
	// These end what is said of a signature, where the user replaced what came with the program.
	rootNote, keyringNote string
}

func readTrust(o Options) (t trust, err error) {
	if t.root, err = parsed("--trusted-root", o.TrustedRoot, signature.PublicRoot, signature.ParseRoot); err != nil {
		return t, err
	}
	if t.keyring, err = parsed("--keyring", o.Keyring, signature.RuncKeyring, signature.ParseKeyring); err != nil {
		return t, err
	}
	if o.TrustedRoot != "" {
		t.rootNote = ", against --trusted-root"
	}
	if o.Keyring != "" {
		t.keyringNote = ", against --keyring"
	}
	if o.CAFile != "" {
		t.cas, err = parsed("--ca-file", o.CAFile, "", withSystemCAs)
	}
	return t, err
}

// parsed parses the file that a flag names, or else a text.
func parsed[T any](flag, file, text string, parse func(string) (*T, error)) (*T, error) {
	if file != "" {
		b, err := os.ReadFile(file)
		if err != nil {
			return nil, build.Invalid("%s: %w", flag, err)
		}
		text = string(b)
	}
	v, err := parse(text)
	if err != nil {
		return nil, build.Invalid("%s %s is invalid: %w", flag, file, err)
	}
	return v, nil
}

func withSystemCAs(text string) (*x509.CertPool, error) {
	pool, err := x509.SystemCertPool()
	if err == nil && !pool.AppendCertsFromPEM([]byte(text)) {
		err = errors.New("expected certificates in PEM")
	}
	return pool, err
}

// logged describes a verified signature that has a transparency log entry.
func (t trust) logged(what string, by *signature.Signer) string {
	return what + " by " + by.Identity + " with its transparency log entry" + t.rootNote
}

// file verifies a file by the contents of its signatures, and says what was verified.
func (t trust) file(f file, digest v1.Hash, content io.Reader, signatures [][]byte) (string, error) {
	switch {
	case f.Cosign != nil:
		return "checksum, and cosign signature by " + f.Cosign.Identity + " without the transparency log" + t.rootNote,
			t.root.Blob(digest, signatures[0], signatures[1], *f.Cosign)
	case f.Provenance != nil:
		err := errors.New("its attestation is empty")
		for line := range bytes.Lines(bytes.TrimSpace(signatures[0])) {
			if err = t.root.Provenance(digest, line, *f.Provenance); err == nil {
				break
			}
		}
		return t.logged("checksum, and build provenance", f.Provenance), err
	case f.OpenPGP:
		key, err := t.keyring.Verify(content, signatures[0])
		return "checksum, and OpenPGP signature by " + key + t.keyringNote, err
	}
	return "no signature, only a checksum from the same server", nil
}

package pull

import (
	"bytes"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/kubewright/kubewright/internal/base/limited"
	"github.com/kubewright/kubewright/internal/bundle/build"
	"github.com/kubewright/kubewright/internal/bundle/pull/signature"
)

// trust holds the trust anchors for verifying servers and signatures.
type trust struct {
	cas      *x509.CertPool // nil for the system CAs
	root     *signature.Root
	keyrings map[string]*signature.Keyring // by the names of builtInKeyrings
	// keyringFiles holds the files that replace built-in keyrings, by the same names.
	keyringFiles map[string]string
	// rootNote is a suffix for the verification summary, set if the user replaced the built-in trusted root.
	rootNote string
	// ignorePins is true if the built-in image digests do not apply, because the trusted root is that of a private
	// Sigstore instance. Upstream's signatures cannot pass then, so the images are the user's own, and each must be
	// signed. A newer root of the public instance keeps the pins, and the pins in --distro always apply.
	ignorePins bool
}

// builtInKeyrings returns the OpenPGP keys of each project that signs with them. A project's keys are trusted only for
// its own files.
func builtInKeyrings() map[string]string {
	return map[string]string{"runc": signature.RuncKeyring, "helm": signature.HelmKeyring}
}

// keyringFiles returns the file of each project from the values of --keyring. A later value overrides an earlier one.
func keyringFiles(values []string) map[string]string {
	files := map[string]string{}
	for _, value := range values {
		if project, file, named := strings.Cut(value, "="); named && builtInKeyrings()[project] != "" {
			files[project] = file
			continue
		}
		for project := range builtInKeyrings() {
			files[project] = value
		}
	}
	return files
}

// readTrust returns the Sigstore root, OpenPGP keyrings and CAs to trust: the built-in ones, or those in the files that
// the options name.
func readTrust(o Options) (t trust, err error) {
	if t.root, err = parseFileOrDefault("--trusted-root", o.TrustedRoot, signature.PublicRoot,
		signature.ParseRoot); err != nil {
		return t, err
	}

	t.keyrings = map[string]*signature.Keyring{}
	t.keyringFiles = keyringFiles(o.Keyrings)
	for name, keys := range builtInKeyrings() {
		t.keyrings[name], err = parseFileOrDefault("--keyring", t.keyringFiles[name], keys, signature.ParseKeyring)
		if err != nil {
			return t, err
		}
	}

	if o.TrustedRoot != "" {
		t.rootNote = ", against --trusted-root"
		t.ignorePins = o.Distro == "" && t.root.IsPrivate()
	}
	if o.CAFile != "" {
		t.cas, err = readCAFile(o.CAFile)
	}
	return t, err
}

// parseFileOrDefault parses the file given with a flag, or text if no file was given.
func parseFileOrDefault[T any](flag, file, text string, parse func(string) (*T, error)) (*T, error) {
	if file != "" {
		b, err := limited.ReadFile(file, limited.Settings)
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

// readCAFile returns the system's CAs together with those in the file that --ca-file names.
func readCAFile(file string) (*x509.CertPool, error) {
	const noDefault = ""
	return parseFileOrDefault("--ca-file", file, noDefault, withSystemCAs)
}

func withSystemCAs(text string) (*x509.CertPool, error) {
	pool, err := x509.SystemCertPool()
	if err == nil && !pool.AppendCertsFromPEM([]byte(text)) {
		err = errors.New("expected PEM certificates")
	}
	return pool, err
}

// summaryWithLogEntry returns the verification summary for a signature that has a transparency log entry.
func (t trust) summaryWithLogEntry(what string, by *signature.Signer) string {
	return what + " by " + by.Identity + " with its transparency log entry" + t.rootNote
}

// file verifies a download against the contents of its signature files and returns the verification summary. signatures
// must be in the order of f.signatures: for cosign the signature and the certificate, and otherwise one file.
func (t trust) file(f file, digest v1.Hash, content io.Reader, signatures [][]byte) (string, error) {
	switch {
	case f.Cosign != nil:
		summary := "checksum, and cosign signature by " + f.Cosign.Identity + " without the transparency log"
		return summary + t.rootNote, t.root.Blob(digest, signatures[0], signatures[1], *f.Cosign)
	case f.Provenance != nil:
		err := errors.New("its attestation is empty")
		for line := range bytes.Lines(bytes.TrimSpace(signatures[0])) {
			err = t.root.Provenance(digest, line, *f.Provenance)
			if err == nil {
				break // each line is an attestation, and one valid attestation is enough
			}
		}
		return t.summaryWithLogEntry("checksum, and build provenance", f.Provenance), err
	case f.OpenPGP:
		key, err := t.keyrings[f.Keyring].Verify(content, signatures[0])
		if err != nil {
			return "", fmt.Errorf("%w; if the keyring is outdated, specify another with --keyring %s=FILE", err,
				f.Keyring)
		}
		if t.keyringFiles[f.Keyring] != "" {
			key += ", against --keyring"
		}
		return "checksum, and OpenPGP signature by " + key, nil
	}
	return "no signature, only a checksum from the same server", nil
}

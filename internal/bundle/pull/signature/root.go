// Package signature verifies the signatures on upstream releases: Sigstore keyless signatures, with sigstore-go, and
// OpenPGP signatures. It does no I/O; callers supply the signatures.
//
// For Sigstore, it checks the certificate chain, identity and issuer, the signature itself, and the transparency log
// entry if the format has one. It does not check signed certificate timestamps.
package signature

import (
	"crypto/x509"
	_ "embed"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/sigstore/sigstore-go/pkg/bundle"
	"github.com/sigstore/sigstore-go/pkg/root"
	"github.com/sigstore/sigstore-go/pkg/verify"
)

// PublicRoot is the trusted root of Sigstore's public instance. It is a copy of
// examples/trusted-root-public-good.json in github.com/sigstore/sigstore-go v1.4.2.
//
//go:embed trusted_root.json
var PublicRoot string

// Root holds the CAs, transparency logs and timestamp authorities listed in a Sigstore trusted_root.json.
type Root struct{ trusted *root.TrustedRoot }

// ParseRoot parses a trusted_root.json.
func ParseRoot(text string) (*Root, error) {
	trusted, err := root.NewTrustedRootFromJSON([]byte(text))
	if err != nil {
		return nil, err
	}
	if len(trusted.FulcioCertificateAuthorities()) == 0 || len(trusted.RekorLogs()) == 0 {
		return nil, errors.New("expected at least one CA and one transparency log")
	}
	return &Root{trusted}, nil
}

// IsPrivate reports whether the root belongs to a private Sigstore instance: it has none of the CAs of PublicRoot.
func (r *Root) IsPrivate() bool {
	public, err := ParseRoot(PublicRoot)
	if err != nil {
		return false // the stricter answer; tests ensure that PublicRoot is valid
	}
	for _, ca := range public.caCertificates() {
		if slices.ContainsFunc(r.caCertificates(), ca.Equal) {
			return false
		}
	}
	return true
}

// caCertificates returns the root certificates of the CAs that issue signing certificates.
func (r *Root) caCertificates() (certificates []*x509.Certificate) {
	for _, ca := range r.trusted.FulcioCertificateAuthorities() {
		if fulcio, ok := ca.(*root.FulcioCertificateAuthority); ok {
			certificates = append(certificates, fulcio.Root)
		}
	}
	return certificates
}

// Signer is the identity that a signature is required to come from.
type Signer struct {
	Identity string `json:"identity"` // an email address, or the URL of a workflow
	Issuer   string `json:"issuer"`   // OIDC issuer
}

// identity returns a matcher for exactly this signer. It fails if a field is empty.
func (s Signer) identity() (verify.CertificateIdentity, error) {
	return verify.NewShortCertificateIdentity(s.Issuer, "", s.Identity, "")
}

// verifyLogged verifies a Sigstore bundle for the content with the given digest. It requires an entry in a transparency
// log, and proof that the signature was made while its certificate was valid: Rekor v1's signed entry timestamp or, as
// with Rekor v2, an RFC 3161 timestamp. Certificates are valid for ten minutes, so a key stolen later is useless.
func (r *Root) verifyLogged(b *bundle.Bundle, digest v1.Hash, signer Signer) (*verify.VerificationResult, error) {
	sum, err := hex.DecodeString(digest.Hex)
	if err != nil {
		return nil, err
	}
	identity, err := signer.identity()
	if err != nil {
		return nil, err
	}

	const (
		minLogEntries = 1
		minTimestamps = 1
	)
	verifier, err := verify.NewVerifier(r.trusted, verify.WithTransparencyLog(minLogEntries),
		verify.WithObserverTimestamps(minTimestamps), verify.WithoutStatementPredicate())
	if err != nil {
		return nil, err
	}
	policy := verify.NewPolicy(verify.WithArtifactDigest(digest.Algorithm, sum),
		verify.WithCertificateIdentity(identity))
	result, err := verifier.Verify(b, policy)
	if err != nil {
		return nil, failureOf(err).because(err)
	}
	return result, nil
}

// failure states which check a signature failed.
type failure string

const (
	untrusted = " does not verify against the trusted root (if Sigstore has new keys, specify another with " +
		"--trusted-root)"

	badFormat      failure = "its signature is invalid"
	badLogEntry    failure = "its transparency log entry" + untrusted
	badTimestamp   failure = "its timestamp" + untrusted
	badCertificate failure = "its certificate" + untrusted
	badSigner      failure = "it is signed by someone else"
	badContent     failure = "the signature does not match, or is for different content"
)

// because returns the failure as an error. The cause is quoted, because it may contain text from the server.
func (f failure) because(cause error) error { return fmt.Errorf("%s: %q", f, cause.Error()) }

// failureOf classifies an error from sigstore-go's verifier, which names the failed step only in its text.
func failureOf(err error) failure {
	switch step, _, _ := strings.Cut(err.Error(), ":"); step {
	case "failed to verify log inclusion":
		return badLogEntry
	case "failed to verify timestamps":
		return badTimestamp
	case "failed to verify leaf certificate":
		return badCertificate
	case "failed to verify certificate identity":
		return badSigner
	case "failed to verify signature":
		return badContent
	}
	return badFormat
}

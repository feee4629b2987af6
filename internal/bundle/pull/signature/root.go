// Package signature verifies the signatures on upstream releases: Sigstore keyless signatures and OpenPGP signatures.
// It does no I/O; callers supply the signatures.
//
// For Sigstore, it checks the certificate chain, identity and issuer, the signature itself, and Rekor's signed entry
// timestamp if the format has one. It does not check inclusion proofs or signed certificate timestamps.
package signature

import (
	"crypto/ecdsa"
	"crypto/x509"
	_ "embed"
	"encoding/asn1"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"
)

// PublicRoot is the trusted root of Sigstore's public instance, from github.com/sigstore/sigstore-go v1.3.0.
//
//go:embed trusted_root.json
var PublicRoot string

// Root holds the CAs (Fulcio) and transparency logs (Rekor) listed in a Sigstore trusted_root.json.
type Root struct {
	CertificateAuthorities []struct {
		CertChain chain
		ValidFor  period
	}
	Tlogs []struct {
		PublicKey struct {
			RawBytes []byte
			ValidFor period
		}
	}
}

// chain is a certificate chain, ordered from leaf to root.
type chain struct{ Certificates []der }

type der struct{ RawBytes []byte }

type period struct{ Start, End time.Time }

func (p period) has(t time.Time) bool {
	return !t.Before(p.Start) && (p.End.IsZero() || !t.After(p.End))
}

// ParseRoot parses a trusted_root.json.
func ParseRoot(text string) (*Root, error) {
	var r Root
	if err := json.Unmarshal([]byte(text), &r); err != nil {
		return nil, err
	}
	if len(r.CertificateAuthorities) == 0 || len(r.Tlogs) == 0 {
		return nil, errors.New("expected at least one CA and one transparency log")
	}
	return &r, nil
}

// Signer is the identity that a signature is required to come from.
type Signer struct {
	Identity string `json:"identity"` // an email address, or the URL of a workflow
	Issuer   string `json:"issuer"`   // OIDC issuer
}

// signed holds a SHA-256 digest, its signature and the signer's certificate.
type signed struct{ digest, signature, certificate []byte }

// verify checks a signature as of the time it was logged or, if logged is nil, the time its certificate was issued.
func (r *Root) verify(s signed, by Signer, logged *time.Time) error {
	cert, err := x509.ParseCertificate(s.certificate)
	if err != nil {
		return fmt.Errorf("invalid certificate: %w", err)
	}
	if logged == nil {
		logged = &cert.NotBefore
	}
	if err := r.verifyChain(cert, *logged); err != nil {
		return fmt.Errorf("its certificate does not verify against the trusted root (specify another with --trusted-root): %w", err)
	}
	names := slices.Clone(cert.EmailAddresses)
	for _, u := range cert.URIs {
		names = append(names, u.String())
	}
	if issuer := issuerOf(cert); !slices.Contains(names, by.Identity) || issuer != by.Issuer {
		return fmt.Errorf("it is signed by %q (issuer %q), expected %s (issuer %s)", names, issuer, by.Identity, by.Issuer)
	}
	if key, ok := cert.PublicKey.(*ecdsa.PublicKey); !ok || !ecdsa.VerifyASN1(key, s.digest, s.signature) {
		return errors.New("the signature does not match the content")
	}
	return nil
}

// verifyChain checks that cert was issued by one of the trusted CAs and was valid at the given time.
func (r *Root) verifyChain(cert *x509.Certificate, at time.Time) error {
	o := x509.VerifyOptions{Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool(), CurrentTime: at,
		KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageCodeSigning}}
	for _, ca := range r.CertificateAuthorities {
		for i, raw := range ca.CertChain.Certificates {
			switch c, err := x509.ParseCertificate(raw.RawBytes); {
			case err != nil:
				return err
			case !ca.ValidFor.has(at):
			case i == len(ca.CertChain.Certificates)-1:
				o.Roots.AddCert(c)
			default:
				o.Intermediates.AddCert(c)
			}
		}
	}
	_, err := cert.Verify(o)
	return err
}

// issuerOf returns the OIDC issuer that Fulcio recorded in cert. It is DER-encoded, or plain text in older
// certificates.
func issuerOf(cert *x509.Certificate) (issuer string) {
	for _, e := range cert.Extensions {
		switch e.Id.String() {
		case "1.3.6.1.4.1.57264.1.8":
			if _, err := asn1.Unmarshal(e.Value, &issuer); err != nil {
				return ""
			}
			return issuer
		case "1.3.6.1.4.1.57264.1.1":
			issuer = string(e.Value)
		}
	}
	return issuer
}

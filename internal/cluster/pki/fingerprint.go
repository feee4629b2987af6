package pki

import (
	"bytes"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/base/lists"
)

// fingerprintLength is the number of fingerprint bytes shown to users, which is enough to distinguish a few CAs.
const fingerprintLength = 8

// Fingerprint returns a short identifier of a certificate for display: the first bytes of the output of "openssl x509
// -noout -fingerprint -sha256". It returns "unreadable" if there is no valid certificate.
func Fingerprint(certificate []byte) string {
	all, err := certificates(certificate)
	if err != nil {
		return "unreadable"
	}
	sum := sha256.Sum256(all[0].Raw)
	parts := lists.Map(sum[:fingerprintLength], func(b byte) string { return fmt.Sprintf("%02X", b) })
	return strings.Join(parts, ":")
}

// Pins returns the public key hash ("sha256:…") of each certificate in text, in order. kubeadm uses these hashes for
// --discovery-token-ca-cert-hash (Hash in cmd/kubeadm/app/util/pubkeypin, Kubernetes v1.37).
func Pins(text []byte) ([]string, error) {
	all, err := certificates(text)
	if err != nil {
		return nil, err
	}
	return lists.Map(all, func(c *x509.Certificate) string {
		return fmt.Sprintf("sha256:%x", sha256.Sum256(c.RawSubjectPublicKeyInfo))
	}), nil
}

// Same reports whether two PEM texts contain the same certificates, ignoring formatting.
func Same(a, b []byte) bool {
	one, err := certificates(a)
	if err != nil {
		return false
	}
	other, err := certificates(b)
	return err == nil && slices.EqualFunc(one, other, func(x, y *x509.Certificate) bool {
		return bytes.Equal(x.Raw, y.Raw)
	})
}

// Digests returns the digest ("sha256:…") of each certificate in text, in order, or nil if text cannot be parsed.
func Digests(text []byte) (digests []string) {
	all, _ := certificates(text)
	for _, c := range all {
		digests = append(digests, fmt.Sprintf("sha256:%x", sha256.Sum256(c.Raw)))
	}
	return digests
}

// KeyID returns the ID that service account tokens use for a public key or a certificate's key (keyIDFromPublicKey in
// pkg/serviceaccount, Kubernetes v1.37). It returns "" if text has no PEM block.
func KeyID(text []byte) string {
	block, _ := pem.Decode(text)
	if block == nil {
		return ""
	}
	if all, err := certificates(text); err == nil {
		block.Bytes = all[0].RawSubjectPublicKeyInfo
	}
	sum := sha256.Sum256(block.Bytes)
	return base64.RawURLEncoding.EncodeToString(sum[:])
}

// Validity returns the validity period of the first certificate in text, or zero times if there is none.
func Validity(text []byte) (from, until time.Time) {
	if all, err := certificates(text); err == nil {
		return all[0].NotBefore, all[0].NotAfter
	}
	return from, until
}

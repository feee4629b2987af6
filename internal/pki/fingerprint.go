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
)

// fingerprintLength is how many bytes of a fingerprint users are shown: enough to tell a few CAs apart.
const fingerprintLength = 8

// Fingerprint is how users tell certificates apart: the first bytes of what "openssl x509 -noout -fingerprint -sha256"
// shows; "unreadable" if there is none.
func Fingerprint(certificate []byte) string {
	all, err := certificates(certificate)
	if err != nil {
		return "unreadable"
	}
	sum := sha256.Sum256(all[0].Raw)
	var parts []string
	for _, b := range sum[:fingerprintLength] {
		parts = append(parts, fmt.Sprintf("%02X", b))
	}
	return strings.Join(parts, ":")
}

// Pins are the hashes of the public keys of certificates, by which kubeadm knows a CA again
// (--discovery-token-ca-cert-hash; Hash of cmd/kubeadm/app/util/pubkeypin of Kubernetes v1.37): "sha256:…", of each
// certificate in its order.
func Pins(text []byte) ([]string, error) {
	all, err := certificates(text)
	if err != nil {
		return nil, err
	}
	var pins []string
	for _, c := range all {
		pins = append(pins, fmt.Sprintf("sha256:%x", sha256.Sum256(c.RawSubjectPublicKeyInfo)))
	}
	return pins, nil
}

// Same says whether two texts hold the same certificates, however they are written.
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

// Digests name the certificates of a text, in its order: "sha256:…". There are none if it cannot be read.
func Digests(text []byte) (digests []string) {
	all, _ := certificates(text)
	for _, c := range all {
		digests = append(digests, fmt.Sprintf("sha256:%x", sha256.Sum256(c.Raw)))
	}
	return digests
}

// KeyID names a public key, or that of a certificate, as tokens of service accounts do (keyIDFromPublicKey in
// pkg/serviceaccount of Kubernetes v1.37); empty if there is none.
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

// Validity is that of the first certificate of a text; zero if there is none.
func Validity(text []byte) (from, until time.Time) {
	if all, err := certificates(text); err == nil {
		return all[0].NotBefore, all[0].NotAfter
	}
	return from, until
}

package pki

import (
	"bytes"
	"crypto/rand"
	"crypto/x509"
	"fmt"
	"slices"
	"time"
)

// CrossSign signs the public key of a new CA with an old CA. Clients that trust only the old CA accept a leaf
// certificate of the new CA if it is accompanied by this cross certificate. CrossSign returns nil if the old CA has
// expired or may not sign other CAs.
func CrossSign(old KeyPair, newCA []byte, now time.Time) ([]byte, error) {
	oldCert, oldKey, err := old.parse()
	if err != nil {
		return nil, err
	}

	newCerts, err := certificates(newCA)
	if err != nil {
		return nil, err
	}
	if oldCert.MaxPathLenZero || now.After(oldCert.NotAfter) {
		return nil, nil
	}

	template := likeCA(newCerts[0])
	template.AuthorityKeyId = oldCert.SubjectKeyId // Go omits it if the subjects are equal, but OpenSSL needs it
	der, err := x509.CreateCertificate(rand.Reader, template, oldCert, newCerts[0].PublicKey, oldKey)
	if err != nil {
		return nil, fmt.Errorf("cross-signing CA %s: %w", newCerts[0].Subject.CommonName, err)
	}
	return encode(certificateBlock, der), nil
}

// likeCA returns a template for a new certificate with the same subject, key ID and validity as the CA certificate c.
func likeCA(c *x509.Certificate) *x509.Certificate {
	return &x509.Certificate{
		SerialNumber: serial(), RawSubject: c.RawSubject, SubjectKeyId: c.SubjectKeyId,
		NotBefore: c.NotBefore, NotAfter: c.NotAfter, KeyUsage: c.KeyUsage, BasicConstraintsValid: true, IsCA: true,
	}
}

// HasChain reports whether the certificates that follow the leaf certificate are exactly those in chain.
func HasChain(leaf, chain []byte) bool {
	has := Digests(leaf)
	return len(has) > 0 && slices.Equal(has[1:], Digests(chain))
}

// SignedByFirst reports whether a leaf certificate was signed by the first CA in cas, which is the current signer.
func SignedByFirst(leaf, cas []byte) bool {
	c, err := certificates(leaf)
	if err != nil {
		return false
	}
	all, err := certificates(cas)
	return err == nil && signedBy(c[0], all[0])
}

func signedBy(c, ca *x509.Certificate) bool {
	return bytes.Equal(c.RawIssuer, ca.RawSubject) && c.CheckSignatureFrom(ca) == nil
}

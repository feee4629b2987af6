package pki

import (
	"bytes"
	"crypto/rand"
	"crypto/x509"
	"fmt"
	"slices"
	"time"
)

// CrossSign has an old CA sign the key of a new one. A leaf of the new CA that comes with this cross certificate is
// accepted by who knows only the old. There is none if the old one has expired, or may sign no CAs.
func CrossSign(old KeyPair, certificate []byte, now time.Time) ([]byte, error) {
	ca, key, err := old.parse()
	if err != nil {
		return nil, err
	}
	all, err := certificates(certificate)
	if err != nil || ca.MaxPathLenZero || now.After(ca.NotAfter) {
		return nil, err
	}
	template := likeCA(all[0])
	template.AuthorityKeyId = ca.SubjectKeyId // Go leaves it out where the names are the same, and OpenSSL needs it
	der, err := x509.CreateCertificate(rand.Reader, template, ca, all[0].PublicKey, key)
	if err != nil {
		return nil, fmt.Errorf("cross-signing the CA %s: %w", all[0].Subject.CommonName, err)
	}
	return encode(certificateBlock, der), nil
}

// likeCA is a template for another certificate of the same CA.
func likeCA(c *x509.Certificate) *x509.Certificate {
	return &x509.Certificate{
		SerialNumber: serial(), RawSubject: c.RawSubject, SubjectKeyId: c.SubjectKeyId,
		NotBefore: c.NotBefore, NotAfter: c.NotAfter, KeyUsage: c.KeyUsage, BasicConstraintsValid: true, IsCA: true,
	}
}

// HasChain says whether a leaf has these certificates behind it, and no others.
func HasChain(leaf, chain []byte) bool {
	has := Digests(leaf)
	return len(has) > 0 && slices.Equal(has[1:], Digests(chain))
}

// SignedByFirst says whether a leaf is of the first of some CAs, which is the one that signs.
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

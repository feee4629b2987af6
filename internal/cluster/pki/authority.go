package pki

import (
	"crypto"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"math/big"
	"time"

	"github.com/kubewright/kubewright/internal/base/random"
)

// backdate is how far NotBefore is set in the past, to tolerate clock skew between hosts. kubeadm uses the CA's
// NotBefore instead.
const backdate = 5 * time.Minute

// leafUsage is the key usage of leaf certificates. kubeadm uses the same for RSA and ECDSA (NewSignedCert in
// cmd/kubeadm/app/util/pkiutil, v1.37.1).
const leafUsage = x509.KeyUsageKeyEncipherment | x509.KeyUsageDigitalSignature

// KeyPair is the certificate and private key of a CA, both in PEM form.
type KeyPair struct {
	Certificate []byte
	Key         []byte
	// Chain holds intermediate certificates to append to each leaf certificate. It is usually empty.
	Chain []byte
}

// NewCA creates a self-signed CA. Like kubeadm, it also adds the common name as a DNS name (NewSelfSignedCACert in
// cmd/kubeadm/app/util/pkiutil, v1.37.1). kubeadm's CAs are named "kubernetes", "etcd-ca" and "front-proxy-ca".
func NewCA(commonName string, a Algorithm, validity time.Duration, now time.Time) (KeyPair, error) {
	if commonName == "" {
		return KeyPair{}, errors.New("a CA needs a common name")
	}
	pair := KeyPair{}
	var err error
	if pair.Key, err = NewKey(a); err != nil {
		return KeyPair{}, fmt.Errorf("creating CA %s: %w", commonName, err)
	}

	key, err := parseKey(pair.Key)
	if err != nil {
		return KeyPair{}, fmt.Errorf("creating CA %s: %w", commonName, err)
	}

	template := &x509.Certificate{
		SerialNumber:          serial(),
		Subject:               pkix.Name{CommonName: commonName},
		DNSNames:              []string{commonName},
		NotBefore:             now.Add(-backdate).UTC(),
		NotAfter:              now.Add(validity).UTC(),
		KeyUsage:              leafUsage | x509.KeyUsageCertSign,
		BasicConstraintsValid: true,
		IsCA:                  true,
	}

	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return KeyPair{}, fmt.Errorf("creating CA %s: %w", commonName, err)
	}
	pair.Certificate = encode(certificateBlock, der)
	return pair, nil
}

// ParseCA returns a KeyPair after checking that certificate is a CA certificate and that key matches it.
func ParseCA(certificate, key []byte) (KeyPair, error) {
	pair := KeyPair{Certificate: certificate, Key: key}
	_, _, err := pair.parse()
	return pair, err
}

// parse decodes the certificate and key. Like kubeadm, it uses the first certificate if there are several.
func (p KeyPair) parse() (*x509.Certificate, crypto.Signer, error) {
	all, err := certificates(p.Certificate)
	if err != nil {
		return nil, nil, err
	}
	c := all[0]
	if !isCA(c) {
		return nil, nil, fmt.Errorf("certificate %s is not a CA certificate", c.Subject.CommonName)
	}

	key, err := parseKey(p.Key)
	if err != nil {
		return nil, nil, fmt.Errorf("CA %s: %w", c.Subject.CommonName, err)
	}
	if !samePublic(c.PublicKey, key.Public()) {
		return nil, nil, fmt.Errorf("the private key does not match the certificate of CA %s", c.Subject.CommonName)
	}
	return c, key, nil
}

func isCA(c *x509.Certificate) bool {
	return c.BasicConstraintsValid && c.IsCA && (c.KeyUsage == 0 || c.KeyUsage&x509.KeyUsageCertSign != 0)
}

// serial returns a random, non-zero 128-bit serial number.
func serial() *big.Int {
	b := random.Bytes(16)
	b[15] |= 1
	return new(big.Int).SetBytes(b)
}

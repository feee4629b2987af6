package pki

import (
	"bytes"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// CheckOwnCA says why a CA of the user's cannot be one of a cluster. Its chain may follow it; the key may be nil.
func CheckOwnCA(certificate, key []byte) error {
	all, err := certificates(certificate)
	if err != nil {
		return err
	}
	for i, c := range all {
		name := c.Subject.CommonName
		allows := func(u x509.ExtKeyUsage) bool { return slices.Contains(c.ExtKeyUsage, u) }
		switch {
		case !isCA(c):
			return fmt.Errorf("the certificate of %s is not that of a CA", name)
		case i > 0 && !signedBy(all[i-1], c):
			return fmt.Errorf("%s did not sign %s: the cluster's CA comes first in the file, then its chain",
				name, all[i-1].Subject.CommonName)
		case len(c.PermittedDNSDomains)+len(c.ExcludedDNSDomains)+len(c.PermittedIPRanges)+len(c.ExcludedIPRanges) > 0:
			return fmt.Errorf("%s has name constraints, and a cluster needs names such as kubernetes, localhost "+
				"and those of future hosts", name)
		case len(c.ExtKeyUsage) > 0 && !allows(x509.ExtKeyUsageAny) &&
			(!allows(x509.ExtKeyUsageServerAuth) || !allows(x509.ExtKeyUsageClientAuth)):
			return fmt.Errorf("%s may not sign for both servers and clients (extended key usage)", name)
		}
	}
	switch {
	case algorithmOf(all[0].PublicKey) == "":
		return errors.New("its key is not ECDSA P-256 or P-384, nor RSA of 2048, 3072 or 4096 bits")
	case key == nil:
		return nil
	case bytes.Contains(key, []byte("ENCRYPTED")):
		return errors.New("its key has a passphrase; \"openssl pkey\" writes it without")
	}
	_, err = ParseCA(certificate, key)
	return err
}

// Adopt makes a CA of the user's one that a cluster can trust alone. An intermediate gets a self-signed certificate of
// the same name and key, and becomes the chain of its leaves: OpenSSL accepts no intermediate as a trust anchor, and
// to trust its root would let in all that the root ever signed.
func Adopt(own KeyPair) (KeyPair, error) {
	ca, key, err := own.parse()
	if err != nil {
		return KeyPair{}, err
	}
	if signedBy(ca, ca) {
		return KeyPair{Certificate: encode(certificateBlock, ca.Raw), Key: keyAlone(own.Key)}, nil
	}
	template := likeCA(ca)
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return KeyPair{}, fmt.Errorf("making a trust anchor of the CA %s: %w", ca.Subject.CommonName, err)
	}
	adopted := KeyPair{Certificate: encode(certificateBlock, der), Key: keyAlone(own.Key)}
	all, err := certificates(own.Certificate)
	for _, c := range all {
		if !signedBy(c, c) {
			adopted.Chain = append(adopted.Chain, encode(certificateBlock, c.Raw)...)
		}
	}
	return adopted, err
}

// keyAlone leaves out what else a file holds.
func keyAlone(text []byte) []byte {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if strings.HasSuffix(block.Type, pkcs8KeyBlock) {
			return encode(block.Type, block.Bytes)
		}
	}
	return nil
}

// Combined is one file with the certificate that signs and its key.
func (p KeyPair) Combined() []byte {
	all, err := certificates(p.Certificate)
	if err != nil {
		return nil
	}
	return append(encode(certificateBlock, all[0].Raw), keyAlone(p.Key)...)
}

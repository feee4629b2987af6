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

// CheckOwnCA returns an error if a user-supplied CA is unsuitable as a cluster CA. The certificate may be followed by
// its chain, and key may be nil.
func CheckOwnCA(certificate, key []byte) error {
	all, err := certificates(certificate)
	if err != nil {
		return err
	}

	for i, c := range all {
		name := c.Subject.CommonName
		allows := func(u x509.ExtKeyUsage) bool { return slices.Contains(c.ExtKeyUsage, u) }
		allowsServerAndClient := len(c.ExtKeyUsage) == 0 || allows(x509.ExtKeyUsageAny) ||
			(allows(x509.ExtKeyUsageServerAuth) && allows(x509.ExtKeyUsageClientAuth))
		switch {
		case !isCA(c):
			return fmt.Errorf("certificate %s is not a CA certificate", name)
		case i > 0 && !signedBy(all[i-1], c):
			return fmt.Errorf("%s did not sign %s: the file must start with the cluster's CA, followed by its chain",
				name, all[i-1].Subject.CommonName)
		case len(c.PermittedDNSDomains)+len(c.ExcludedDNSDomains)+len(c.PermittedIPRanges)+len(c.ExcludedIPRanges) > 0:
			return fmt.Errorf("%s has name constraints, but a cluster needs certificates for names such as "+
				"kubernetes, localhost and future host names", name)
		case !allowsServerAndClient:
			return fmt.Errorf("the extended key usage of %s does not allow both server and client authentication", name)
		}
	}

	switch {
	case algorithmOf(all[0].PublicKey) == "":
		return errors.New("unsupported key type: expected ECDSA P-256 or P-384, or RSA with 2048, 3072 or 4096 bits")
	case key == nil:
		return nil
	case bytes.Contains(key, []byte("ENCRYPTED")):
		return errors.New("its key is protected by a passphrase; remove the passphrase with \"openssl pkey\"")
	}
	_, err = ParseCA(certificate, key)
	return err
}

// Adopt turns a user-supplied CA into one that the cluster can use as its only trust anchor. An intermediate CA gets a
// self-signed certificate with the same name and key, and its original certificate becomes part of the chain for leaf
// certificates. This is needed because OpenSSL does not accept an intermediate as a trust anchor, and trusting the root
// would admit every certificate that the root ever signed.
func Adopt(supplied KeyPair) (KeyPair, error) {
	ca, key, err := supplied.parse()
	if err != nil {
		return KeyPair{}, err
	}
	if signedBy(ca, ca) { // a root CA is a trust anchor already
		return KeyPair{Certificate: encode(certificateBlock, ca.Raw), Key: keyAlone(supplied.Key)}, nil
	}

	template := likeCA(ca)
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return KeyPair{}, fmt.Errorf("creating a self-signed certificate for CA %s: %w", ca.Subject.CommonName, err)
	}
	adopted := KeyPair{Certificate: encode(certificateBlock, der), Key: keyAlone(supplied.Key)}
	all, err := certificates(supplied.Certificate)
	if err != nil {
		return adopted, err
	}
	for _, c := range all {
		if !signedBy(c, c) { // a chain omits the root
			adopted.Chain = append(adopted.Chain, encode(certificateBlock, c.Raw)...)
		}
	}
	return adopted, nil
}

// keyAlone returns only the first private key block in text.
func keyAlone(text []byte) []byte {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if strings.HasSuffix(block.Type, pkcs8KeyBlock) {
			return encode(block.Type, block.Bytes)
		}
	}
	return nil
}

// Combined returns the signing certificate followed by its key, for use as a single file.
func (p KeyPair) Combined() []byte {
	all, err := certificates(p.Certificate)
	if err != nil {
		return nil
	}
	return append(encode(certificateBlock, all[0].Raw), keyAlone(p.Key)...)
}

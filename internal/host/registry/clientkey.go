package registry

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"time"
)

// ClientKeyPair returns a self-signed TLS client certificate and its key, in PEM format, that replace a password for
// pulls. Docker needs them, because it sends a mirror no password except the one for Docker Hub. The result depends
// only on the password, so that it is identical in every plan.
func ClientKeyPair(password string) (certificate, key []byte) {
	private := clientKey(password)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "registry client"},
		NotBefore: time.Unix(0, 0), NotAfter: time.Date(9999, time.December, 31, 23, 59, 59, 0, time.UTC),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}

	// Neither call can fail for an Ed25519 key, whose signatures use no randomness.
	certificate, _ = x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	key, _ = x509.MarshalPKCS8PrivateKey(private)
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})
}

// NewNodeUser returns the user that nodes pull as, with its password or with the ClientKeyPair of that password.
func NewNodeUser(salt, password string) User {
	user := NewUser(salt, password, Rights{})
	user.PublicKey = clientKey(password).Public().(ed25519.PublicKey)
	return user
}

func clientKey(password string) ed25519.PrivateKey {
	seed := sha256.Sum256([]byte("kubewright registry client key:" + password))
	return ed25519.NewKeyFromSeed(seed[:])
}

// byCertificate returns the user with the public key of a client's certificate, or "". The TLS handshake has proved
// that the client has the private key, so the rest of the certificate is ignored.
func (u Users) byCertificate(chain []*x509.Certificate) string {
	if len(chain) == 0 {
		return ""
	}
	for name, user := range u {
		if user.PublicKey != nil && user.PublicKey.Equal(chain[0].PublicKey) {
			return name
		}
	}
	return ""
}

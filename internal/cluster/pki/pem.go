package pki

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
)

// PEM block types, as kubeadm writes and client-go reads them (cmd/kubeadm/app/util/pkiutil and client-go/util/keyutil,
// v1.37.1).
const (
	certificateBlock = "CERTIFICATE"
	requestBlock     = "CERTIFICATE REQUEST"
	ecKeyBlock       = "EC PRIVATE KEY"
	rsaKeyBlock      = "RSA PRIVATE KEY"
	pkcs8KeyBlock    = "PRIVATE KEY"
	publicKeyBlock   = "PUBLIC KEY"
)

func encode(kind string, der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})
}

// certificates parses all PEM certificates in text and fails if there are none. It skips other blocks, because a
// kubelet keeps its key in the same file.
func certificates(text []byte) ([]*x509.Certificate, error) {
	var all []*x509.Certificate
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != certificateBlock {
			continue
		}
		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("cannot parse a certificate: %w", err)
		}
		all = append(all, c)
	}

	if len(all) == 0 {
		return nil, errors.New("no PEM certificate found")
	}
	return all, nil
}

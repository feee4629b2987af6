package credential

import (
	"bytes"
	"cmp"
	"context"
	"crypto/x509"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/resource"
)

// ExternalEtcdClient is the client certificate for an external etcd, which only the user can renew.
const ExternalEtcdClient = PKIDir + "/etcd-external/client.crt"

// CertificatesReport lists the certificates on the host, including CAs. Its result is a list of CertificateFound.
type CertificatesReport struct{}

// CertificateFound describes a certificate on a host.
type CertificateFound struct {
	// Path is the file that contains the certificate.
	Path string `json:"path"`
	// Name is the subject's common name.
	Name string `json:"name,omitempty"`
	// Issuer is the issuer's common name.
	Issuer string `json:"issuer,omitempty"`
	// KeyID and IssuerKeyID are the subject and authority key identifiers in hex, if present. They distinguish CAs with
	// the same name.
	KeyID       string `json:"keyID,omitempty"`
	IssuerKeyID string `json:"issuerKeyID,omitempty"`
	// CA is set for a CA certificate.
	CA bool `json:"authority,omitempty"`
	// From and Until are the validity period.
	From  time.Time `json:"from"`
	Until time.Time `json:"until"`
	// Problem is the reason why the certificate cannot be read. If it is set, only Path is valid.
	Problem string `json:"problem,omitempty"`
}

// ID is the same on every host.
func (r CertificatesReport) ID() resource.ID {
	return resource.ID{Kind: "certificates", Name: "machine"}
}

// Look reads the certificates in and below /etc/kubernetes/pki, in the kubeconfigs in /etc/kubernetes, and those of the
// kubelet. For the kubelet it reads only the current certificates, not earlier ones.
func (r CertificatesReport) Look(ctx context.Context, env *resource.Env) (any, error) {
	found := []CertificateFound{}
	add := func(file string, certificates func(text []byte) ([]byte, error)) error {
		text, err := resource.ReadFile(env, file)
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err == nil {
			text, err = certificates(text)
		}

		switch {
		case err != nil:
			found = append(found, CertificateFound{Path: file, Problem: err.Error()})
		case text != nil:
			found = append(found, readCertificates(file, text)...)
		}
		return ctx.Err()
	}

	same := func(text []byte) ([]byte, error) { return text, nil }
	inside := func(text []byte) ([]byte, error) {
		k, err := readKubeconfig(text)
		if err != nil || len(k.user.ClientCertificateData) == 0 {
			return nil, err // the kubeconfig refers to a file or uses a token
		}
		return k.user.ClientCertificateData, nil
	}

	for _, place := range []struct {
		dir, ending string
		read        func([]byte) ([]byte, error)
	}{{PKIDir, ".crt", same}, {PKIDir + "/etcd", ".crt", same}, {path.Dir(PKIDir), ".conf", inside}} {
		names, err := resource.ListIfExists(env, place.dir)
		if err != nil {
			return nil, fmt.Errorf("listing %s: %w", place.dir, err)
		}
		for _, name := range names {
			if path.Ext(name) != place.ending {
				continue
			}
			if err := add(path.Join(place.dir, name), place.read); err != nil {
				return nil, err
			}
		}
	}

	for _, file := range []string{currentPair, kubeletPKIDir + "/kubelet-server-current.pem", ExternalEtcdClient} {
		if err := add(file, same); err != nil {
			return nil, err
		}
	}
	return found, nil
}

// readCertificates returns all CAs in PEM data, or its leaf certificate without the chain. The data may also contain a
// key.
func readCertificates(file string, text []byte) []CertificateFound {
	var found []CertificateFound
	for block, rest := pem.Decode(bytes.TrimSpace(text)); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" {
			continue
		}

		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return append(found, CertificateFound{Path: file, Problem: "the certificate cannot be parsed: " +
				strings.TrimPrefix(err.Error(), "x509: ")})
		}
		signer := c.AuthorityKeyId
		if len(signer) == 0 && c.IsCA && c.CheckSignatureFrom(c) == nil { // a root may omit the authority key ID
			signer = c.SubjectKeyId
		}

		found = append(found, CertificateFound{
			Path: file, Name: c.Subject.CommonName, CA: c.IsCA, From: c.NotBefore.UTC(), Until: c.NotAfter.UTC(),
			Issuer: cmp.Or(c.Issuer.CommonName, c.Issuer.String()),
			KeyID:  hex.EncodeToString(c.SubjectKeyId), IssuerKeyID: hex.EncodeToString(signer),
		})
		if !found[0].CA {
			break
		}
	}

	if len(found) == 0 {
		return []CertificateFound{{Path: file, Problem: "the file contains no certificate"}}
	}
	return found
}

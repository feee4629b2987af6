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

// ExternalEtcdClient is the certificate for an external etcd, which only the user can renew.
const ExternalEtcdClient = PKIDir + "/etcd-external/client.crt"

// CertificatesReport looks at the certificates that lie on the machine, those of CAs among them. It finds a list of
// CertificateFound.
type CertificatesReport struct{}

// CertificateFound is one that lies on a machine.
type CertificateFound struct {
	// Path of the file that it is in.
	Path string `json:"path"`
	// Name is its common name.
	Name string `json:"name,omitempty"`
	// Issuer is the common name of who signed it.
	Issuer string `json:"issuer,omitempty"`
	// KeyID and IssuerKeyID are the identifiers of both keys in hex, if it has them. They tell CAs of one name apart.
	KeyID       string `json:"keyID,omitempty"`
	IssuerKeyID string `json:"issuerKeyID,omitempty"`
	// CA says that it is that of one.
	CA bool `json:"authority,omitempty"`
	// From and Until it is valid.
	From  time.Time `json:"from"`
	Until time.Time `json:"until"`
	// Problem is why it cannot be read; then nothing else is known.
	Problem string `json:"problem,omitempty"`
}

// ID is the same everywhere.
func (r CertificatesReport) ID() resource.ID {
	return resource.ID{Kind: "certificates", Name: "machine"}
}

// Look reads them: /etc/kubernetes/pki and what is below, the kubeconfigs beside, and what the kubelet has. Of a
// kubelet it is the pair in use that counts, not those before.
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
			return nil, err // it leads to a file, or has a token
		}
		return k.user.ClientCertificateData, nil
	}
	for _, place := range []struct {
		dir, ending string
		read        func([]byte) ([]byte, error)
	}{{PKIDir, ".crt", same}, {PKIDir + "/etcd", ".crt", same}, {path.Dir(PKIDir), ".conf", inside}} {
		names, err := env.Files.List(place.dir)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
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

// readCertificates reads all CAs of a text, or its leaf without the chain behind it. It may hold a key, too.
func readCertificates(file string, text []byte) []CertificateFound {
	var found []CertificateFound
	for block, rest := pem.Decode(bytes.TrimSpace(text)); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" {
			continue
		}
		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return append(found, CertificateFound{Path: file, Problem: "its certificate cannot be read: " +
				strings.TrimPrefix(err.Error(), "x509: ")})
		}
		signer := c.AuthorityKeyId
		if len(signer) == 0 && c.IsCA && c.CheckSignatureFrom(c) == nil { // a root need not name itself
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
		return []CertificateFound{{Path: file, Problem: "it holds no certificate"}}
	}
	return found
}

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
func (r CertificatesReport) Look(ctx context.Context, env *resource.Env) ([]CertificateFound, error) {
	found := []CertificateFound{}
	add := func(file string) error {
		certificates, exists := certificatesInFile(env, file)
		if !exists {
			return nil
		}
		found = append(found, certificates...)
		return ctx.Err()
	}

	for _, place := range []struct{ dir, extension string }{
		{PKIDir, ".crt"}, {PKIDir + "/etcd", ".crt"}, {path.Dir(PKIDir), kubeconfigExtension},
	} {
		names, err := resource.ListIfExists(env, place.dir)
		if err != nil {
			return nil, fmt.Errorf("listing %s: %w", place.dir, err)
		}
		for _, name := range names {
			if path.Ext(name) != place.extension {
				continue
			}
			if err := add(path.Join(place.dir, name)); err != nil {
				return nil, err
			}
		}
	}

	const kubeletServerPair = kubeletPKIDir + "/kubelet-server-current.pem"
	for _, file := range []string{KubeletClientPair, kubeletServerPair, ExternalEtcdClient} {
		if err := add(file); err != nil {
			return nil, err
		}
	}
	return found, nil
}

// kubeconfigExtension distinguishes kubeconfigs from PEM files.
const kubeconfigExtension = ".conf"

// isForeignConf reports whether a file has the extension of kubeconfigs, but is none of the cluster's own. It may hold
// the settings of another program, as a cloud provider's cloud.conf does.
func isForeignConf(file string) bool {
	switch path.Base(file) {
	case "admin.conf", "super-admin.conf", "controller-manager.conf", "scheduler.conf", path.Base(kubeletConf),
		path.Base(bootstrapKubeletConf):
		return false
	}
	return path.Ext(file) == kubeconfigExtension
}

// certificatesInFile returns the certificates in a PEM file or a kubeconfig, and whether the file exists. If the file
// cannot be read or parsed, the result has an entry with a Problem, unless the file belongs to another program.
func certificatesInFile(env *resource.Env, file string) (found []CertificateFound, exists bool) {
	text, err := resource.ReadFile(env, file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, false
	}
	if err == nil && path.Ext(file) == kubeconfigExtension {
		text, err = embeddedCertificate(text)
	}

	switch {
	case err != nil && isForeignConf(file):
		return nil, true
	case err != nil:
		return []CertificateFound{{Path: file, Problem: err.Error()}}, true
	case text == nil: // for example, a kubeconfig without an embedded certificate
		return nil, true
	}
	return readCertificates(file, text), true
}

// embeddedCertificate returns the client certificate in a kubeconfig, or nil if the kubeconfig refers to a file or uses
// a token.
func embeddedCertificate(text []byte) ([]byte, error) {
	k, err := readKubeconfig(text)
	if err != nil || len(k.user.ClientCertificateData) == 0 {
		return nil, err
	}
	return k.user.ClientCertificateData, nil
}

// readCertificates returns all CAs in PEM data, or its leaf certificate without the chain. The data may also contain a
// key.
func readCertificates(file string, text []byte) []CertificateFound {
	var certificates []CertificateFound
	for block, rest := pem.Decode(bytes.TrimSpace(text)); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" {
			continue
		}

		cert, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return append(certificates, CertificateFound{Path: file, Problem: "the certificate cannot be parsed: " +
				strings.TrimPrefix(err.Error(), "x509: ")})
		}
		issuerKeyID := cert.AuthorityKeyId
		// A root may omit the authority key ID.
		if len(issuerKeyID) == 0 && cert.IsCA && cert.CheckSignatureFrom(cert) == nil {
			issuerKeyID = cert.SubjectKeyId
		}

		certificates = append(certificates, CertificateFound{
			Path: file, Name: cert.Subject.CommonName, CA: cert.IsCA, From: cert.NotBefore.UTC(),
			Until:  cert.NotAfter.UTC(),
			Issuer: cmp.Or(cert.Issuer.CommonName, cert.Issuer.String()),
			KeyID:  hex.EncodeToString(cert.SubjectKeyId), IssuerKeyID: hex.EncodeToString(issuerKeyID),
		})
		if !certificates[0].CA { // the file starts with a leaf certificate, so the rest is its chain
			break
		}
	}

	if len(certificates) == 0 {
		return []CertificateFound{{Path: file, Problem: "the file contains no certificate"}}
	}
	return certificates
}

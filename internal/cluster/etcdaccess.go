package cluster

import (
	"crypto/tls"
	"fmt"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

// EtcdAccess holds the PEM credentials with which API servers connect to an external etcd.
type EtcdAccess struct {
	// CA holds the CA certificates that signed the etcd servers' certificates.
	CA []byte
	// Certificate is the API servers' client certificate, and Key is its private key, which is secret.
	Certificate, Key []byte
}

// readEtcdAccess reads the credentials for an external etcd, and checks that the certificate matches the key.
func readEtcdAccess(secrets secretFiles, external v1alpha1.ExternalEtcd) (EtcdAccess, error) {
	var access EtcdAccess
	var err error
	if access.CA, err = readCertificates(secrets.dir, external.CA); err != nil {
		return EtcdAccess{}, fmt.Errorf("etcd.external.ca: %w", err)
	}
	if access.Certificate, err = readCertificates(secrets.dir, external.Certificate); err != nil {
		return EtcdAccess{}, fmt.Errorf("etcd.external.certificate: %w", err)
	}

	if access.Key, _, err = secrets.read(external.Key); err != nil {
		return EtcdAccess{}, fmt.Errorf("etcd.external.key: %w", err)
	}
	if _, err := tls.X509KeyPair(access.Certificate, access.Key); err != nil {
		return EtcdAccess{}, fmt.Errorf("etcd.external: certificate %s and key %s are not a valid pair: %w",
			external.Certificate, external.Key, err)
	}
	return access, nil
}

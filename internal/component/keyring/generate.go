package keyring

import (
	"fmt"
	"time"

	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
)

// Generate returns new key files for a cluster, by path.
func Generate(c *cluster.Cluster) (map[string][]byte, error) {
	fresh := map[string][]byte{}
	algorithm := pki.Algorithm(c.Certificates.Algorithm)
	validity, err := time.ParseDuration(c.Certificates.AuthorityValidity)
	if err != nil {
		return nil, fmt.Errorf("certificates.authorityValidity: %w", err)
	}

	for _, name := range []rotation.Name{rotation.Kubernetes, rotation.Etcd, rotation.FrontProxy} {
		pair, err := pki.NewCA(name.CommonName(), algorithm, validity, time.Now())
		if err != nil {
			return nil, fmt.Errorf("generating the CA %s: %w", name, err)
		}
		fresh[name.Path()] = pair.Certificate
		fresh[name.KeyPath()] = pair.Key
	}

	fresh[credential.ServiceAccountKey], fresh[credential.ServiceAccountPublic], err = pki.NewServiceAccount(algorithm)
	if err != nil {
		return nil, fmt.Errorf("generating the service account keys: %w", err)
	}

	if c.Encryption.Provider != "none" {
		if fresh[credential.EncryptionConfig], err = pki.NewEncryption(c.Encryption.Provider, "key1",
			c.Encryption.Resources); err != nil {
			return nil, err
		}
	}
	if fresh[credential.BackupKey], err = pki.NewBackupKey(); err != nil {
		return nil, fmt.Errorf("generating the backup key: %w", err)
	}
	return fresh, nil
}

// makeFresh generates the keys of a new cluster, once.
func (k *Keyring) makeFresh(c *cluster.Cluster) (err error) {
	if k.fresh == nil {
		k.fresh, err = Generate(c)
	}
	return err
}

// makeBackupKey generates the backup key, once, for a cluster that predates the backup feature. It returns the key's
// digest.
func (k *Keyring) makeBackupKey() (string, error) {
	if k.files[credential.BackupKey] == nil {
		key, err := pki.NewBackupKey()
		if err != nil {
			return "", err
		}
		k.files[credential.BackupKey] = key
	}
	return resource.DigestOf(k.files[credential.BackupKey]), nil
}

package rotation

import (
	"maps"

	"github.com/kubewright/kubewright/internal/cluster/pki"
)

// Paths of key files on control plane nodes. The first three are the same as with kubeadm.
const (
	PKIDir               = "/etc/kubernetes/pki"
	ServiceAccountKey    = PKIDir + "/sa.key"
	ServiceAccountPublic = PKIDir + "/sa.pub"
	EncryptionConfig     = "/etc/kubernetes/encryption.yaml"
	// Signer is the controller manager's signing certificate and key while ca.crt may contain two CAs. The controller
	// manager refuses to sign with a file that contains more than one.
	Signer = PKIDir + "/ca-signer.pem"
	// RecordPath is the file that holds the Record.
	RecordPath = "/etc/kubernetes/keys.json"
)

// Path returns the file that defines which keys are trusted: the CA bundle, the public keys or the encryption
// configuration.
func (n Name) Path() string {
	switch n {
	case ServiceAccounts:
		return ServiceAccountPublic
	case Encryption:
		return EncryptionConfig
	}
	return PKIDir + "/" + n.CA() + ".crt"
}

// KeyPath returns the file that holds the private or secret key.
func (n Name) KeyPath() string {
	switch n {
	case ServiceAccounts:
		return ServiceAccountKey
	case Encryption:
		return EncryptionConfig
	}
	return PKIDir + "/" + n.CA() + ".key"
}

// Contents returns the desired content of each file that the record manages, by path.
func (r Record) Contents() (map[string][]byte, error) {
	files := map[string][]byte{BackupKey: []byte(r.BackupKey)}
	for name, k := range r.Keys {
		if !k.Recorded() { // the record holds only the generation of this key, and does not manage its files
			continue
		}
		activeKey := []byte(r.Secrets[name].Old)
		standbyKey := []byte(r.Secrets[name].New)
		if k.newSigns() {
			activeKey, standbyKey = standbyKey, activeKey
		}

		files[name.KeyPath()] = activeKey
		bothTrusted := k.Stage.Reached(Trusting) && !k.Stage.Reached(Retiring)
		// A CA or service account key has a second file, with the trusted certificates or public keys. Encryption has
		// only the file that was set above, to which the standby key is added while both keys are trusted.
		switch {
		case name != Encryption:
			files[name.Path()] = []byte(k.Trust())
		case bothTrusted:
			var err error
			if files[EncryptionConfig], err = pki.MergeEncryption(activeKey, standbyKey); err != nil {
				return nil, err
			}
		}

		// The controller manager refuses to sign with a CA file that holds two certificates, so it gets its own file.
		if name == Kubernetes && !k.Stage.Reached(Retiring) {
			files[Signer] = pki.KeyPair{Certificate: []byte(k.Trust()), Key: activeKey}.Combined()
		}
	}
	// A key can be empty, as when encryption is off, and then has no file.
	maps.DeleteFunc(files, func(_ string, content []byte) bool { return len(content) == 0 })
	return files, nil
}

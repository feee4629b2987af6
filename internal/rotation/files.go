package rotation

import (
	"maps"

	"github.com/kubewright/kubewright/internal/pki"
)

// Where control planes have keys. The first three are kubeadm's.
const (
	PKIDir               = "/etc/kubernetes/pki"
	ServiceAccountKey    = PKIDir + "/sa.key"
	ServiceAccountPublic = PKIDir + "/sa.pub"
	EncryptionConfig     = "/etc/kubernetes/encryption.yaml"
	// Signer is for controller managers while ca.crt may hold two CAs: they refuse to sign by such a file.
	Signer = PKIDir + "/ca-signer.pem"
	// RecordPath holds the Record.
	RecordPath = "/etc/kubernetes/keys.json"
)

// Path is the file that says what is accepted.
func (n Name) Path() string {
	switch n {
	case ServiceAccounts:
		return ServiceAccountPublic
	case Encryption:
		return EncryptionConfig
	}
	return PKIDir + "/" + n.CA() + ".crt"
}

// KeyPath is the file with the secret.
func (n Name) KeyPath() string {
	switch n {
	case ServiceAccounts:
		return ServiceAccountKey
	case Encryption:
		return EncryptionConfig
	}
	return PKIDir + "/" + n.CA() + ".key"
}

// Contents are those of the files that the record decides on, by path.
func (r Record) Contents() (map[string][]byte, error) {
	files := map[string][]byte{}
	for name, k := range r.Keys {
		if !k.Recorded() {
			continue
		}
		signs, other := []byte(r.Secrets[name].Old), []byte(r.Secrets[name].New)
		if k.newSigns() {
			signs, other = other, signs
		}
		files[name.KeyPath()] = signs
		both := k.Stage.Reached(Trusting) && !k.Stage.Reached(Retiring)
		switch {
		case name != Encryption:
			files[name.Path()] = []byte(k.Trust())
		case both:
			var err error
			if files[EncryptionConfig], err = pki.MergeEncryption(signs, other); err != nil {
				return nil, err
			}
		}
		if name == Kubernetes && !k.Stage.Reached(Retiring) {
			files[Signer] = pki.KeyPair{Certificate: []byte(k.Trust()), Key: signs}.Combined()
		}
	}
	maps.DeleteFunc(files, func(_ string, content []byte) bool { return len(content) == 0 })
	return files, nil
}

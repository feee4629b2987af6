package backup

import (
	"encoding/pem"
	"errors"
	"strings"

	"filippo.io/age"
	"filippo.io/age/agessh"
	"golang.org/x/crypto/ssh"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

// SSHRecipient returns an SSH public key as a recipient of backups. It reports false if age cannot encrypt to the key,
// which is the case for ECDSA keys, hardware keys and certificates.
func SSHRecipient(key ssh.PublicKey) (string, bool) {
	recipient := strings.TrimSpace(string(ssh.MarshalAuthorizedKey(key)))
	_, err := v1alpha1.ParseRecipient(recipient)
	return recipient, err == nil
}

// SSHFingerprint returns the fingerprint of a recipient as "ssh-keygen -l" prints it, or "" if it is no SSH key.
func SSHFingerprint(recipient string) string {
	key, _, _, _, err := ssh.ParseAuthorizedKey([]byte(recipient))
	if err != nil {
		return ""
	}
	return ssh.FingerprintSHA256(key)
}

// IsSSHKey reports whether a key file contains an SSH private key rather than age keys.
func IsSSHKey(content []byte) bool {
	block, _ := pem.Decode(content)
	return block != nil
}

// SSHIdentity parses an SSH private key. If the key is protected, passphrase is called when a backup needs it.
func SSHIdentity(content []byte, passphrase func() ([]byte, error)) (age.Identity, error) {
	identity, err := agessh.ParseIdentity(content)
	protected, isProtected := errors.AsType[*ssh.PassphraseMissingError](err)
	switch {
	case !isProtected:
		return identity, err
	case protected.PublicKey == nil:
		return nil, errors.New(`the key has the old PEM format and a passphrase; convert it with "ssh-keygen -p"`)
	}
	identity, err = agessh.NewEncryptedSSHIdentity(protected.PublicKey, content, passphrase)
	return lockedKey{identity}, err
}

// lockedKey is an SSH key with a passphrase. It marks its failures, which do not mean that a backup is damaged.
type lockedKey struct{ age.Identity }

type lockedKeyError struct{ error }

func (k lockedKey) Unwrap(stanzas []*age.Stanza) ([]byte, error) {
	fileKey, err := k.Identity.Unwrap(stanzas)
	if err != nil && !errors.Is(err, age.ErrIncorrectIdentity) {
		return nil, lockedKeyError{err}
	}
	return fileKey, err
}

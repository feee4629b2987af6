package pki

import "filippo.io/age"

// NewBackupKey generates an age private key for encrypting backups.
func NewBackupKey() ([]byte, error) {
	//lint:ignore SA1019 Existing backup keys are X25519, and age cannot mix them with post-quantum keys.
	k, err := age.GenerateX25519Identity()
	if err != nil {
		return nil, err
	}
	return []byte(k.String() + "\n"), nil
}

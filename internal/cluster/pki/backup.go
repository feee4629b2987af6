package pki

import "filippo.io/age"

// NewBackupKey generates an age private key for encrypting backups.
func NewBackupKey() ([]byte, error) {
	k, err := age.GenerateX25519Identity()
	if err != nil {
		return nil, err
	}
	return []byte(k.String() + "\n"), nil
}

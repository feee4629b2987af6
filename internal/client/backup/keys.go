package backup

import (
	"bytes"
	"errors"
	"fmt"
	"strings"

	"filippo.io/age"
)

// Identities parses private backup keys in the format that age-keygen writes.
func Identities(content []byte) ([]age.Identity, error) {
	list, err := age.ParseIdentities(bytes.NewReader(content))
	if err != nil {
		return nil, errors.New("no valid age private key (AGE-SECRET-KEY-1…) found") // err may quote a key
	}
	return list, nil
}

// parseRecipients parses the age public keys that a backup is encrypted to.
func parseRecipients(keys []string) ([]age.Recipient, error) {
	var list []age.Recipient
	for _, k := range keys {
		//lint:ignore SA1019 Existing backup keys are X25519, and age cannot mix them with post-quantum keys.
		r, err := age.ParseX25519Recipient(k)
		if err != nil {
			return nil, fmt.Errorf("recipient %q: %w", k, err)
		}
		list = append(list, r)
	}
	return list, nil
}

// Recipient returns the public key for an age private key.
func Recipient(key []byte) (string, error) {
	k, err := age.ParseX25519Identity(strings.TrimSpace(string(key)))
	if err != nil {
		return "", errors.New("not a valid age private key") // err may quote the key
	}
	return k.Recipient().String(), nil
}

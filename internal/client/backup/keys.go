package backup

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"filippo.io/age"
	"github.com/opencontainers/go-digest"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/facts"
)

// Identities parses private backup keys in the format that age-keygen writes.
func Identities(content []byte) ([]age.Identity, error) {
	list, err := age.ParseIdentities(bytes.NewReader(content))
	if err != nil {
		return nil, errors.New("no valid age private key (AGE-SECRET-KEY-1…) found") // err may quote a key
	}
	return list, nil
}

// parseRecipients parses the public keys that a backup is encrypted to.
func parseRecipients(keys []string) ([]age.Recipient, error) {
	var list []age.Recipient
	for _, k := range keys {
		r, err := v1alpha1.ParseRecipient(k)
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

// OtherRecipients returns the recipients besides the cluster's own key: those from the cluster file or, if it has none,
// the default ones. record and clusterKey are the contents of facts.BackupRecipientsFile and of the cluster key in use.
func (s Settings) OtherRecipients(record, clusterKey []byte) []string {
	if len(s.Recipients) > 0 {
		return s.Recipients
	}
	return RecordedRecipients(record, digest.FromBytes(clusterKey).String())
}

// RecordedRecipients returns the keys in the content of facts.BackupRecipientsFile. It returns none if the record is
// damaged, or was made for another cluster key than the one with the given digest.
func RecordedRecipients(record []byte, clusterKey string) []string {
	var recorded facts.BackupRecipients
	if json.Unmarshal(record, &recorded) != nil || recorded.ClusterKey != clusterKey {
		return nil
	}
	return recorded.Keys
}

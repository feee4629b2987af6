package backup

import (
	"fmt"
	"strings"

	"filippo.io/age"

	"github.com/kubewright/kubewright/internal/base/limited"
)

// clusterKey returns the cluster's own age key.
func (h Host) clusterKey() (*age.X25519Identity, error) {
	content, err := limited.ReadFile(h.Settings.Identity, limited.Key)
	if err != nil {
		return nil, err
	}
	k, err := age.ParseX25519Identity(strings.TrimSpace(string(content)))
	if err != nil {
		return nil, fmt.Errorf("%s does not contain a valid backup key", h.Settings.Identity) // err may quote the key
	}
	return k, nil
}

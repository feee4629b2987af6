package keyring

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
)

// Keyring holds the keys that control planes share, in memory only. It fetches existing keys on demand and generates
// those of a new cluster. Hosts request certificates and secrets from it, and receive only those that their planned
// resources entitle them to.
type Keyring struct {
	// fetch reads the shared files of a control plane, by path.
	fetch func(ctx context.Context, host string) (map[string][]byte, error)

	record *recordKeeper
	// NewRecipients creates the default recipients of a cluster's backups.
	NewRecipients func(ctx context.Context, clusterID string) ([]string, error)

	mu             sync.Mutex
	state          rotation.State
	fresh          map[string][]byte      // generated key files of a new cluster, by path
	token          string                 // bootstrap token for kubelets; generated once
	nodePassword   string                 // for the cluster's own registry; generated once
	backupFiles    map[string][]byte      // files of the backup being restored, by path
	backupFileKey  []byte                 // key that decrypts the backup being restored
	files          map[string][]byte      // cached file contents, by path
	holders        map[string][]string    // control planes that have each file, by path
	digests        map[string]string      // digests of shared files, by path
	caCertificates map[string]string      // CA certificates, by name
	controlPlanes  map[string]bool        // the set of control planes
	recipients     facts.BackupRecipients // created by this run
	wanted         map[string]map[resource.ID]resource.Resource
}

// Keys holds the information about a cluster's keys that components may use. It contains no private key.
type Keys struct {
	// Certificates holds the CA certificates in PEM format, by name.
	Certificates map[string]string
	// Shared holds the digests of the files that control planes share, by path.
	Shared map[string]string
	// Encrypts is true if the API servers currently have a configuration for encryption at rest.
	Encrypts bool
	// State is the key rotation state, and Moves lists the rotation stage changes in this plan. Urgent is true while a
	// compromised key is being replaced.
	State  rotation.State
	Moves  []rotation.Move
	Urgent bool
	// Compromised is like Urgent, but is also true if this plan only begins to replace the key.
	Compromised bool
	// NewNodePassword is the password with which nodes log in to the cluster's own registry if no host has one yet.
	// It is secret, and the same for the whole run.
	NewNodePassword string
	// Findings reports missing or conflicting keys, and the progress of rotations.
	Findings []plan.Finding
}

// ReplacesExpiredCA reports whether the next rotation replaces an expired CA.
func (k Keys) ReplacesExpiredCA() bool { return len(k.Moves) > 0 && k.Moves[0].Expired }

// New returns an empty keyring, which calls fetch to read the shared files of a control plane, by path.
func New(fetch func(ctx context.Context, host string) (map[string][]byte, error)) *Keyring {
	return &Keyring{fetch: fetch, record: &recordKeeper{fetch: fetch}, files: map[string][]byte{}}
}

// content returns the content of a file that control planes share, from the key record, from the cache, or from the
// first control plane that still has the version that was observed during planning.
func (k *Keyring) content(ctx context.Context, path string) ([]byte, error) {
	k.mu.Lock()
	content := k.files[path]
	holders := slices.Clone(k.holders[path])
	digest := k.digests[path]
	inRecord := digest != "" && digest == k.state.Files[path] // the key record has this version of the file
	k.mu.Unlock()
	if inRecord {
		return k.recorded(ctx, path)
	}
	if content != nil {
		return content, nil
	}

	var failed []error
	for _, host := range holders {
		files, err := k.fetch(ctx, host)
		if err == nil && files[path] == nil {
			err = fmt.Errorf("%s no longer has %s", host, path)
		}
		if err == nil && digest != "" && resource.DigestOf(files[path]) != digest {
			err = fmt.Errorf("%s changed on %s during the run", path, host)
		}
		if err != nil {
			failed = append(failed, err)
			continue
		}

		k.mu.Lock()
		defer k.mu.Unlock()
		k.files[path] = files[path]
		return files[path], nil
	}
	return nil, fmt.Errorf("no control plane could provide %s: %w", path, errors.Join(failed...))
}

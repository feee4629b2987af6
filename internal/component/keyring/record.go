package keyring

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
)

// This file holds the keyring methods that use the key record, the file on control planes that stores keys and their
// rotation state.

// firstRecord creates the key rotation state of a new cluster. That state is needed only if the cluster file asks for
// something other than first-generation keys that Kubewright generates.
func (k *Keyring) firstRecord(c *cluster.Cluster) (problems []plan.Finding) {
	for _, name := range rotation.Names() {
		problems = append(problems, unusableCA(c, name, time.Now())...)
	}

	if problems != nil {
		return problems
	}
	first, err := rotation.First(c.WantedKeys(), time.Now())
	if err != nil {
		return []plan.Finding{{Severity: plan.Error, Message: "cannot generate the cluster's keys: " + err.Error()}}
	}
	k.record.setRecord(first)
	k.state = first.State
	return nil
}

// fillFromRecord adds the keys that are stored in the key rotation state file. Only the encryption configuration may be
// edited manually, and only between rotations; the version on the hosts then takes precedence.
func (k *Keyring) fillFromRecord(hosts map[string]facts.Host, keys Keys) (problems []plan.Finding) {
	maps.Copy(k.digests, k.state.Files)
	maps.Copy(keys.Shared, k.state.Files)
	for name, key := range k.state.Keys {
		if name.CA() != "" && key.Recorded() {
			keys.Certificates[name.CA()] = key.Trust()
			delete(keys.Shared, name.Path()) // a CA is listed in Certificates instead
			delete(keys.Shared, name.KeyPath())
		}
	}

	const path = rotation.EncryptionConfig
	for _, host := range slices.Sorted(maps.Keys(k.controlPlanes)) {
		switch digest := hosts[host].Kubernetes.Shared[path]; {
		case digest == "" || k.state.Knows(path, digest): // absent, or not edited
		case k.state.Key(rotation.Encryption).Stage == rotation.Done: // edited between rotations
			delete(keys.Shared, path)
			delete(k.digests, path)
		default:
			problems = append(problems, plan.Finding{Severity: plan.Error,
				Message: path + " was edited manually on " + host + " during a rotation of the encryption key",
				Remedy: "Undo the edit. If it added a key, first rewrite all objects so that none of them " +
					"uses that key"})
		}
	}
	return problems
}

// encrypts reports whether the API servers currently have an encryption configuration. The cluster file decides only if
// the hosts give no evidence either way, because wrongly omitting the configuration would delete the key. The last
// argument holds the files of a backup that is being restored.
func encrypts(c *cluster.Cluster, hosts map[string]facts.Host, keys rotation.State,
	backupFiles map[string][]byte) bool {
	const path = rotation.EncryptionConfig
	recorded := keys.Key(rotation.Encryption).Recorded()
	hasEvidence := backupFiles != nil // a backup, or a running API server, shows what the cluster uses
	for _, h := range c.With(v1alpha1.ControlPlane) {
		k := hosts[h.Name].Kubernetes
		digest := k.Shared[path]
		hasUnrecordedFile := digest != "" && !keys.Knows(path, digest)
		usesUnrecordedKey := !recorded && k.Settings[facts.Encryption] != ""
		if hasUnrecordedFile || usesUnrecordedKey {
			return true
		}
		hasEvidence = hasEvidence || (k.Formed && component.HasAPIServer(hosts[h.Name]))
	}

	// No host has a key that the key record lacks. Trust the record first, then the backup or the running API servers.
	if recorded {
		return keys.Files[path] != ""
	}
	if hasEvidence {
		return backupFiles[path] != nil // false without a backup: the API servers run without encryption
	}
	return c.Encrypts()
}

// recorded returns the content of a key file as stored in the key rotation state.
func (k *Keyring) recorded(ctx context.Context, path string) ([]byte, error) {
	record, err := k.record.current(ctx)
	if err != nil {
		return nil, err
	}
	contents, err := record.Contents()
	return contents[path], err
}

// live returns the current content of a key file, which is the starting point for rotating that key. It returns nil for
// the encryption configuration of a cluster without encryption.
func (k *Keyring) live(ctx context.Context, path string) ([]byte, error) {
	k.mu.Lock()
	certificates := k.caCertificates
	digest := k.digests[path]
	k.mu.Unlock()
	for name, certificate := range certificates {
		if path == credential.CACertificatePath(name) {
			return []byte(certificate), nil
		}
	}

	if path == rotation.EncryptionConfig && digest == "" {
		return nil, nil
	}
	return k.content(ctx, path)
}

package keyring

import (
	"context"
	"strings"

	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
)

// UseBackup makes the key files of a backup that is being restored available to hosts, together with the key that
// decrypts the backup. It returns the resulting state of the cluster's keys.
func (k *Keyring) UseBackup(ctx context.Context, c *cluster.Cluster, hosts map[string]facts.Host,
	files map[string][]byte, fileKey []byte) (rotation.State, error) {
	k.mu.Lock()
	k.backupFiles = files
	k.backupFileKey = fileKey
	k.mu.Unlock()
	if err := k.record.restore(ctx, c, hosts, files); err != nil {
		return rotation.State{}, err
	}
	return k.record.observe(c, hosts), nil
}

// fillFromBackup takes the key files that no host has from the backup being restored. It returns the paths of the files
// that the backup lacks too. It adds the certificates and digests to the maps in keys.
func (k *Keyring) fillFromBackup(missing []string, keys Keys) (stillMissing []string) {
	// etcd hosts may have a CA certificate whose key was lost with the control planes
	for name := range keys.Certificates {
		if path := credential.CAKeyPath(name); len(k.holders[path]) == 0 && k.backupFiles[path] != nil {
			k.files[path] = k.backupFiles[path]
		}
	}

	for _, path := range missing {
		content := k.backupFiles[path]
		if content == nil {
			stillMissing = append(stillMissing, path)
			continue
		}
		k.files[path] = content
		// A .crt file is the certificate of a CA, which comes with its key.
		if name, ok := strings.CutSuffix(strings.TrimPrefix(path, credential.PKIDir+"/"), ".crt"); ok {
			keys.Certificates[name] = string(content)
			k.files[credential.CAKeyPath(name)] = k.backupFiles[credential.CAKeyPath(name)]
			continue
		}

		digest := resource.DigestOf(content)
		keys.Shared[path] = digest
		k.digests[path] = digest
	}
	return stillMissing
}

package converge

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/kubewright/kubewright/internal/host/backup"
	"github.com/kubewright/kubewright/internal/resource/credential"
)

// openBackup opens and verifies the backup to restore, then makes its keys available to hosts. The keys stay in memory.
func (s *Session) openBackup(ctx context.Context, file string, keys backup.KeyFile) (*backup.Archive, error) {
	keys, err := s.withClusterKey(ctx, keys)
	if err != nil {
		return nil, err
	}
	if len(keys.Identities) == 0 {
		return nil,
			errors.New("cannot decrypt the backup: no reachable control plane has the cluster's backup key; pass " +
				"your key with --identity")
	}
	f, err := os.Open(file)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	fileKey, err := backup.FileKey(f, keys.Identities...)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return nil, err
	}
	a, warning, err := keys.Verify(f)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	s.warnAboutBackup(warning)
	s.keys.backupFileKey, s.keys.backupFiles = fileKey, map[string][]byte{}
	for path, saved := range a.Files {
		s.keys.backupFiles[path] = saved.Content
	}
	hosts, _ := s.fileHosts()
	return a, s.keys.record.restore(ctx, s.o.Cluster, hosts, s.keys.backupFiles)
}

// withClusterKey fetches the cluster's backup key from the first control plane that has it, and adds its signer to the
// trusted keys. The backup key also decrypts the backup if the user supplied no key.
func (s *Session) withClusterKey(ctx context.Context, keys backup.KeyFile) (backup.KeyFile, error) {
	hosts, _ := s.fileHosts()
	for _, name := range s.reachableControlPlanes() {
		if hosts[name].Kubernetes.Shared[credential.BackupKey] == "" {
			continue
		}
		shared, err := s.fleet.shared(ctx, name)
		if err != nil {
			return keys, err
		}
		if keys, err = keys.WithClusterKey(shared[credential.BackupKey]); err != nil {
			return keys, fmt.Errorf("%s: %s: %w", name, credential.BackupKey, err)
		}
		break
	}
	return keys, nil
}

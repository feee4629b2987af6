package operation

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/component/keyring"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/resource/credential"
)

// openedBackup is a verified backup whose keys are available to hosts.
type openedBackup struct {
	*backup.Archive
	// fileKey decrypts the backup file.
	fileKey []byte
	// keys is the state of the cluster's keys after the restore.
	keys rotation.State
}

// openBackup opens and verifies the backup to restore, then makes its keys available to hosts. The keys stay in memory.
func openBackup(ctx context.Context, s *engine.Session, file string, keys backup.KeyFile) (openedBackup, error) {
	keys, err := withClusterKey(ctx, s, keys)
	if err != nil {
		return openedBackup{}, err
	}
	if len(keys.Identities) == 0 {
		return openedBackup{},
			errors.New("cannot decrypt the backup: no reachable control plane has the cluster's backup key; pass " +
				"your key with --identity")
	}

	f, err := os.Open(file)
	if err != nil {
		return openedBackup{}, err
	}
	defer func() { _ = f.Close() }()

	// The file key decrypts only this backup. Reading it consumes the start of the file, so rewind afterwards.
	fileKey, err := backup.FileKey(f, keys.Identities...)
	if err != nil {
		return openedBackup{}, fmt.Errorf("%s: %w", file, err)
	}
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return openedBackup{}, err
	}

	archive, warning, err := keys.Verify(f)
	if err != nil {
		return openedBackup{}, fmt.Errorf("%s: %w", file, err)
	}
	warnAboutBackup(s, warning)
	stat, err := f.Stat()
	if err != nil {
		return openedBackup{}, err
	}
	if archive.Digest, err = backup.FileDigest(file); err != nil {
		return openedBackup{}, err
	}

	archive.Size = stat.Size()
	s.OfferFile(archive.Digest, file, cluster.Names(s.Cluster().CoreHosts()))
	saved := map[string][]byte{}
	for path, savedFile := range archive.Files {
		saved[path] = savedFile.Content
	}

	hosts, _ := s.FileHosts()
	state, err := keyringOf(s).UseBackup(ctx, s.Cluster(), hosts, saved, fileKey)
	return openedBackup{Archive: archive, fileKey: fileKey, keys: state}, err
}

// withClusterKey fetches the cluster's backup key from the first control plane that has it, and adds its signer to the
// trusted keys. The backup key also decrypts the backup if the user supplied no key.
func withClusterKey(ctx context.Context, s *engine.Session, keys backup.KeyFile) (backup.KeyFile, error) {
	hosts, _ := s.FileHosts()
	_, upToDate := keyring.State(s.Cluster(), hosts) // after an interrupted rotation, only these have the new key
	for _, name := range slices.Concat(upToDate, reachableControlPlanes(s)) {
		if hosts[name].Kubernetes.Shared[credential.BackupKey] == "" {
			continue
		}
		shared, err := s.Fleet().Shared(ctx, name)
		if err != nil {
			return keys, err
		}
		clusterKey := backup.ClusterKeyInUse(shared[credential.BackupKey], shared[rotation.RecordPath])
		if keys, err = keys.WithClusterKey(clusterKey); err != nil {
			return keys, fmt.Errorf("%s: %s: %w", name, credential.BackupKey, err)
		}
		break
	}
	return keys, nil
}

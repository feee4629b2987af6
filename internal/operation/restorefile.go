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
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/component/keyring"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
)

// openedBackup is a verified backup whose keys are available to hosts.
type openedBackup struct {
	*backup.Archive
	// fileKey decrypts the backup file.
	fileKey []byte
	// matched is the number of surviving nodes whose CA proves the origin. It is 0 if no such proof was needed.
	matched int
	// keys is the state of the cluster's keys after the restore.
	keys rotation.State
}

// openBackup opens and verifies the backup to restore, then makes its keys available to hosts. The keys stay in memory.
func openBackup(ctx context.Context, s *engine.Session, file string, keys backup.KeyFile) (openedBackup, error) {
	keys, err := restoreKeys(ctx, s, keys)
	if err != nil {
		return openedBackup{}, err
	}
	opened, warning, err := verifyBackupFile(s, file, keys)
	if err != nil {
		return openedBackup{}, err
	}
	warnAboutBackup(s, warning)

	stat, err := os.Stat(file)
	if err != nil {
		return openedBackup{}, err
	}
	if opened.Digest, err = backup.FileDigest(file); err != nil {
		return openedBackup{}, err
	}
	opened.Size = stat.Size()
	s.OfferFile(opened.Digest, file, cluster.Names(s.Cluster().CoreHosts()))

	saved := map[string][]byte{}
	for path, savedFile := range opened.Files {
		saved[path] = savedFile.Content
	}
	hosts, _ := s.FileHosts()
	opened.keys, err = keyringOf(s).UseBackup(ctx, s.Cluster(), hosts, saved, opened.fileKey)
	return opened, err
}

// verifyBackupFile decrypts a backup to its end, and checks its origin: by its signer if the cluster's is known, and
// otherwise by the CA that the surviving nodes trust. The warning is set if neither can prove the origin.
func verifyBackupFile(s *engine.Session, file string, keys backup.KeyFile) (_ openedBackup, warning string, _ error) {
	f, err := os.Open(file)
	if err != nil {
		return openedBackup{}, "", err
	}
	defer func() { _ = f.Close() }()

	// The file key decrypts only this backup. Reading it consumes the start of the file, so rewind afterwards.
	var opened openedBackup
	opened.fileKey, err = backup.FileKey(f, keys.Identities...)
	if errors.As(err, &backup.KeyError{}) {
		return openedBackup{}, "", fmt.Errorf("%w. %s", err, identityAdvice)
	}
	if err != nil {
		return openedBackup{}, "", fmt.Errorf("%s: %w", file, err)
	}
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return openedBackup{}, "", err
	}
	if opened.Archive, warning, err = keys.Verify(f); err != nil {
		return openedBackup{}, "", fmt.Errorf("%s: %w", file, err)
	}

	survivors := survivorCAs(s)
	if len(keys.Signers) > 0 || len(survivors) == 0 {
		return opened, warning, nil
	}
	opened.matched = len(survivors)
	return opened, "", opened.MatchSurvivors(survivors)
}

// survivorCAs returns the content of ca.crt on each reachable host that has the file, by name.
func survivorCAs(s *engine.Session) map[string]string {
	hosts, _ := s.FileHosts()
	trusted := map[string]string{}
	for name, f := range hosts {
		if certificate := f.Kubernetes.CAs[pki.Kubernetes].Certificate; certificate != "" {
			trusted[name] = certificate
		}
	}
	return trusted
}

// identityAdvice tells the user which keys decrypt a backup.
const identityAdvice = "Pass --identity with the SSH private key that created the cluster, the key file from the " +
	"workstation that created it, or a key for backup.recipients"

// restoreKeys returns the keys that decrypt and verify the backup to restore. If the user has given no key, they are
// the cluster's own and the workstation's. The session must hold the locks.
func restoreKeys(ctx context.Context, s *engine.Session, given backup.KeyFile) (backup.KeyFile, error) {
	keys, err := withClusterKey(ctx, s, given)
	if err != nil {
		return keys, err
	}
	return withWorkstationKey(s, given, keys)
}

// withWorkstationKey returns keys extended with the workstation's key file, unless the user has given one. It fails if
// that leaves no key to decrypt with.
func withWorkstationKey(s *engine.Session, given, keys backup.KeyFile) (backup.KeyFile, error) {
	saved, err := workstationKey(s, given)
	if err != nil && len(keys.Signers) == 0 { // a control plane's key makes the workstation's unnecessary
		return keys, err
	}

	keys = keys.WithTrust(saved.Trust())
	keys.Identities = slices.Concat(keys.Identities, saved.Identities)
	if len(keys.Identities) == 0 {
		return keys, errors.New("cannot decrypt the backup: neither a reachable control plane nor this workstation " +
			"has the cluster's backup key. " + identityAdvice)
	}
	return keys, nil
}

// FetchRestorable finds the backup that name selects, and has it downloaded. download writes a backup to a file and
// returns its path.
//
// If the cluster's signer is unknown, a worker can offer a forgery that claims to be the newest backup. FetchRestorable
// then tries the candidate of each signer, and returns the first whose origin the surviving nodes prove.
func FetchRestorable(ctx context.Context, s *engine.Session, name string, given backup.KeyFile,
	download func(KeptBackup) (string, error)) (path string, err error) {
	candidates, err := findCandidates(ctx, s, name, given)
	if err != nil {
		return "", err
	}
	if len(candidates[0].trust.Signers) > 0 { // the restore verifies the signature
		return download(candidates[0])
	}
	keys, err := withWorkstationKey(s, given, given) // no control plane has reported a key
	if err != nil {
		return "", err
	}

	hasSurvivors := len(survivorCAs(s)) > 0
	switch {
	case !hasSurvivors && len(candidates) > 1:
		return "", rivalsError(candidates)
	case !hasSurvivors && len(candidates[0].Workers) == len(candidates[0].Places()):
		return "", fmt.Errorf("backup %s rejected: only %s has it, and nothing proves its origin, because no node has "+
			"the cluster's ca.crt. Pass --identity with a key file that records the signer", candidates[0].Name,
			candidates[0].Where())
	case !hasSurvivors: // the restore warns that it cannot verify the origin
		return download(candidates[0])
	}

	var refusals []error
	for _, k := range candidates {
		path, err := download(k)
		if err == nil {
			err = checkCandidate(s, k, path, keys)
		}
		if err == nil || ctx.Err() != nil {
			for _, refusal := range refusals {
				warnAboutBackup(s, "skipping "+refusal.Error())
			}
			return path, err
		}
		refusals = append(refusals, fmt.Errorf("the copy on %s: %w", k.Where(), err))
	}
	return "", errors.Join(refusals...)
}

// checkCandidate returns an error unless the file at path is the listed backup, and comes from the cluster.
func checkCandidate(s *engine.Session, k KeptBackup, path string, keys backup.KeyFile) error {
	opened, _, err := verifyBackupFile(s, path, keys)
	if err == nil && (opened.Name != k.Name || opened.Signer != k.Signer) {
		// A forger could otherwise pass an old backup off as the newest.
		return fmt.Errorf("backup %s rejected: its file does not match its metadata", k.Name)
	}
	return err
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

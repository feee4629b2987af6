package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"filippo.io/age"
	"github.com/google/renameio/v2"

	"github.com/kubewright/kubewright/internal/base/limited"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/pki"
)

// Workstation holds what the operator's computer keeps for the clusters of one name: a key file for each cluster that
// was created from it, and copies of backups. The zero value has neither.
type Workstation struct {
	// Cluster is the name of the cluster, and ClusterFile is the absolute path of its cluster file.
	Cluster, ClusterFile string
	// KeyDir is the directory of the key files.
	KeyDir string
	// Copies is the directory of the copies.
	Copies Directory
	// LoginKey returns the SSH key that has logged in to the control plane nodes, as a recipient. It returns "" if age
	// cannot encrypt to that key. It may be nil.
	LoginKey func(context.Context) string
}

// SavedKey is a key file that apply created on the workstation.
type SavedKey struct {
	KeyFile
	Path string

	content []byte
}

// Key returns the key file of a cluster, or the zero value if the workstation has none.
func (w Workstation) Key(clusterID string) (SavedKey, error) {
	if w.KeyDir == "" || !isClusterID(clusterID) {
		return SavedKey{}, nil
	}
	path := w.keyPath(clusterID)
	content, err := limited.ReadFile(path, limited.Key)
	if errors.Is(err, os.ErrNotExist) {
		return SavedKey{}, nil
	}
	if err != nil {
		return SavedKey{}, err
	}

	parsed, err := ParseKeyFile(content)
	if err != nil {
		return SavedKey{}, fmt.Errorf("%s: %w; put back your copy of the file, or move it away", path, err)
	}
	return SavedKey{KeyFile: parsed, Path: path, content: content}, nil
}

func (w Workstation) keyPath(clusterID string) string {
	return filepath.Join(w.KeyDir, w.Cluster+"_"+clusterID+".key")
}

// isClusterID reports whether an ID, which may come from a worker, can be part of a file name.
func isClusterID(id string) bool {
	return id != "" && len(id) <= 64 && !strings.ContainsAny(id, "/.\x00")
}

// Decrypts reports whether the file has the secret key of a recipient.
func (k SavedKey) Decrypts(recipient string) bool {
	return slices.ContainsFunc(k.Identities, func(identity age.Identity) bool {
		own, isX25519 := identity.(*age.X25519Identity)
		return isX25519 && own.Recipient().String() == recipient
	})
}

// NewRecipients adds a new secret key to a cluster's key file, and returns its public key together with the LoginKey.
// The earlier keys stay in the file, for the backups that are encrypted to them.
func (w Workstation) NewRecipients(ctx context.Context, clusterID string) ([]string, error) {
	if w.KeyDir == "" {
		return nil, errors.New("the workstation has no home directory; set HOME, or backup.recipients")
	}
	if !isClusterID(clusterID) {
		return nil, fmt.Errorf("%.80q is not a valid cluster ID", clusterID)
	}
	saved, err := w.Key(clusterID)
	if err != nil {
		return nil, err
	}
	content := saved.content
	if content == nil {
		content = fmt.Appendf(nil, "# Decrypts the backups of the Kubernetes cluster %s, with all its keys.", w.Cluster)
	}

	secret, err := pki.NewBackupKey()
	if err != nil {
		return nil, err
	}
	public, err := Recipient(secret)
	if err != nil {
		return nil, err
	}
	content = fmt.Appendf(nil, "%s\n%s", bytes.TrimSpace(content), secret)
	if err := writePrivate(w.keyPath(clusterID), content); err != nil {
		return nil, err
	}

	recipients := []string{public}
	if w.LoginKey != nil {
		recipients = append(recipients, w.LoginKey(ctx))
	}
	return slices.DeleteFunc(recipients, func(r string) bool { return r == "" }), nil
}

// RecordTrust records in the key file the signers that the control plane nodes report.
func (k SavedKey) RecordTrust(t Trust) error {
	updated := RecordSigners(k.content, t)
	if bytes.Equal(updated, k.content) {
		return nil
	}
	return writePrivate(k.Path, updated)
}

// writePrivate atomically writes a file that only its owner can read.
func writePrivate(path string, content []byte) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return renameio.WriteFile(path, content, 0o600, renameio.WithTempDir(filepath.Dir(path)),
		renameio.WithStaticPermissions(0o600))
}

// AllCopies returns the workstation's copies of the backups of all clusters of this name, newest first.
func (w Workstation) AllCopies(ctx context.Context) ([]Info, error) {
	if w.Copies == "" {
		return nil, nil
	}
	all, err := w.Copies.List(ctx)
	return Newest(all), err
}

// CopiesOf is like AllCopies, for one cluster.
func (w Workstation) CopiesOf(ctx context.Context, clusterID string) ([]Info, error) {
	all, err := w.AllCopies(ctx)
	return lists.Filter(all, func(i Info) bool { return i.ClusterID == clusterID }), err
}

// Keep stores a copy of the backup whose file write produces, and deletes the surplus copies of its cluster.
func (w Workstation) Keep(ctx context.Context, i Info, write func(io.Writer) error) error {
	if w.Copies == "" {
		return errors.New("the workstation has no directory for copies of backups")
	}
	if err := w.Copies.Receive(ctx, i, write); err != nil {
		return err
	}

	all, err := w.CopiesOf(ctx, i.ClusterID)
	for _, surplus := range SurplusCopies(all) {
		err = errors.Join(err, w.Copies.Delete(ctx, surplus.Name))
	}
	return err
}

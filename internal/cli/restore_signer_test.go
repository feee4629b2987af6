package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/cluster/pki"
)

// If there is no cluster file, restore extracts the cluster file from the backup, unless the key file shows that the
// backup is from another cluster.
func TestRestoreFromNothingVerifiesTheBackup(t *testing.T) {
	const stored = "../client/backup/testdata/"
	must := func(content []byte, err error) []byte {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return content
	}

	oldKey := must(os.ReadFile(stored + "unsigned/backup.key"))
	withSigner := func(clusterKey []byte) []byte {
		key, err := backup.DeriveSigningKey(clusterKey)
		if err != nil {
			t.Fatal(err)
		}
		return backup.RecordSigners(oldKey, backup.Trust{Signers: []backup.Signer{key.Signer()}})
	}

	ours := withSigner(must(os.ReadFile(stored + "unsigned/cluster.key")))
	other := withSigner(must(pki.NewBackupKey()))
	for _, c := range []struct {
		backup  string
		key     []byte
		written bool
		want    string
	}{
		{"signed", ours, true, "the cluster file of prod as of"},
		{"unsigned", ours, true, "Warning: backup prod-20261220T130000Z-m1 is unsigned"},
		{"signed", oldKey, true, "every command in it runs"},
		{"unsigned", oldKey, true, "cannot be verified"},
		{"signed", other, false, "m1 rejected"},
		{"unsigned", other, false, "m1 rejected"},
	} {
		dir := t.TempDir()
		key := filepath.Join(dir, "backup.key")
		file := filepath.Join(dir, "cluster.yaml")
		if err := os.WriteFile(key, c.key, 0o600); err != nil {
			t.Fatal(err)
		}
		out, err := runCLI("restore", stored+c.backup+"/prod-20261220T130000Z-m1.backup", "-i", key, "-f", file)
		if err != nil {
			out += err.Error()
		}

		_, missing := os.Stat(file)
		if (err == nil) != c.written || (missing == nil) != c.written || !strings.Contains(out, c.want) {
			t.Errorf("%s backup: got %q and %v; want %q, written: %v", c.backup, out, missing, c.want, c.written)
		}
	}
}

func TestBackupKeyWithoutCluster(t *testing.T) {
	t.Chdir(t.TempDir())
	if out, err := runCLI("backup", "key", "k"); err != nil || !strings.Contains(out, "backup key k --record-signer") {
		t.Fatalf("backup key k = %q, %v; want a hint about --record-signer", out, err)
	}
	if _, err := runCLI("backup", "key", "k", "--record-signer"); exitCode(err) != exitUsage {
		t.Errorf("recording a signer without a cluster file: %v", err)
	}
	if _, err := readKeyFile("k", nil /* passphrase */); err != nil {
		t.Error(err)
	}
}

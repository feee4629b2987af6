package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/engine/event"
)

// TestBackupKeyRotation rotates all keys after a theft. The old backup key must open no later backup, and earlier
// backups must stay usable.
func TestBackupKeyRotation(t *testing.T) {
	_, o := newHosts(t, "backupkey", 1)
	o.must(t, "apply", "--yes")
	o.kube(t, "create secret generic kept --from-literal=word=remembered")
	o.must(t, "backup", "now")
	before := o.downloadNewest(t, "before.backup")
	oldKey := o.on(t, "m1", "cat "+backup.ClusterKeyPath)
	o.writeFile(t, "own.key", oldKey)
	o.must(t, "backup", "key", "own.key", "--record-signer")

	workstationKey, err := os.ReadFile(o.backupKeyFile(t))
	noError(t, err)
	o.writeFile(t, "stolen.key", string(workstationKey))

	checkNewBackup := func(file string) backup.Info {
		t.Helper()
		info := o.downloadNewest(t, file)
		for _, old := range []string{"own.key", "stolen.key"} {
			mentions(t, o.run(t, "backup", "test", info.Name, "--identity", old).stderr, "cannot decrypt backup")
		}
		if info.Signer == before.Signer {
			t.Fatalf("%s is signed with the old key", info.Name)
		}
		return info
	}

	// The timer fires when only the rotation's record has the new keys.
	checkRotated := o.expectRotation(t)
	mentions(t, o.must(t, "certificates", "rotate", "--all", "--distrust-old"), "--record-signer")
	o.killedAt(t, func(v event.Event) bool { return v.Kind == event.ResourceDone && v.Step == "key record" })
	o.on(t, "m1", "systemctl start kubewright-backup.service")
	during := checkNewBackup("during.backup")

	mentions(t, o.must(t, "apply", "--yes"), "Its key is "+o.backupKeyFile(t))
	checkRotated()
	for _, name := range []string{"newest", before.Name} {
		o.must(t, "backup", "test", name, "--identity", o.backupKeyFile(t))
	}
	newKey := o.on(t, "m1", "cat "+backup.ClusterKeyPath)

	// A backup that the old key writes now is refused, and the real one is accepted.
	dir := t.TempDir()
	late, lateFile := imitate(t, filepath.Join(o.dir, "before.backup"), []byte(oldKey), retiredKey, dir)
	o.copyTo(t, "m1", dir, "/root/imitations")
	o.on(t, "m1", "mv /root/imitations/* /var/lib/kubewright/backups/")
	mentions(t, o.run(t, "backup", "test", late.Name).stderr, "no valid signature")
	mentions(t, o.run(t, "restore", lateFile, "--yes", "--cluster", "e2e").stderr, "retired after a theft")
	mentions(t, o.must(t, "backup", "list"), "retired", "invalid", "verified")
	o.must(t, "backup", "key", "own.key", "--record-signer")
	o.must(t, "backup", "test", before.Name, "--identity", "own.key")
	o.must(t, "backup", "test", before.Name)

	o.kube(t, "delete secret kept")
	o.must(t, "restore", "before.backup", "--yes", "--cluster", "e2e")
	o.checkKeptSecret(t)
	if o.on(t, "m1", "cat "+backup.ClusterKeyPath) != newKey {
		t.Error("the restore of an old backup changed the backup key")
	}
	o.must(t, "backup", "now")
	if after := checkNewBackup("after.backup"); after.Signer != during.Signer {
		t.Errorf("the signer changed again, from %s to %s", during.Signer, after.Signer)
	}
	o.nothing(t, "after the restore")

	// A new backup brings the retired key to fresh hosts.
	f, err := os.Open(filepath.Join(o.dir, "after.backup"))
	noError(t, err)
	defer func() { _ = f.Close() }()
	keys, err := backup.ParseKeyFile([]byte(newKey))
	noError(t, err)
	archive, _, err := keys.Verify(f)
	noError(t, err)
	if !strings.Contains(string(archive.Files[backup.ClusterKeyPath].Content), strings.TrimSpace(oldKey)) {
		t.Error("the new backup lacks the retired key")
	}
}

// downloadNewest saves the newest backup in a file, and returns its metadata.
func (o operator) downloadNewest(t *testing.T, file string) backup.Info {
	t.Helper()
	o.must(t, "backup", "get", "newest", "--out", file)
	return o.listBackups(t)[0].Info
}

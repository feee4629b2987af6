package keyring_test

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/component/keyring"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
)

// backupTrust returns the signers of the key that a host would take a backup with now.
func (k *keyCluster) backupTrust(host string) backup.Trust {
	key, err := backup.ParseClusterKey(
		backup.ClusterKeyInUse(k.read(host, rotation.BackupKey), k.read(host, rotation.RecordPath)))
	k.must(err)
	return key.Trust()
}

func TestNoNewKeyIsBackedUpWithTheOldBackupKey(t *testing.T) {
	if testing.Short() {
		t.Skip("slow")
	}

	k := newKeyCluster(t, "")
	chance := rand.New(rand.NewPCG(3, 0))
	var stolen []backup.Signer
	for _, generation := range []int{2, 3} {
		_, before := k.look()
		stolen = slices.Insert(stolen, 0, k.backupTrust("cp1").Signers[0])
		k.afterChange = func() {
			_, now := k.look()
			for _, host := range []string{"cp1", "cp2", "cp3"} {
				for path, content := range now[host] {
					if !bytes.Equal(content, before[host][path]) && k.backupTrust(host).Signers[0] == stolen[0] {
						t.Fatalf("%s would back up the new %s with the old backup key", host, path)
					}
				}
			}
		}

		k.wants(allOf(generation))
		k.off = []string{"cp3"}
		k.settle(chance)
		k.off = nil
		k.settle(chance)
		for _, host := range []string{"cp1", "cp2", "cp3"} {
			key, err := backup.ParseKeyFile(k.read(host, rotation.BackupKey))
			if err != nil || !slices.Equal(key.Retired, stolen) || len(key.Identities) != generation {
				t.Fatalf("%s has %d keys and has retired %v (%v); want %d and %v", host, len(key.Identities),
					key.Retired, err, generation, stolen)
			}
		}
	}

	k.afterChange = nil
	added := &k.cluster.Hosts[3]
	added.Roles = []v1alpha1.Role{v1alpha1.ControlPlane}
	k.settle(nil)
	if !bytes.Equal(k.read(added.Name, rotation.BackupKey), k.read("cp1", rotation.BackupKey)) {
		t.Errorf("a control plane that is added later has another backup key: %s", k.findings)
	}
}

func TestOnlyATheftReplacesTheBackupKey(t *testing.T) {
	k := newKeyCluster(t, "")
	first := k.read("cp1", rotation.BackupKey)
	k.wants("certificates: {authorities: {frontProxy: {generation: 2}}}")
	k.settle(nil)
	if !bytes.Equal(k.read("cp1", rotation.BackupKey), first) ||
		!bytes.Contains(k.read("cp1", rotation.RecordPath), []byte(`"format": 1`)) {
		t.Error("a routine rotation changed the backup key, or the format of the record")
	}

	k.wants("certificates: {authorities: {frontProxy: {generation: 3, distrust: 2}}}")
	k.round(nil)
	if !strings.Contains(k.findings, "--record-signer") || len(k.backupTrust("cp1").Retired) != 1 ||
		!bytes.Contains(k.read("cp1", rotation.RecordPath), []byte(`"format": 2`)) {
		t.Errorf("the first round after a theft did not announce and store a new backup key: %s", k.findings)
	}
}

// The timer of a host must be up to date before the host has anything new to back up.
func TestBackupSettingsPrecedeANewBackupKey(t *testing.T) {
	for seed := range uint64(5) {
		k := newKeyCluster(t, "")
		k.wants(allOf(2))
		var applied []string
		k.beforeApply = func(host string, r resource.Resource) {
			applied = append(applied, host+" "+r.ID().Name)
			if _, isRecord := r.(credential.KeyRecord); !isRecord {
				return
			}
			for _, path := range []string{backup.SettingsPath, "/usr/local/bin/kubewright-backup"} {
				if !slices.Contains(applied, host+" "+path) {
					t.Errorf("seed %d: %s gets the new keys before %s", seed, host, path)
				}
			}
		}
		k.round(rand.New(rand.NewPCG(seed, 0)))
	}
}

func TestRestoreKeepsTheNewBackupKey(t *testing.T) {
	k := newKeyCluster(t, "")
	_, before := k.look()
	k.wants(allOf(2))
	k.round(nil)
	_, begun := k.look() // only the record has the new key
	k.settle(nil)
	rotated, after := k.look()
	fresh := map[string]facts.Host{"cp1": {}, "cp2": {}, "cp3": {}}

	for name, c := range map[string]struct {
		onto  map[string]facts.Host
		files map[string][]byte
	}{
		"an old backup onto the rotated cluster": {rotated, before["cp1"]},
		"the first new backup onto fresh hosts":  {fresh, begun["cp1"]},
		"a later backup onto fresh hosts":        {fresh, after["cp1"]},
	} {
		ring := keyring.New(after.Fetch)
		_, err := ring.UseBackup(t.Context(), k.cluster, c.onto, c.files, nil)
		k.must(err)
		got := ring.Current(k.cluster, c.onto).Shared[rotation.BackupKey]
		if want := resource.DigestOf(after["cp1"][rotation.BackupKey]); got != want {
			t.Errorf("%s: the backup key has the digest %q; want %q", name, got, want)
		}
	}
}

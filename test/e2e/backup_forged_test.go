package e2e

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"filippo.io/age"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/cluster/pki"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
)

// imitation is a kind of backup that a test writes. Its value replaces the host in the backup's name.
type imitation string

const (
	forgedSigned   imitation = "forged-signed"   // signed by another key
	forgedUnsigned imitation = "forged-unsigned" // written without knowledge of the cluster's key
	earlierRelease imitation = "earlier"         // unsigned, but genuine
	forgedByWorker imitation = "worker"          // signed by another key, and without the CA's key
	retiredKey     imitation = "retired"         // signed by the key that decrypts the original
)

// imitate writes a copy of a real backup and its metadata into dir, for the same recipients and with a higher revision.
// The copy could be restored; only its origin differs. It returns the metadata and the path of the copy.
func imitate(t *testing.T, original string, key []byte, kind imitation, dir string) (backup.Info, string) {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}

	content, err := os.ReadFile(original)
	check(err)
	identities, err := backup.Identities(key)
	check(err)
	a, err := backup.Open(bytes.NewReader(content), identities...)
	check(err)
	defer a.Close()

	var state, out bytes.Buffer
	check(a.WriteState(&state))
	var recipients []age.Recipient
	for _, text := range a.Recipients {
		r, err := v1alpha1.ParseRecipient(text)
		check(err)
		recipients = append(recipients, r)
	}

	i := a.Info
	i.Name = strings.TrimSuffix(i.Name, i.Host) + string(kind)
	i.Revision += 1_000_000
	i.Signer = ""
	otherKey, err := pki.NewBackupKey()
	check(err)
	if kind == retiredKey {
		otherKey = key
	}
	signing, err := backup.DeriveSigningKey(otherKey)
	check(err)
	if kind != earlierRelease {
		a.Files[backup.ClusterKeyPath] = backup.File{Path: backup.ClusterKeyPath, Mode: 0o600, Content: otherKey}
	}

	if kind == forgedByWorker {
		caKey := a.Files[credential.CAKeyPath(pki.Kubernetes)]
		caKey.Content, err = pki.NewKey(pki.ECDSAP256)
		check(err)
		a.Files[caKey.Path] = caKey
	}
	signed := kind != forgedUnsigned && kind != earlierRelease
	write := backup.Write
	if signed {
		write = signing.Write
	}
	check(write(&out, recipients, i, slices.Collect(maps.Values(a.Files)), &state))
	i.Size = int64(out.Len())
	i.Digest = fmt.Sprintf("sha256:%x", sha256.Sum256(out.Bytes()))
	if signed {
		i, err = signing.Sign(i)
		check(err)
	}

	metadata, err := json.Marshal(i)
	check(err)
	path := filepath.Join(dir, i.Name+".backup")
	check(os.WriteFile(path, out.Bytes(), 0o600))
	check(os.WriteFile(filepath.Join(dir, i.Name+backup.InfoSuffix), metadata, 0o600))
	return i, path
}

// refusesForgeries adds imitations of the backup file original to the backups on m1. No command may use the forged
// ones.
func (o operator) refusesForgeries(t *testing.T, original string) {
	t.Helper()
	key := []byte(o.on(t, "m1", "cat "+backup.ClusterKeyPath))
	dir := t.TempDir()
	signed, signedFile := imitate(t, original, key, forgedSigned, dir)
	unsigned, unsignedFile := imitate(t, original, key, forgedUnsigned, dir)
	earlier, _ := imitate(t, original, key, earlierRelease, dir)
	o.copyTo(t, "m1", dir, "/root/imitations")
	o.on(t, "m1", "mv /root/imitations/* /var/lib/kubewright/backups/")
	running := o.containers(t, "m1")

	for name, file := range map[string]string{signed.Name: signedFile, unsigned.Name: unsignedFile} {
		for _, args := range [][]string{
			{"backup", "test", name},
			{"backup", "open", name, "--", "true"},
			{"backup", "recover", "namespace/default", "--from", name, "--yes"},
			{"restore", name, "--yes", "--cluster", "e2e"},
			{"restore", file, "--yes", "--cluster", "e2e"},
		} {
			if r := o.run(t, args...); r.code == 0 || !strings.Contains(r.stderr, "backup "+name+" rejected") {
				t.Errorf("%v exits with %d; want it to refuse the backup:\n%s%s", args, r.code, r.stdout, r.stderr)
			}
		}
	}

	if now := o.containers(t, "m1"); now != running {
		t.Fatalf("a forged backup stopped containers:\n%s\nbefore:\n%s", now, running)
	}
	if r := o.run(t, "backup", "show"); r.code != 0 || !strings.Contains(r.stdout, " verified ed25519:") ||
		!strings.Contains(r.stderr, "skipping backup") {
		t.Errorf("the newest backup is not a verified one:\n%s%s", r.stdout, r.stderr)
	}
	if r := o.run(t, "backup", "test", earlier.Name); r.code != 0 || !strings.Contains(r.stderr, "is unsigned") {
		t.Errorf("testing an unsigned backup exits with %d; want 0 and a warning:\n%s", r.code, r.stderr)
	}
}

// storeForgery uploads a forged imitation of a backup to the store of operator.s3 on a machine.
func (o operator) storeForgery(t *testing.T, machine, original, keyFile string) {
	t.Helper()
	key, err := os.ReadFile(keyFile)
	if err != nil {
		t.Fatal(err)
	}
	i, path := imitate(t, original, key, forgedSigned, t.TempDir())
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }()

	store := backup.S3{Called: "offsite", Endpoint: "http://" + o.address(t, machine) + ":7070", Region: "eu",
		Bucket: "backups", Prefix: i.Cluster, AccessKey: "key", SecretKey: "not-a-secret"}
	if err := store.Put(t.Context(), i, f); err != nil {
		t.Fatal(err)
	}
	if all := o.listBackups(t); len(all) < 2 || all[len(all)-1].Name != i.Name ||
		all[len(all)-1].Verdict != backup.Invalid {
		t.Fatalf("the forged backup is not listed last, as invalid: %+v", all)
	}
}

package backup

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"encoding/json"
	"encoding/pem"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"filippo.io/age"
	"github.com/opencontainers/go-digest"
	"golang.org/x/crypto/ssh"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/pki"
)

func TestNewRecipientsKeepEarlierKeys(t *testing.T) {
	w := Workstation{Cluster: "prod", KeyDir: t.TempDir() + "/keys",
		LoginKey: func(context.Context) string { return "ssh-ed25519 AAAA" }}
	first := noError(w.NewRecipients(t.Context(), "id"))
	signer := newOrigin(t).key.Signer()
	if err := noError(w.Key("id")).RecordTrust(Trust{Signers: []Signer{signer}}); err != nil {
		t.Fatal(err)
	}
	second := noError(w.NewRecipients(t.Context(), "id"))

	key := noError(w.Key("id"))
	if first[0] == second[0] || !key.Decrypts(first[0]) || !key.Decrypts(second[0]) || second[1] != "ssh-ed25519 AAAA" {
		t.Errorf("the recipients are %q and %q; want two keys in the file, each with the SSH key", first, second)
	}
	if mode := noError(os.Stat(key.Path)).Mode().Perm(); mode != 0o600 || !slices.Contains(key.Signers, signer) {
		t.Errorf("the file has mode %v and the signers %v; want 0600 and %s", mode, key.Signers, signer)
	}
}

func TestClustersWithOneNameAreToldApart(t *testing.T) {
	root := t.TempDir()
	at := func(file string) Workstation {
		return Workstation{Cluster: "prod", ClusterFile: filepath.Join(root, file), Copies: Directory(root + "/state")}
	}
	use := func(file, id string) {
		t.Helper()
		if err := errors.Join(writePrivate(at(file).ClusterFile, nil), at(file).RecordOrigin(id)); err != nil {
			t.Fatal(err)
		}
	}
	expect := func(file, want, failure string) {
		t.Helper()
		id, err := at(file).LastClusterID()
		wantText(t, file, id, want)
		wantText(t, file, errorText(err), failure)
	}

	expect("berlin/cluster.yaml", "", "")
	use("berlin/cluster.yaml", "first")
	expect("paris/cluster.yaml", "", "only with other cluster files")

	use("berlin/cluster.yaml", "recreated")
	use("paris/cluster.yaml", "paris")
	expect("berlin/cluster.yaml", "recreated", "")
	expect("berlin/new-hosts.yaml", "recreated", "")

	if err := os.Rename(root+"/paris", root+"/france"); err != nil {
		t.Fatal(err)
	}
	expect("france/cluster.yaml", "paris", "")
	expect("berlin/new-hosts.yaml", "", "only with other cluster files")
}

func TestDefaultRecipientsEndWithTheClusterKey(t *testing.T) {
	record := noError(json.Marshal(facts.BackupRecipients{ClusterKey: digest.FromString("old").String(),
		Keys: []string{"default"}}))
	for _, c := range []struct {
		own        []string
		clusterKey string
		want       []string
	}{
		{nil, "old", []string{"default"}},
		{nil, "replaced", nil},
		{[]string{"own"}, "old", []string{"own"}},
	} {
		got := Settings{Recipients: c.own}.OtherRecipients(record, []byte(c.clusterKey))
		if !slices.Equal(got, c.want) {
			t.Errorf("OtherRecipients() with %q and the %s key = %q, want %q", c.own, c.clusterKey, got, c.want)
		}
	}
}

func TestProtectedSSHKeyDecrypts(t *testing.T) {
	_, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	recipient, usable := SSHRecipient(noError(ssh.NewSignerFromKey(private)).PublicKey())
	if !usable {
		t.Fatalf("SSHRecipient() refuses %s", recipient)
	}
	var file bytes.Buffer
	recipients := append(noError(parseRecipients([]string{recipient})), age.Recipient(newKey(t).Recipient()))
	if err := Write(&file, recipients, infoAt(0), nil, bytes.NewReader(fakeSnapshot(1))); err != nil {
		t.Fatal(err)
	}

	content := pem.EncodeToMemory(noError(ssh.MarshalPrivateKeyWithPassphrase(private, "", []byte("right"))))
	for passphrase, opens := range map[string]bool{"right": true, "wrong": false} {
		identity := noError(SSHIdentity(content, func() ([]byte, error) { return []byte(passphrase), nil }))
		_, _, err := read(file.Bytes(), identity)
		if (err == nil) != opens || strings.Contains(errorText(err), "corrupt") {
			t.Errorf("the %s passphrase gives %v", passphrase, err)
		}
	}
}

func TestMatchSurvivors(t *testing.T) {
	newCA := func() pki.KeyPair { return noError(pki.NewCA("kubernetes", pki.ECDSAP256, time.Hour, time.Now())) }
	ours, other := newCA(), newCA()
	for name, c := range map[string]struct {
		key     []byte
		w1, w2  []byte
		failure string
	}{
		"genuine":           {ours.Key, ours.Certificate, ours.Certificate, ""},
		"during a rotation": {ours.Key, slices.Concat(other.Certificate, ours.Certificate), ours.Certificate, ""},
		"forged":            {other.Key, ours.Certificate, ours.Certificate, "2 of 2 surviving nodes (w1, w2)"},
		"w1 is the forger":  {other.Key, other.Certificate, ours.Certificate, "1 of 2 surviving nodes (w2)"},
	} {
		// The certificate is public, so a forger can include the real one.
		a := Archive{Info: infoAt(0), Files: map[string]File{"/pki/ca.key": {Content: c.key},
			"/pki/ca.crt": {Content: ours.Certificate}}}
		err := a.MatchSurvivors(map[string]string{"w1": string(c.w1), "w2": string(c.w2)})
		wantText(t, name, errorText(err), c.failure)
	}
}

func TestBackupsAfterAppliesReplaceNoOthers(t *testing.T) {
	all := []Info{infoAt(0)}
	for minute := 1; minute <= 20; minute++ {
		i := infoAt(0)
		i.Time = i.Time.Add(time.Duration(minute) * time.Minute)
		i.Name = backupName("prod", "m1", i.Time)
		i.Manual = true
		i.AfterApply = true
		all = append(all, i)
	}
	expired := Retention{Hourly: 48}.Expired(all)
	if has(expired, all[0]) || len(all)-len(expired) != 1+appliesKept {
		t.Errorf("%d of %d backups expire; want the scheduled one and %d others to stay", len(expired), len(all),
			appliesKept)
	}
}

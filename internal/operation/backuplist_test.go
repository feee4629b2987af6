package operation

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/cluster/pki"
)

func TestNewestBackup(t *testing.T) {
	newKey := func() *backup.SigningKey {
		content, err := pki.NewBackupKey()
		if err != nil {
			t.Fatal(err)
		}
		key, err := backup.DeriveSigningKey(content)
		if err != nil {
			t.Fatal(err)
		}
		return &key
	}

	ours := newKey()
	other := newKey()
	stored := func(store string, revision int64, key *backup.SigningKey) KeptBackup {
		i := backup.Info{Name: fmt.Sprint("b", revision), Revision: revision}
		if key != nil {
			var err error
			if i, err = key.Sign(i); err != nil {
				t.Fatal(err)
			}
		}
		return KeptBackup{Info: i, Stores: []string{store}}
	}

	before := backup.Trust{Signers: []backup.Signer{ours.Signer()}}
	signing := backup.Trust{Signers: before.Signers, Signing: true}
	rotated := signing.Merge(backup.Trust{Retired: []backup.Signer{other.Signer()},
		Old: []backup.OldBackup{{Name: "b8", Signer: other.Signer()}}})
	for _, c := range []struct {
		name   string
		trust  backup.Trust
		copies []KeptBackup
		want   string
	}{
		{"not signing yet", before, []KeptBackup{stored("a", 1, nil), stored("a", 2, nil)}, "b2 in a; ; <nil>"},
		{"only unsigned ones", signing, []KeptBackup{stored("a", 1, nil)}, "no backup has a valid signature"},
		{"only invalid ones", before, []KeptBackup{stored("a", 1, other)}, "no backup has a valid signature"},
		{"an older unsigned one", signing, []KeptBackup{stored("a", 1, nil), stored("a", 2, ours)}, "b2 in a; ; <nil>"},
		{"a newer unsigned one", signing, []KeptBackup{stored("a", 9, nil), stored("a", 2, ours)},
			"b2 in a; skipping backup b9"},
		{"a newer invalid one", before, []KeptBackup{stored("a", 9, other), stored("a", 2, nil)},
			"b2 in a; skipping backup b9"},
		{"a forged copy", signing, []KeptBackup{stored("a", 2, other), stored("b", 2, ours), stored("c", 2, nil),
			stored("d", 2, ours)}, "b2 in b, d; ; <nil>"},
		{"a retired signer claims to be newer", rotated, []KeptBackup{stored("a", 8, other), stored("a", 2, ours)},
			"b2 in a; ; <nil>"},
		{"only a retired signer", rotated, []KeptBackup{stored("a", 9, other), stored("a", 8, other)},
			"b8 in a; skipping backup b9"},
		{"an old key file", backup.Trust{}, []KeptBackup{stored("a", 9, nil), stored("a", 1, ours),
			stored("a", 2, ours)}, "b2 in a; skipping backup b9"},
		{"an old key file and two signers", backup.Trust{}, []KeptBackup{stored("a", 9, other), stored("a", 2, ours)},
			"b9 in a or b2 in a; ; <nil>"},
		{"a forgery with the name of a real backup", backup.Trust{},
			[]KeptBackup{stored("a", 2, other), stored("b", 2, ours)}, "b2 in a or b2 in b; ; <nil>"},
	} {
		newest, warning, err := newestBackups(mergeBackups(c.copies, c.trust))
		places := lists.Map(newest, func(k KeptBackup) string { return k.Name + " in " + k.Where() })
		found := strings.Join(places, " or ")
		if got := fmt.Sprintf("%s; %s; %v", found, warning, err); !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

package backup

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"filippo.io/age"
)

// fakeSnapshot returns an etcd snapshot as a member sends it: database pages followed by their checksum.
func fakeSnapshot(pages int) []byte {
	b := make([]byte, pages*databasePageSize)
	r := rand.NewChaCha8([32]byte{byte(pages)})
	_, _ = r.Read(b)
	sum := sha256.Sum256(b)
	return append(b, sum[:]...)
}

const databasePageSize = 4096

func newKey(t *testing.T) *age.X25519Identity {
	t.Helper()
	//lint:ignore SA1019 Existing backup keys are X25519, and age cannot mix them with post-quantum keys.
	k, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	return k
}

func sealed(t *testing.T, info Info, files []File, state []byte, keys ...*age.X25519Identity) []byte {
	t.Helper()
	var to []age.Recipient
	for _, k := range keys {
		to = append(to, k.Recipient())
	}
	info.State = int64(len(state))
	var b bytes.Buffer
	if err := Write(&b, to, info, files, bytes.NewReader(state)); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// read opens a backup and reads it to the end.
func read(content []byte, key age.Identity) (*Archive, []byte, error) {
	a, err := Open(bytes.NewReader(content), key)
	if err != nil {
		return nil, nil, err
	}
	defer a.Close()
	var state bytes.Buffer
	err = a.WriteState(&state)
	return a, state.Bytes(), err
}

func TestArchive(t *testing.T) {
	cluster := newKey(t)
	person := newKey(t)
	info := Info{Format: Format, Name: testName, Cluster: "prod", Time: time.Now().UTC().Truncate(time.Second),
		Revision: 7}
	files := []File{{"/etc/kubernetes/pki/ca.key", 0o600, []byte("secret")}, {"/var/lib/kubewright/cluster.yaml", 0o600,
		[]byte("name: prod\n")}}
	state := fakeSnapshot(300)
	content := sealed(t, info, files, state, cluster, person)
	if bytes.Contains(content, []byte("secret")) {
		t.Error("the backup contains a secret in plain text")
	}

	for _, k := range []age.Identity{cluster, person} {
		a, got, err := read(content, k)
		if err != nil || !bytes.Equal(got, state) || a.Name != info.Name || !a.Time.Equal(info.Time) ||
			len(a.Files) != 2 {
			t.Fatalf("read back %+v and a snapshot of %d bytes, %v", a, len(got), err)
		}
		for _, f := range files {
			if is := a.Files[f.Path]; is.Mode != f.Mode || !bytes.Equal(is.Content, f.Content) {
				t.Errorf("%s was read back as %+v", f.Path, is)
			}
		}
	}

	key, err := FileKey(bytes.NewReader(content), person)
	if err != nil {
		t.Fatal(err)
	}
	if _, got, err := read(content, age.NewInjectedFileKeyIdentity(key)); err != nil || !bytes.Equal(got, state) {
		t.Errorf("with the file key, read back %d bytes, %v", len(got), err)
	}
	if _, _, err := read(sealed(t, info, files, state, cluster), age.NewInjectedFileKeyIdentity(key)); err == nil {
		t.Error("the file key decrypts a different backup")
	}
}

func TestArchiveIsRefused(t *testing.T) {
	key := newKey(t)
	state := fakeSnapshot(50)
	info := Info{Format: Format, Name: testName, Cluster: "prod"}
	whole := sealed(t, info, nil, state, key)
	refused := func(what string, content []byte, k age.Identity, want string) {
		t.Helper()
		if _, _, err := read(content, k); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v; want %q", what, err, want)
		}
	}
	for _, end := range []int{0, 1, 100, len(whole) / 2, len(whole) - 1} {
		refused("truncated", whole[:end], key, "")
	}
	refused("first half only", whole[:len(whole)/2], key, "truncated")
	for _, at := range []int{30, 400, len(whole) / 2, len(whole) - 5} {
		changed := slices.Clone(whole)
		changed[at] ^= 1
		refused("changed", changed, key, "")
	}
	refused("not a backup", []byte("hello, this is a text of somebody's"), key, "or not a backup")
	refused("another key", whole, newKey(t), "none of the given keys can decrypt")
	newer := sealed(t, Info{Format: Format + 1}, nil, state, key)
	refused("newer format", newer, key, "use a newer kubewright")
	if _, _, err := read(newer, key); strings.Contains(errorText(err), "corrupt") {
		t.Errorf("an intact backup of a later release is called corrupt: %v", err)
	}

	damaged := slices.Clone(state)
	damaged[5] ^= 1
	for what, c := range map[string]struct {
		state []byte
		want  string
	}{"damaged": {damaged, "checksum mismatch"}, "truncated": {state[:len(state)-700], "truncated"}} {
		i := info
		i.State = int64(len(c.state))
		if err := Write(io.Discard, []age.Recipient{key.Recipient()}, i, nil, bytes.NewReader(c.state)); err == nil ||
			!strings.Contains(err.Error(), c.want) {
			t.Errorf("writing a %s snapshot returned %v", what, err)
		}
	}
	full := errors.New("no space left on device")
	a, err := Open(bytes.NewReader(whole), key)
	if err != nil {
		t.Fatal(err)
	}
	defer a.Close()
	if err := a.WriteState(failing{full}); !errors.Is(err, full) || strings.Contains(err.Error(), "corrupt") {
		t.Errorf("a full disk is reported as %v", err)
	}
}

type failing struct{ error }

func (f failing) Write([]byte) (int, error) { return 0, f.error }

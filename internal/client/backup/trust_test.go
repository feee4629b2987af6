package backup

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"filippo.io/age"
	"github.com/klauspost/compress/zstd"
)

// noError returns the result of a call that must succeed.
func noError[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// origin is a fake cluster that writes backups.
type origin struct {
	identity *age.X25519Identity
	key      SigningKey
}

func newOrigin(t *testing.T) origin {
	t.Helper()
	identity := newKey(t)
	return origin{identity, noError(DeriveSigningKey([]byte(identity.String())))}
}

func (o origin) files() []File {
	files := []File{{ClusterKeyPath, 0o600, []byte(o.identity.String() + "\n")}}
	for _, name := range []string{"ca.crt", "ca.key", "etcd/ca.crt", "etcd/ca.key"} {
		files = append(files, File{"/pki/" + name, 0o600, []byte("content of " + name)})
	}
	return files
}

// infoAt returns the metadata of a backup taken the given number of hours after a fixed start time.
func infoAt(hour int) Info {
	at := time.Date(2026, 12, 20, 13+hour, 0, 0, 0, time.UTC)
	return Info{Format: Format, Name: backupName("prod", "m1", at), Cluster: "prod", ClusterID: "id",
		Time: at, Host: "m1",
		Revision: int64(100 + hour), State: int64(len(fakeSnapshot(1))), Keys: Keys{Directory: "/pki"}}
}

// backup returns a backup written by o and encrypted to the key of to, which may be the same cluster.
func (o origin) backup(t *testing.T, to origin, i Info, signed bool) (Info, []byte) {
	t.Helper()
	write := Write
	if signed {
		write = o.key.Write
	}
	var b bytes.Buffer
	if err := write(&b, []age.Recipient{to.identity.Recipient()}, i, o.files(),
		bytes.NewReader(fakeSnapshot(1))); err != nil {
		t.Fatal(err)
	}

	if signed {
		i = noError(o.key.Sign(i))
	}
	return i, b.Bytes()
}

// edit decrypts a backup, replaces some bytes of its tar stream, and encrypts it again.
func (o origin) edit(t *testing.T, content, from, to []byte) []byte {
	t.Helper()
	r := noError(zstd.NewReader(noError(age.Decrypt(bytes.NewReader(content), o.identity))))
	defer r.Close()

	plain := noError(io.ReadAll(r))
	if !bytes.Contains(plain, from) {
		t.Fatalf("the backup lacks %.40q", from)
	}

	var b bytes.Buffer
	encrypted := noError(age.Encrypt(&b, o.identity.Recipient()))
	w := noError(zstd.NewWriter(encrypted))
	plain = bytes.Replace(plain, from, to, 1)
	_, writeErr := w.Write(plain)
	if err := errors.Join(writeErr, w.Close(), encrypted.Close()); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// wantText fails unless got contains want, or both are empty.
func wantText(t *testing.T, what, got, want string) {
	t.Helper()
	if !strings.Contains(got, want) || (want == "" && got != "") {
		t.Errorf("%s: got %q, want %q", what, got, want)
	}
}

func errorText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

func TestOriginOfArchives(t *testing.T) {
	ours := newOrigin(t)
	other := newOrigin(t)
	of := func(o origin, signed bool, change func(*Info)) []byte {
		i := infoAt(0)
		if change != nil {
			change(&i)
		}
		_, content := o.backup(t, ours, i, signed)
		return content
	}

	genuine := of(ours, true, nil)
	trusted := []Signer{ours.key.Signer()}
	otherState := fakeSnapshot(2)[:databasePageSize]
	sum := sha256.Sum256(otherState)
	otherState = append(otherState, sum[:]...)
	for name, c := range map[string]struct {
		content          []byte
		signers          []Signer
		warning, refusal string
	}{
		"signed":            {genuine, trusted, "", ""},
		"unsigned":          {of(ours, false, nil), trusted, "is unsigned", ""},
		"another signer":    {of(other, true, nil), trusted, "", "it is signed by " + string(other.key.Signer())},
		"forged, unsigned":  {of(other, false, nil), trusted, "", "does not contain this cluster's backup key"},
		"no known signer":   {genuine, nil, "cannot be verified", ""},
		"no cluster ID":     {of(ours, true, func(i *Info) { i.ClusterID = "" }), nil, "", "no cluster ID"},
		"no CA":             {of(ours, true, func(i *Info) { i.Keys.Directory = "/x" }), nil, "", "lacks the CA file"},
		"re-encrypted only": {ours.edit(t, genuine, []byte("ca.key"), []byte("ca.key")), trusted, "", ""},
		"claims our signer": {of(other, false, func(i *Info) { i.Signer = ours.key.Signer() }), trusted, "",
			"does not match"},
		"altered file": {ours.edit(t, genuine, []byte("content of"), []byte("CONTENT OF")), trusted, "",
			"does not match"},
		"altered revision": {ours.edit(t, genuine, []byte(`"revision":100`), []byte(`"revision":999`)), trusted, "",
			"does not match"},
		"altered snapshot": {ours.edit(t, genuine, fakeSnapshot(1), otherState), trusted, "", "does not match"},
	} {
		keys := KeyFile{Identities: []age.Identity{ours.identity}, Signers: c.signers}
		_, warning, err := keys.Verify(bytes.NewReader(c.content))
		wantText(t, name+": error", errorText(err), c.refusal)
		wantText(t, name+": warning", warning, c.warning)
	}
}

func TestVerifyMetadata(t *testing.T) {
	ours := newOrigin(t)
	other := newOrigin(t)
	trust := Trust{Signers: []Signer{ours.key.Signer()}}
	for name, c := range map[string]struct {
		change func(*Info)
		want   Verdict
	}{
		"unchanged":        {func(*Info) {}, Verified},
		"revision":         {func(i *Info) { i.Revision++ }, Invalid},
		"digest":           {func(i *Info) { i.Digest = "sha256:00" }, Invalid},
		"test result":      {func(i *Info) { i.Test = &Test{} }, Invalid},
		"another signer":   {func(i *Info) { *i = noError(other.key.Sign(*i)) }, Invalid},
		"malformed signer": {func(i *Info) { i.Signer = "ed25519:AAAA" }, Invalid},
		"no signature":     {func(i *Info) { i.Signature = nil }, Invalid},
		"stripped":         {func(i *Info) { i.Signer, i.Signature = "", nil }, Unsigned},
	} {
		i := noError(ours.key.Sign(infoAt(0)))
		c.change(&i)
		if got := trust.Verify(i); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

func TestStoredBackupsOpen(t *testing.T) {
	file := func(path string) []byte { return noError(os.ReadFile("testdata/" + path)) }
	oldKey := file("unsigned/backup.key")
	clusterKey := file("unsigned/cluster.key")
	signer := noError(DeriveSigningKey(clusterKey)).Signer()
	recorded := RecordSigners(oldKey, Trust{Signers: []Signer{signer}})
	if keys := noError(ParseKeyFile(recorded)); !slices.Equal(keys.Signers, []Signer{signer}) {
		t.Errorf("the key file records %v", keys.Signers)
	}

	for dir, c := range map[string]struct {
		verdict Verdict
		warning string
	}{"unsigned": {Unsigned, "is unsigned"}, "signed": {Verified, ""}} {
		all := noError(Directory("testdata/" + dir).List(t.Context()))
		if len(all) != 1 || (Trust{Signers: []Signer{signer}}).Verify(all[0]) != c.verdict {
			t.Fatalf("%s: the metadata is not %s: %+v", dir, c.verdict, all)
		}

		for name, k := range map[string]struct {
			keys    KeyFile
			warning string
		}{
			"a control plane":    {noError(KeyFile{}.WithClusterKey(clusterKey)), c.warning},
			"a recorded signer":  {noError(ParseKeyFile(recorded)), c.warning},
			"an old key file":    {noError(ParseKeyFile(oldKey)), "cannot be verified"},
			"old key file, host": {noError(noError(ParseKeyFile(oldKey)).WithClusterKey(clusterKey)), c.warning},
		} {
			_, warning, err := k.keys.Verify(bytes.NewReader(file(dir + "/" + testName + backupSuffix)))
			wantText(t, dir+" with "+name+": error", errorText(err), "")
			wantText(t, dir+" with "+name+": warning", warning, k.warning)
		}
	}
	_, err := ParseKeyFile(append(oldKey, signerComment+"ed25519:short\n"...))
	wantText(t, "a damaged signer", errorText(err), "line 2 has an invalid signer")
}

// host returns a control plane node of the cluster, with an empty backup directory.
func (o origin) host(t *testing.T) Host {
	t.Helper()
	dir := t.TempDir()
	h := Host{Record: filepath.Join(dir, "record"), IdentityFile: filepath.Join(dir, "identity"),
		Settings: Settings{Cluster: "prod", Host: "m1", Directory: t.TempDir(), Identity: filepath.Join(dir, "key"),
			Signing: true, Keys: Keys{Directory: filepath.Join(dir, "pki")}}}
	content := map[string]string{h.IdentityFile: `{"cluster": "id"}`, h.Identity: o.identity.String()}
	for _, f := range o.files()[1:] {
		content[dir+f.Path] = string(f.Content)
		h.Files = append(h.Files, dir+f.Path)
	}

	for path, text := range content {
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700),
			os.WriteFile(path, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	return h
}

func (d Directory) add(t *testing.T, i Info, content []byte) {
	t.Helper()
	if err := errors.Join(os.WriteFile(d.file(i.Name, backupSuffix), content, 0o600),
		d.Note(t.Context(), i)); err != nil {
		t.Fatal(err)
	}
}

func TestHostSignsOnceConfigured(t *testing.T) {
	ours := newOrigin(t)
	for signing, want := range map[bool]Verdict{false: Unsigned, true: Verified} {
		h := ours.host(t)
		h.Signing = signing
		d := Directory(h.Directory)
		i := infoAt(0)
		i.Keys = h.Keys
		if err := h.write(t.Context(), &i, bytes.NewReader(fakeSnapshot(1))); err != nil {
			t.Fatal(err)
		}

		a, _, err := read(noError(os.ReadFile(d.file(i.Name, backupSuffix))), ours.identity)
		if err != nil || (a.Signer == ours.key.Signer()) != signing {
			t.Fatalf("signing %v: the archive is %+v, %v", signing, a, err)
		}
		// Recording a test keeps a signature valid, and never signs unsigned metadata.
		if err := h.noteTest(t.Context(), d, noError(d.List(t.Context()))[0], Test{Failed: "bad \xff"}); err != nil {
			t.Fatal(err)
		}

		all := noError(h.selectable(t.Context(), d))
		if len(all) != 1 || all[0].Test == nil || noError(h.trust()).Verify(all[0]) != want {
			t.Errorf("signing %v: got %+v, want one %s backup with a test", signing, all, want)
		}
		i.ClusterID = ""
		wantText(t, "no cluster ID", errorText(h.write(t.Context(), &i, nil)), "would not be restorable")
	}
}

func TestRestoreTestFailsWithoutTheClusterID(t *testing.T) {
	h := newOrigin(t).host(t)
	if err := os.WriteFile(h.IdentityFile, []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	_, err := h.testNewest(t.Context(), namedStore{"", Directory(h.Directory)}, false)
	wantText(t, "the scheduled test", errorText(err), "cannot tell which backups belong to this cluster")
}

func TestHostRefusesForgedBackups(t *testing.T) {
	ours := newOrigin(t)
	other := newOrigin(t)
	h := ours.host(t)
	d := Directory(h.Directory)
	want := map[string]string{}
	add := func(refusal string, i Info, content []byte) { d.add(t, i, content); want[i.Name] = refusal }
	i, content := other.backup(t, ours, infoAt(0), true)
	add("its metadata has no valid signature", i, content)
	i, content = other.backup(t, ours, infoAt(1), false)
	add("it has no signature", i, content)
	_, content = other.backup(t, ours, infoAt(2), true)
	add("it is signed by", infoAt(2), content)
	if tested, err := h.testNewest(t.Context(), namedStore{"", d}, true); tested || err != nil {
		t.Errorf("the timer selects a forged backup: %v", err)
	}
	_, content = other.backup(t, ours, infoAt(3), false)
	add("it has no signature", noError(ours.key.Sign(infoAt(3))), content)
	_, content = ours.backup(t, ours, infoAt(-1), true)
	add("its file contains backup", noError(ours.key.Sign(infoAt(4))), content)

	h.Say = func(text string) { t.Errorf("a forged backup is being used: %s", text) }
	for name, refusal := range want {
		_, err := h.OpenNamed(t.Context(), "", name)
		wantText(t, "opening "+name, errorText(err), refusal)
	}
}

// remoteStore is a store other than the host's own directory.
type remoteStore struct{ Directory }

func TestForgedMetadataDeletesNoBackup(t *testing.T) {
	ours := newOrigin(t)
	other := newOrigin(t)
	sign := func(o origin, hour int) Info { return noError(o.key.Sign(infoAt(hour))) }
	for name, c := range map[string]struct {
		local   bool
		stored  []Info
		deleted []int // identified by their infoAt hour
	}{
		"signed backups expire":    {false, []Info{sign(ours, 0), sign(ours, 1), sign(ours, 2)}, []int{0}},
		"newer unsigned backups":   {false, []Info{infoAt(0), sign(ours, 1), infoAt(7), infoAt(8), infoAt(9)}, nil},
		"newer invalid backups":    {true, []Info{sign(ours, 0), sign(other, 7), sign(other, 8), sign(other, 9)}, nil},
		"signed replaces unsigned": {false, []Info{infoAt(0), sign(ours, 1), sign(ours, 2)}, []int{0}},
		"unsigned, on the host":    {true, []Info{sign(ours, 0), infoAt(1), infoAt(2), infoAt(3)}, []int{1}},
	} {
		h := ours.host(t)
		h.Retention = Retention{Hourly: 2}
		d := Directory(h.Directory)
		want := map[string]bool{}
		for _, i := range c.stored {
			d.add(t, i, nil)
			want[i.Name] = true
		}

		for _, hour := range c.deleted {
			delete(want, infoAt(hour).Name)
		}

		var s Store = remoteStore{d}
		if c.local {
			s = d
		}
		if err := h.prune(t.Context(), s); err != nil {
			t.Fatal(err)
		}

		var got []string
		for _, i := range noError(d.List(t.Context())) {
			got = append(got, i.Name)
		}
		wantText(t, name, fmt.Sprint(got), fmt.Sprint(slices.Sorted(maps.Keys(want))))
	}
}

func TestForgedMetadataPreventsNoCopy(t *testing.T) {
	ours := newOrigin(t)
	h := ours.host(t)
	h.Every = time.Hour
	h.Retention = Retention{Hourly: 2}
	i, content := ours.backup(t, ours, infoAt(0), true)
	Directory(h.Directory).add(t, i, content)

	store := remoteStore{Directory(t.TempDir())}
	forged := infoAt(0)
	forged.Host = "m2"
	forged.Name = backupName("prod", "m2", forged.Time)
	store.add(t, forged, nil)
	if made, err := h.copyTo(t.Context(), store, i); !made || err != nil {
		t.Errorf("the backup is not copied: %v", err)
	}
}

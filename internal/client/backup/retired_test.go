package backup

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/base/limited"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
)

// stored is like origin.backup, but the metadata has the digest of the file.
func (o origin) stored(t *testing.T, i Info, signed bool) (Info, []byte) {
	t.Helper()
	i, content := o.backup(t, o, i, signed)
	i.Digest = fmt.Sprintf("sha256:%x", sha256.Sum256(content))
	if signed {
		i = noError(o.key.Sign(i))
	}
	return i, content
}

// replaced returns the cluster with the first key in content, and content, in which o's key is retired.
func (o origin) replaced(existing ...Info) (origin, []byte) {
	content := noError(ReplaceClusterKey([]byte(o.identity.String()), existing))
	key := noError(ParseClusterKey(content))
	return origin{key.current, key.signing}, content
}

func TestRetiredSignerIsTrustedOnlyForBackupsThatExisted(t *testing.T) {
	first := newOrigin(t)
	signed, signedFile := first.stored(t, infoAt(1), true)
	unsigned, unsignedFile := first.stored(t, infoAt(0), false)
	second, content := first.replaced(signed, unsigned)

	// These appear after the first rotation, and exist during the second.
	between, betweenFile := second.stored(t, infoAt(3), true)
	backdated, backdatedFile := first.stored(t, infoAt(-1), true)
	stripped, strippedFile := first.stored(t, infoAt(-2), false)
	swapped, swappedFile := first.stored(t, infoAt(1), true)
	content = noError(ReplaceClusterKey(content, []Info{between, backdated, stripped, swapped}))

	reported := noError(ParseClusterKey(content)).Trust()
	outdatedFile := RecordSigners(fmt.Appendln(nil, first.identity.String()+"\n"+second.identity.String()),
		Trust{Signers: []Signer{first.key.Signer()}})
	for source, keys := range map[string]KeyFile{
		"a control plane":                noError(KeyFile{}.WithClusterKey(content)),
		"a copy of the cluster key":      noError(ParseKeyFile(content)),
		"an outdated file and a cluster": noError(noError(ParseKeyFile(outdatedFile)).WithClusterKey(content)),
		"an updated file":                noError(ParseKeyFile(RecordSigners(outdatedFile, reported))),
	} {
		for name, c := range map[string]struct {
			info    Info
			file    []byte
			verdict Verdict
			err     string
		}{
			"first key":            {signed, signedFile, Retired, ""},
			"unsigned":             {unsigned, unsignedFile, Unsigned, ""},
			"second key":           {between, betweenFile, Retired, ""},
			"backdated":            {backdated, backdatedFile, Invalid, "did not find this backup"},
			"backdated, unsigned":  {stripped, strippedFile, Unsigned, "did not find this backup"},
			"a real name":          {swapped, swappedFile, Invalid, "has changed"},
			"behind real metadata": {signed, swappedFile, Retired, "has changed"},
		} {
			if got := keys.Trust().Verify(c.info); got != c.verdict {
				t.Errorf("%s, %s: Verify = %s; want %s", source, name, got, c.verdict)
			}
			_, _, err := keys.Verify(bytes.NewReader(c.file))
			wantText(t, source+", "+name, errorText(err), c.err)
		}
	}
}

func TestUserCanAcceptABackupThatTheRotationMissed(t *testing.T) {
	old := newOrigin(t)
	missed, file := old.stored(t, infoAt(0), true)
	_, content := old.replaced()

	_, _, err := noError(ParseKeyFile(content)).Verify(bytes.NewReader(file))
	line := strings.Split(errorText(err), `"`)[1]
	content = append(content, strings.Replace(line, "sha256:CHECKSUM", missed.Digest, 1)...)
	if _, _, err := noError(ParseKeyFile(content)).Verify(bytes.NewReader(file)); err != nil {
		t.Errorf("with the line %q: %v", line, err)
	}
}

func TestStoreCannotDamageTheClusterKey(t *testing.T) {
	old := newOrigin(t)
	genuine, _ := old.stored(t, infoAt(0), true)
	intruder := newOrigin(t).key.Signer()
	existing := []Info{genuine, {Name: genuine.Name, Digest: "x\n" + signerComment + string(intruder) + "\n#"}}
	for hour := range 20_000 {
		existing = append(existing, Info{Name: infoAt(hour + 1).Name, Digest: genuine.Digest})
	}

	_, content := old.replaced(existing...)
	trust := noError(ParseKeyFile(content)).Trust()
	if len(content) > int(limited.Key) || trust.Knows(intruder) || trust.Verify(genuine) != Retired {
		t.Errorf("the key has %d bytes and the signers %v, and the first backup is %s", len(content), trust.Signers,
			trust.Verify(genuine))
	}
}

func TestRecordSigners(t *testing.T) {
	old := newOrigin(t)
	other := newOrigin(t).key.Signer()
	next, content := old.replaced()
	before := Trust{Signers: []Signer{old.key.Signer()}}
	after := noError(ParseClusterKey(content)).Trust()

	file := RecordSigners([]byte("# mine\n"+newKey(t).String()), Trust{Signers: []Signer{other}})
	for _, c := range []struct {
		name             string
		reported         Trust
		signers, retired []Signer
	}{
		{"before the rotation", before, []Signer{other, old.key.Signer()}, nil},
		{"one host has the new key", before.Merge(after), []Signer{other, next.key.Signer()}, before.Signers},
		{"no host answers", Trust{}, []Signer{other, next.key.Signer()}, before.Signers},
		{"an old backup on fresh hosts", before, []Signer{other, next.key.Signer(), old.key.Signer()}, nil},
	} {
		file = RecordSigners(file, c.reported)
		keys := noError(ParseKeyFile(file))
		if !slices.Equal(keys.Signers, c.signers) || !slices.Equal(keys.Retired, c.retired) {
			t.Errorf("%s: signers %v, retired %v; want %v, %v", c.name, keys.Signers, keys.Retired, c.signers, c.retired)
		}
		if !bytes.Equal(RecordSigners(file, c.reported), file) || !bytes.HasPrefix(file, []byte("# mine\n")) {
			t.Errorf("%s: a second call changes the file, or the user's comment is lost", c.name)
		}
	}
}

// A rotation writes its record first, and the key file a round later. A timer can fire in between.
func TestHostUsesTheKeyInTheRecord(t *testing.T) {
	old := newOrigin(t)
	earlier, earlierFile := old.stored(t, infoAt(0), true)
	next, content := old.replaced(earlier)
	h := old.host(t)
	h.Files = append(h.Files, h.keyRecordPath())
	d := Directory(h.Directory)
	d.add(t, earlier, earlierFile)
	writeWith := func(record []byte) (Info, error) {
		i := infoAt(1)
		i.Keys = h.Keys
		err := errors.Join(os.WriteFile(h.keyRecordPath(), record, 0o600),
			h.write(t.Context(), &i, bytes.NewReader(fakeSnapshot(1))))
		return i, err
	}

	record := noError(rotation.Record{State: rotation.State{Serial: 1}, BackupKey: string(content)}.Encode())
	_, err := writeWith(record[:len(record)-1])
	wantText(t, "a damaged record", errorText(err), "cannot tell which backup key")

	i := noError(writeWith(record))
	file := noError(os.ReadFile(d.file(i.Name, backupSuffix)))
	if _, _, err := read(file, old.identity); !errors.Is(err, KeyError{}) {
		t.Errorf("opening the new backup with the old key: %v; want a KeyError", err)
	}
	if _, _, err := read(file, next.identity); err != nil || i.Signer != next.key.Signer() {
		t.Errorf("opening it with the new key: %v; its signer is %s", err, i.Signer)
	}

	if err := h.noteTest(t.Context(), d, earlier, Test{Host: "m1"}); err != nil {
		t.Fatal(err)
	}
	_, tested, err := h.findBackup(t.Context(), "", earlier.Name)
	if err != nil || !bytes.Equal(tested.Signature, earlier.Signature) {
		t.Errorf("after a test, the old backup is signed anew or unusable: %v", err)
	}
	if got := noError(h.selectable(t.Context(), d)); len(got) != 1 || got[0].Name != i.Name {
		t.Errorf("timers may select %v; want only %s", got, i.Name)
	}
}

func TestRetentionOfRetiredBackups(t *testing.T) {
	old := newOrigin(t)
	var before []Info
	for hour := range 3 {
		i, _ := old.stored(t, infoAt(hour), true)
		before = append(before, i)
	}
	next, content := old.replaced(before...)
	trust := noError(ParseClusterKey(content)).Trust()
	after := lists.Map([]int{3, 4, 5}, func(hour int) Info { return noError(next.key.Sign(infoAt(hour))) })

	// The old key can make the metadata of a real backup claim any time and revision.
	redated := before[0]
	redated.Time = infoAt(9).Time
	redated.Revision = 1000
	redated = noError(old.key.Sign(redated))
	forged, _ := old.stored(t, infoAt(8), true)

	for name, c := range map[string]struct {
		all   []Info
		local bool
		want  []Info
	}{
		"new backups replace old ones":    {slices.Concat(before, after[:1]), true, before[:1]},
		"also in a store":                 {slices.Concat(before, after), false, before},
		"forgeries displace no old one":   {slices.Concat(before[1:], after[:1], []Info{redated, forged}), false, nil},
		"forgeries displace no newer one": {slices.Concat(after, []Info{redated, forged}), true, nil},
	} {
		names := func(list []Info) []string {
			return slices.Sorted(slices.Values(lists.Map(list, func(i Info) string { return i.Name })))
		}
		if got := names(Retention{Hourly: 3}.prunable(c.all, trust, c.local)); !slices.Equal(got, names(c.want)) {
			t.Errorf("%s: %v expire; want %v", name, got, names(c.want))
		}
	}
}

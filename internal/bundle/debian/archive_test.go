package debian

import (
	"bytes"
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ProtonMail/go-crypto/openpgp"
	"github.com/ProtonMail/go-crypto/openpgp/armor"
	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/kubewright/kubewright/internal/bundle/debian/debiantest"
)

// checkError fails the test unless err contains want or, if want is empty, err is nil.
func checkError(t testing.TB, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || (err != nil && !strings.Contains(err.Error(), want)) {
		t.Fatalf("got %v, want %q", err, want)
	}
}

// trustingClient serves files from memory and verifies nothing, so that the tests check the Archive's verification.
type trustingClient struct {
	files map[string][]byte
	dir   string
}

func (c trustingClient) Document(_ context.Context, url string) ([]byte, error) {
	if c.files[url] == nil {
		return nil, &fs.PathError{Op: "get", Path: url, Err: fs.ErrNotExist}
	}
	return c.files[url], nil
}

func (c trustingClient) File(ctx context.Context, url string, digest v1.Hash) (string, error) {
	content, err := c.Document(ctx, url)
	if err != nil {
		return "", err
	}
	file := filepath.Join(c.dir, digest.Hex)
	return file, os.WriteFile(file, content, 0o600)
}

var testPackages = []debiantest.Package{
	{Name: "plain", Version: "1.0-1"},
	{Name: "fixed", Version: "1.9-1"}, {Name: "fixed", Version: "1.10-1", Suite: "-security"},
	{Name: "updated", Version: "2.0~rc1"}, {Name: "updated", Version: "2.0", Suite: "-updates"},
	{Name: "overtaken", Version: "1:1.0"}, {Name: "overtaken", Version: "3.0", Suite: "-security"},
}

// fetch downloads the named packages and returns them as "NAME VERSION ARCHITECTURE".
func fetch(t *testing.T, files map[string][]byte, keyring []byte, arch string, names ...string) ([]string, error) {
	t.Helper()
	k, err := ParseKeyring(string(keyring))
	checkError(t, err, "")
	a := Archive{Keyring: k, Client: trustingClient{files, t.TempDir()}}
	found, err := a.Find(t.Context(), "bookworm", arch, names)
	if err != nil {
		return nil, err
	}

	var got []string
	for _, name := range names {
		paths, err := a.Download(t.Context(), []Package{found[name]})
		if err != nil {
			return nil, err
		}
		content, err := os.ReadFile(paths[0])
		checkError(t, err, "")
		d, err := ReadDeb(bytes.NewReader(content))
		checkError(t, err, "")
		got = append(got, d.Name+" "+d.Version+" "+d.Architecture)
	}
	return got, nil
}

func TestNewestVersionIsChosen(t *testing.T) {
	key := debiantest.NewKey(0)
	files := debiantest.Repository{Packages: testPackages, Signers: []debiantest.Key{key}}.Files()
	got, err := fetch(t, files, key.Public(), "arm64", "plain", "fixed", "updated", "overtaken")
	checkError(t, err, "")
	want := []string{"plain 1.0-1 arm64", "fixed 1.10-1 arm64", "updated 2.0 arm64", "overtaken 1:1.0 arm64"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	_, err = fetch(t, files, key.Public(), "amd64", "plain", "absent", "gone")
	checkError(t, err, "no such packages in Debian bookworm for amd64: absent, gone; upgrade Kubewright")
	_, err = fetch(t, files, key.Public(), "s390x", "plain")
	checkError(t, err, "no package index with a SHA-256 for s390x")
}

func TestSigners(t *testing.T) {
	good := debiantest.NewKey(0)
	unknown := debiantest.NewKey(0)
	expired := debiantest.NewKey(24 * time.Hour)
	for name, c := range map[string]struct {
		signers []debiantest.Key
		want    string
	}{
		"unknown":             {[]debiantest.Key{unknown}, "unknown entity); check the mirror, or specify a newer"},
		"expired":             {[]debiantest.Key{expired}, "key expired); check this machine's clock"},
		"expired and unknown": {[]debiantest.Key{expired, unknown}, "key expired"},
		"good comes last":     {[]debiantest.Key{unknown, expired, good}, ""},
		"good comes first":    {[]debiantest.Key{good, unknown, expired}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			files := debiantest.Repository{Packages: testPackages, Signers: c.signers}.Files()
			_, err := fetch(t, files, slices.Concat(expired.Public(), good.Public()), "amd64", "plain")
			checkError(t, err, c.want)
		})
	}
}

func TestSignedReleaseFields(t *testing.T) {
	key := debiantest.NewKey(0)
	for name, c := range map[string]struct{ old, now, want string }{
		"expired":         {`Valid-Until: .*`, "Valid-Until: Wed, 1 Jan 2020 00:00:00 UTC", "expired on Wed, 1 Jan"},
		"end of support":  {`Valid-Until: .*`, "Valid-Until: Wed, 1 Jan 2020 00:00:00 UTC", "--packages-from"},
		"unreadable date": {`Valid-Until: .*`, "Valid-Until: soon", "invalid Valid-Until"},
		"no expiry":       {`Valid-Until: .*\n`, "", ""},
		"other release":   {`bookworm`, "bullseye", `it is for "bullseye", expected bookworm`},
		"other suite":     {`-security`, "", "expected bookworm-security"},
		"only MD5":        {`SHA256:`, "MD5Sum:", "no package index with a SHA-256"},
		"wrong size":      {` \d+ main`, " 5 main", "expected 5 bytes"},
		"huge index":      {` \d+ main`, " 999999999999 main", "invalid size"},
	} {
		t.Run(name, func(t *testing.T) {
			files := debiantest.Repository{Packages: testPackages, Signers: []debiantest.Key{key},
				Release: func(s string) string { return regexp.MustCompile(c.old).ReplaceAllString(s, c.now) }}.Files()
			_, err := fetch(t, files, key.Public(), "amd64", "plain")
			checkError(t, err, c.want)
		})
	}
}

func TestChangedFiles(t *testing.T) {
	key := debiantest.NewKey(0)
	flip := func(b []byte) []byte { b[len(b)/2] ^= 1; return b }
	truncate := func(b []byte) []byte { return b[:len(b)/2] }
	remove := func([]byte) []byte { return nil }
	for name, c := range map[string]struct {
		paths  string
		change func([]byte) []byte
		want   string
	}{
		"changed InRelease": {`InRelease`, func(b []byte) []byte {
			return bytes.Replace(b, []byte("Hash: yes"), []byte("Hash: no"), 1)
		}, "no valid signature"},
		"truncated InRelease": {`InRelease`, truncate, "not signed, or is incomplete"},
		"unsigned InRelease": {`InRelease`, func([]byte) []byte { return []byte("Codename: bookworm\n") },
			"not signed"},
		"unsigned text is ignored": {`InRelease`, func(b []byte) []byte {
			return slices.Concat([]byte("Codename: other\n\n"), b, []byte("\nCodename: other\n"))
		}, ""},
		"no security updates": {`security/InRelease`, remove, "bookworm-security/InRelease"},
		"changed index":       {`binary-`, flip, "verification failed for /debian/dists/bookworm/main"},
		"truncated index":     {`binary-`, truncate, "verification failed for /debian/dists/bookworm/main"},
		"no by-hash":          {`by-hash`, remove, ""},
		"newer index by name": {`Packages`, flip, ""},
		"changed package":     {`\.deb`, flip, "verification failed for /debian/pool/plain"},
		"truncated package":   {`\.deb`, truncate, "verification failed for /debian/pool/plain"},
		"extended package":    {`\.deb`, func(b []byte) []byte { return append(b, 0) }, "verification failed"},
		"missing package":     {`\.deb`, remove, "does not exist"},
	} {
		t.Run(name, func(t *testing.T) {
			files := debiantest.Repository{Packages: testPackages, Signers: []debiantest.Key{key}}.Files()
			paths := regexp.MustCompile(c.paths)
			for name, content := range files {
				if paths.MatchString(name) {
					files[name] = c.change(slices.Clone(content))
				}
			}
			_, err := fetch(t, files, key.Public(), "amd64", "plain")
			checkError(t, err, c.want)
		})
	}
}

func TestParseKeyring(t *testing.T) {
	builtIn, err := ParseKeyring(ArchiveKeyring)
	checkError(t, err, "")
	if len(builtIn.keys) != 9 {
		t.Errorf("the built-in keyring has %d usable keys, want 3 for each of 3 releases", len(builtIn.keys))
	}

	var text strings.Builder
	for range 2 {
		w, err := armor.Encode(&text, openpgp.PublicKeyType, nil)
		checkError(t, err, "")
		_, err = w.Write(debiantest.NewKey(0).Public())
		checkError(t, err, "")
		checkError(t, w.Close(), "")
		text.WriteString("\n")
	}

	if k, err := ParseKeyring(text.String()); err != nil || len(k.keys) != 2 {
		t.Errorf("two armored keys: %v, %v", k, err)
	}
	for _, other := range []string{"", "<html>"} {
		_, err = ParseKeyring(other)
		checkError(t, err, "no keys found")
	}
}

// FuzzInRelease checks that no change to a signed file changes the verified text.
func FuzzInRelease(f *testing.F) {
	key := debiantest.NewKey(0)
	k, err := ParseKeyring(string(key.Public()))
	checkError(f, err, "")
	signed := debiantest.Repository{Signers: []debiantest.Key{key}}.Files()["/debian/dists/bookworm/InRelease"]
	want, err := k.verify(signed, time.Now())
	checkError(f, err, "")
	f.Add(uint16(0), uint8(0), []byte{})
	f.Add(uint16(60), uint8(1), []byte("x"))
	f.Fuzz(func(t *testing.T, at uint16, removed uint8, inserted []byte) {
		from := int(at) % len(signed)
		changed := slices.Concat(signed[:from], inserted, signed[min(from+int(removed), len(signed)):])
		// OpenPGP does not sign white space at the end of a line.
		if got, err := k.verify(changed, time.Now()); err == nil &&
			!slices.Equal(strings.Fields(string(got)), strings.Fields(string(want))) {
			t.Errorf("verified %q", got)
		}
	})
}

func FuzzRelease(f *testing.F) {
	f.Add("Codename: a\nValid-Until: Wed, 30 Dec 2026 21:57:59 UTC\nSHA256:\n " + strings.Repeat("0", 64) +
		" 1 main/binary-b/Packages.xz\n")
	f.Fuzz(func(t *testing.T, text string) {
		index, err := parseRelease([]byte(text), "a", "b", time.Unix(0, 0))
		if err == nil && (len(index.digest.Hex) != 64 || index.size < 0 || index.size > maxDownload) {
			t.Errorf("accepted %+v", index)
		}
	})
}

func FuzzIndex(f *testing.F) {
	for _, name := range []string{"pool/a.deb", "../a.deb"} {
		f.Add("Package: a\nVersion: 1:2-3\nFilename: " + name + "\nSize: 1\nSHA256: " + strings.Repeat("0", 64) + "\n")
	}
	f.Fuzz(func(t *testing.T, text string) {
		n := newestPackages{"a": {}}
		if err := n.add(strings.NewReader(text), "/root/"); err != nil || len(n.missing()) > 0 {
			return
		}
		if p := n["a"]; len(n) != 1 || len(p.checksum.digest.Hex) != 64 || strings.Contains(p.url, "/../") {
			t.Errorf("accepted %+v", n)
		}
	})
}

package debiantest

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ProtonMail/go-crypto/openpgp"
	"github.com/ProtonMail/go-crypto/openpgp/clearsign"
	"github.com/ProtonMail/go-crypto/openpgp/packet"
)

// Package describes a package in a Repository.
type Package struct {
	Name, Version string
	Suite         string            // "", "-updates" or "-security"
	Source        string            // optional
	Files         map[string]string // content by path; ${arch} in the content stands for the architecture
}

// Deb returns the package as a .deb file.
func (p Package) Deb(arch string) []byte {
	files := map[string]string{}
	for name, content := range p.Files {
		files[name] = strings.ReplaceAll(content, "${arch}", arch)
	}

	out := []byte("!<arch>\n")
	// A member of an ar archive has a header (name, time, owner, group, mode, size), and is padded to an even length.
	add := func(name string, content []byte) {
		const (
			modified = 0
			owner    = 0
			group    = 0
			mode     = "100644"
		)
		padding := strings.Repeat("\n", len(content)%2)
		out = fmt.Appendf(out, "%-16s%-12d%-6d%-6d%-8s%-10d`\n%s%s", name, modified, owner, group, mode, len(content),
			content, padding)
	}
	add("debian-binary", []byte("2.0\n"))
	add("control.tar", archive(map[string]string{"control": p.control(arch)}))
	add("data.tar.gz", compress(archive(files)))
	return out
}

func (p Package) control(arch string) string {
	text := fmt.Sprintf("Package: %s\nVersion: %s\nArchitecture: %s\n", p.Name, p.Version, arch)
	if p.Source != "" {
		text += "Source: " + p.Source + "\n"
	}
	return text
}

func archive(files map[string]string) []byte {
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		check(w.WriteHeader(&tar.Header{Name: "./" + name, Mode: 0o755, Size: int64(len(files[name]))}))
		must(w.Write([]byte(files[name])))
	}
	check(w.Close())
	return b.Bytes()
}

func compress(content []byte) []byte {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	must(w.Write(content))
	check(w.Close())
	return b.Bytes()
}

// Key is an OpenPGP signing key.
type Key struct{ entity *openpgp.Entity }

// NewKey returns a key that was created two days ago and is valid for lifetime from then, or forever if that is 0.
func NewKey(lifetime time.Duration) Key {
	config := before(48 * time.Hour)
	config.Algorithm = packet.PubKeyAlgoEdDSA
	config.KeyLifetimeSecs = uint32(lifetime.Seconds())
	return Key{must(openpgp.NewEntity("Test archive", "", "archive@example.com", config))}
}

// before returns a configuration whose clock is behind by d.
func before(d time.Duration) *packet.Config {
	return &packet.Config{Time: func() time.Time { return time.Now().Add(-d) }}
}

// Public returns the public key in binary form.
func (k Key) Public() []byte {
	var b bytes.Buffer
	check(k.entity.Serialize(&b))
	return b.Bytes()
}

// Repository describes a small repository for Debian 12 on amd64 and arm64.
type Repository struct {
	Packages []Package
	Signers  []Key               // keys that sign each InRelease file, one hour after NewKey's creation time
	Release  func(string) string // optional; edits each release file before it is signed
}

// Files returns the repository's files by URL path: the .deb files, package indexes and signed release files of the
// suites bookworm, bookworm-updates and bookworm-security, for amd64 and arm64.
func (r Repository) Files() map[string][]byte {
	files := map[string][]byte{}
	for suiteSuffix, root := range map[string]string{"": "/debian/", "-updates": "/debian/",
		"-security": "/debian-security/"} {
		dist := root + "dists/bookworm" + suiteSuffix + "/"
		release := fmt.Sprintf("Codename: bookworm%s\nValid-Until: %s\nAcquire-By-Hash: yes\nSHA256:\n", suiteSuffix,
			time.Now().Add(time.Hour).UTC().Format(time.RFC1123))
		for _, arch := range []string{"amd64", "arm64"} {
			var index []byte
			for _, p := range r.Packages {
				if p.Suite != suiteSuffix {
					continue
				}
				name := fmt.Sprintf("pool/%s_%s_%s.deb", p.Name, p.Version, arch)
				deb := p.Deb(arch)
				files[root+name] = deb
				index = fmt.Appendf(index, "%sFilename: %s\nSize: %d\nSHA256: %x\n\n", p.control(arch), name, len(deb),
					sha256.Sum256(deb))
			}
			// Like Debian, list the uncompressed index without serving it. apt looks for that entry.
			dir := "main/binary-" + arch
			release += fmt.Sprintf(" %x %d %s/Packages\n", sha256.Sum256(index), len(index), dir)

			index = compress(index)
			sum := sha256.Sum256(index)
			files[dist+dir+"/Packages.gz"] = index
			files[fmt.Sprintf("%s%s/by-hash/SHA256/%x", dist, dir, sum)] = index
			release += fmt.Sprintf(" %x %d %s/Packages.gz\n", sum, len(index), dir)
		}

		if r.Release != nil { // lets a test modify the release file before it is signed
			release = r.Release(release)
		}
		files[dist+"InRelease"] = r.sign(release)
	}
	return files
}

func (r Repository) sign(text string) []byte {
	var keys []*packet.PrivateKey
	for _, k := range r.Signers {
		keys = append(keys, k.entity.PrivateKey)
	}
	var b bytes.Buffer
	w := must(clearsign.EncodeMulti(&b, keys, before(47*time.Hour)))
	must(w.Write([]byte(text)))
	check(w.Close())
	return b.Bytes()
}

// Serve serves files until the test ends, and returns the server's URL. Like Amazon S3, it reads a "+" in a path as a
// space.
func Serve(t testing.TB, files map[string][]byte) string {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		content, found := files[r.URL.Path]
		if !found || strings.Contains(r.URL.EscapedPath(), "+") {
			http.NotFound(w, r)
			return
		}
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(content))
	}))
	t.Cleanup(s.Close)
	return s.URL
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](v T, err error) T {
	check(err)
	return v
}

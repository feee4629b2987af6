package pull

import (
	"archive/tar"
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/bundle/debian"
	"github.com/kubewright/kubewright/internal/bundle/debian/debiantest"
	"github.com/kubewright/kubewright/internal/bundle/inventory"
)

// A pull without apt or any other program assembles host images from a Debian mirror.
func TestHostImagesWithoutApt(t *testing.T) {
	_, o := serve(t, releases(t)[0])
	t.Setenv("PATH", t.TempDir())
	write := func(name, content string) string {
		checkError(t, os.WriteFile(filepath.Join(o.Distro, name), []byte(content), 0o600), "")
		return filepath.Join(o.Distro, name)
	}
	edit(t, o.Distro+"/v1.*.yaml", `(?m)^components:`, "distributions: [debian-12-small]\ncomponents:")
	write("debian-12-small.yaml", "{collector: debian, release: bookworm, hosts: [tool], "+
		"hostImages: {tools: {packages: [tool], files: [usr/bin/tool, usr/lib/*]}}}")
	write("debian-12-small.dependencies.yaml", "host-tools: [plugins]")
	key := debiantest.NewKey(0)
	files := debiantest.Repository{Signers: []debiantest.Key{key}, Packages: []debiantest.Package{
		{Name: "tool", Version: "1", Files: map[string]string{"bin/tool": "old"}},
		{Name: "tool", Version: "2+deb12u1~1", Suite: "-security",
			Files: map[string]string{"bin/tool": "fixed for ${arch}"}},
		{Name: "plugins", Version: "1", Source: "kit (0.9)",
			Files: map[string]string{"lib/MARK": "upper", "lib/mark": "lower"}},
	}}.Files()
	upstream := slices.Clip(o.Mirrors)
	o.Mirrors = append(upstream, debian.Origin+"="+debiantest.Serve(t, files))
	store := newStore(t)
	runPull(t, store, o, "with --debian-keyring")

	o.DebianKeyring = write("keyring", string(key.Public()))
	b := runPull(t, store, o, "").Bundle
	image, found := b.Image("host-tools")
	if !found || !strings.Contains(image.Verified, "InRelease by a key in --debian-keyring") ||
		slices.ContainsFunc(b.Parts, func(p bundle.Part) bool { return p.Kind == bundle.Packages }) {
		t.Fatalf("unexpected parts: %+v", b.Parts)
	}
	_, arch, _ := strings.Cut(b.Platform, "/")
	got := layerFiles(t, store, image.Blobs[len(image.Blobs)-1])
	if got["usr/bin/tool"] != "fixed for "+arch || got["usr/lib/MARK"] != "upper" || got["usr/lib/mark"] != "lower" {
		t.Errorf("the image has %q", got)
	}
	contents, err := inventory.Read(t.Context(), store, b)
	checkError(t, err, "")
	sbom, err := contents.SBOM()
	if want := `plugins@1?distro=debian-12\u0026upstream=kit%400.9`; !strings.Contains(string(sbom), want) {
		t.Errorf("the SBOM lacks %s (%v)", want, err)
	}

	// A second pull reuses the packages, and a failed update leaves the bundle unchanged.
	o.Mirrors = append(upstream, debian.Origin+"="+debiantest.Serve(t, nil))
	o.UpdatePackages = true
	_, err = Pull(t.Context(), store, o)
	checkError(t, err, "InRelease: HTTP 404")
	checkError(t, err, "parent of the directories debian and debian-security")
	if strings.Contains(err.Error(), "bundle build") {
		t.Errorf("the error advises a build, which needs the same file: %v", err)
	}
	o.UpdatePackages = false
	if r := runPull(t, store, o, ""); r.Bundle.Digest != b.Digest || r.Replaced != "" {
		t.Error("the second pull produced a different bundle")
	}
}

// layerFiles returns the content of a zstd layer's files, by name.
func layerFiles(t *testing.T, store *bundle.Store, layer bundle.Blob) map[string]string {
	t.Helper()
	content, err := os.ReadFile(store.BlobPath(layer.Digest))
	checkError(t, err, "")
	content, err = zstd.DecodeTo(nil, content)
	checkError(t, err, "")

	files := map[string]string{}
	for r := tar.NewReader(bytes.NewReader(content)); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return files
		}
		checkError(t, err, "")
		b, err := io.ReadAll(r)
		checkError(t, err, "")
		files[h.Name] = string(b)
	}
}

func TestMirrorReplacesBothDebianOrigins(t *testing.T) {
	for want, list := range map[[2]string][]string{
		{"https://" + debian.Origin, "https://" + debian.SecurityOrigin}: nil,
		{"http://mirror.example", ""}:                                    {"debian=http://mirror.example"},
	} {
		m, err := parseMirrors(list, nil)
		if err != nil {
			t.Fatal(err)
		}
		s, err := debianSource(nil, client{}, m, "")
		if got := [2]string{s.Archive.URL, s.Archive.SecurityURL}; err != nil || got != want {
			t.Errorf("%q: got %q, want %q (%v)", list, got, want, err)
		}
	}
}

package build

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/bundle/debian/debiantest"
)

func TestSourcesOfAnotherRelease(t *testing.T) {
	const targets = "http://a/ bookworm\nhttp://b-c/ bookworm-security\nhttp://a/ bookworm\n" +
		"http://a/ bookworm-backports\nhttp://d/ sid\n"
	want := aptSources{{"http://a/", "trixie"}, {"http://b-c/", "trixie-security"}}
	if got := sourcesOfRelease(targets, "trixie"); !slices.Equal(got, want) {
		t.Errorf("sourcesOfRelease(%q, trixie) = %v; want %v", targets, got, want)
	}
}

func TestAptNeedsOnlyDebiansSources(t *testing.T) {
	if !installed("apt-get") {
		t.Skip("needs apt")
	}
	key := debiantest.NewKey(0)
	keyring := filepath.Join(t.TempDir(), "keyring.gpg")
	if err := os.WriteFile(keyring, key.Public(), 0o644); err != nil {
		t.Fatal(err)
	}
	url := debiantest.Serve(t, debiantest.Repository{
		Packages: []debiantest.Package{{Name: "tool", Version: "1"}, {Name: "tool", Version: "2", Suite: "-security"}},
		Signers:  []debiantest.Key{key},
		Release: func(text string) string {
			return "Origin: Debian\nDate: " + time.Now().Add(-time.Hour).UTC().Format(time.RFC1123) + "\n" + text
		},
	}.Files())
	source := func(path, suite string) string {
		return "deb [signed-by=" + keyring + "] " + url + path + " " + suite + " main\n"
	}
	main := source("/debian", "bookworm")
	security := source("/debian-security", "bookworm-security")

	for name, c := range map[string]struct {
		sources, defaultRelease string
		sameRelease             bool
		wantError               string
	}{
		"all sources work":          {sources: main + security, sameRelease: true},
		"an unrelated source fails": {sources: main + security + source("/vendor", "stable"), sameRelease: true},
		"another default release":   {sources: main + security, defaultRelease: "trixie"},
		"the security source fails": {sources: main + source("/gone", "bookworm-security"), sameRelease: true,
			wantError: "/gone"},
	} {
		t.Run(name, func(t *testing.T) {
			etc := t.TempDir()
			if err := os.WriteFile(filepath.Join(etc, "sources.list"), []byte(c.sources), 0o644); err != nil {
				t.Fatal(err)
			}
			workstation := apt{dir: t.TempDir(), tools: toolchain{goarch: "amd64"}, keyring: keyring,
				options: []string{"-o", "Dir::Etc=" + etc, "-o", "Acquire::http::Proxy=DIRECT",
					"-o", "APT::Default-Release=" + c.defaultRelease}}

			a, err := workstation.open(t.Context(), "bookworm", c.sameRelease)
			if c.wantError != "" {
				if err == nil || !strings.Contains(err.Error(), c.wantError) {
					t.Fatalf("open returned the error %v; want one about %s", err, c.wantError)
				}
				return
			}
			if a == nil {
				t.Fatalf("open returned no apt, and the error %v", err)
			}
			got, err := a.fetch(t.Context(), "", []string{"tool"})
			if err != nil || len(got) != 1 || filepath.Base(got[0]) != "tool_2_amd64.deb" {
				t.Errorf("fetch(tool) = %q, %v; want the security update tool_2_amd64.deb", got, err)
			}
		})
	}
}

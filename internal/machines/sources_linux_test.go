package machines

import (
	"strings"
	"testing"
	"testing/fstest"
)

func TestPackageSourcesAreDebians(t *testing.T) {
	const (
		own      = "deb http://mirror.example/debian trixie main\n"
		moved    = "# The sources have moved to /etc/apt/sources.list.d.\n"
		ubuntu22 = "deb http://mirror.example/ubuntu jammy main\n"
		upstream = "] http://security.debian.org/debian-security bookworm-security main\n"
	)
	for name, c := range map[string]struct{ id, sourcesList, mirror, want string }{
		"Debian":                   {"debian", own, "", "deb http://mirror.example/debian bookworm main\n"},
		"Debian with only comment": {"debian", moved, "", upstream},
		"Ubuntu 24.04":             {"ubuntu", moved, "", upstream},
		"Ubuntu 22.04":             {"ubuntu", ubuntu22, "", upstream},
		"a named mirror":           {"debian", own, "http://near.example/", "] http://near.example/debian bookworm main"},
	} {
		root := fstest.MapFS{
			"etc/os-release":       {Data: []byte("ID=" + c.id + "\nID_LIKE=debian\n")},
			"etc/apt/sources.list": {Data: []byte(c.sourcesList)},
			debianKeyring:          {},
		}
		got, err := packageSources(root, "bookworm", c.mirror)
		if err != nil || !strings.Contains(got.text, c.want) {
			t.Errorf("%s: packageSources returned %q, %v; want it to contain %q", name, got.text, err, c.want)
		}
	}
}

func TestMissingKeyringNamesItsPackage(t *testing.T) {
	_, err := packageSources(fstest.MapFS{}, "bookworm", "")
	if want := "apt-get install debian-archive-keyring"; err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("packageSources without a keyring returned the error %v; want one with %q", err, want)
	}
}

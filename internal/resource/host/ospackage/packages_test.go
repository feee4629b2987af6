package ospackage

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

// Real installation and removal are tested in test/e2e/packages_test.go.

const testDir = "/var/lib/kubewright/packages"

func TestWhatManagersSay(t *testing.T) {
	want := transaction{installs: []string{"new", "a-long-name", "tar"}, removals: []string{"old3.9"}}
	for manager, got := range map[string]transaction{
		"apt": parseApt(`Reading package lists...
Remv old3.9 [1]
Inst new:amd64 (5.9.3+dfsg-2 debian-12:localhost [amd64])
Inst a-long-name [1.33] (1.34 debian-12:localhost [amd64]) []
Conf new:amd64 (5.9.3+dfsg-2 debian-12:localhost [amd64])
Conf tar (1.34+dfsg-1 debian-12:localhost [amd64])
`),
		"dnf": parseDnf(`Dependencies resolved.
 Package  Arch    Version  Repository  Size
===========================================
Installing:
 new      x86_64  1-1      baseos      6 k
     replacing  old3.9.x86_64 1-1
Installing dependencies:
 a-long-name
          noarch  1-1      baseos      6 k
Upgrading:
 tar      x86_64  2-1      baseos      6 k
Enabling module streams:
 perl             5.26

Transaction Summary
`),
	} {
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got transaction %+v", manager, got)
		}
	}

	got := neededCapabilities("error: Failed dependencies:\n\tlibx.so.1()(64bit) is needed by (installed) z-1-1\n" +
		"\t((a or b) if perl(C)) is needed by (installed) z-1-1\n")
	if !slices.Equal(got, []string{"libx.so.1()(64bit)", "a", "or", "b", "if", "perl(C)"}) {
		t.Errorf("got needed capabilities %q", got)
	}
}

func TestRepositoryOfABundle(t *testing.T) {
	for _, c := range []struct {
		name, file, damaged, want string
		room                      uint64
	}{
		{name: "intact", want: "<nil>"},
		{name: "a file elsewhere", file: "srv/other", want: "contains /srv/other, which is not a regular file below " + testDir},
		{name: "damaged list", damaged: "list", want: "reading the package repository"},
		{name: "damaged package", damaged: "deb", want: "fetching package a.deb"},
		{name: "full disk", room: 8192, want: "installing packages needs 8.003KiB in /usr"},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := resourcetest.NewRootMachine(t)
			deb := m.Blobs.Add([]byte("deb"))
			list := m.Blobs.Add(resourcetest.ArchiveOf(t, [2]string{"var/", ""},
				[2]string{cmp.Or(c.file, testDir[1:]+"/Packages"), "Package: b\nFilename: pool/b.deb\n\nPackage: a\n" +
					"Installed-Size: 8\nSize: 3\nFilename: pool/a.deb\nSHA256: " + deb[len("sha256:"):] + "\n"}))
			m.Blobs.Damaged = []string{map[string]string{"list": list, "deb": deb}[c.damaged]}
			m.Files.Room = cmp.Or(c.room, m.Files.Room)
			j := job{Packages: Packages{Repository: list, Dir: testDir}, env: m.Env}
			err := cmp.Or(j.unpackRepository(t.Context()), j.fetch(t.Context(), []string{"a"}))
			_, absent := m.Files.Stat(testDir + "/pool/a.deb")
			if !strings.Contains(fmt.Sprint(err), c.want) || (absent == nil) != (err == nil) {
				t.Errorf("got %v, want %q; Stat of the package: %v", err, c.want, absent)
			}
		})
	}
}

// TestFileOfAPackageThatHasGone checks that Undo does not re-create a file whose package, and with it the directory,
// was removed.
func TestFileOfAPackageThatHasGone(t *testing.T) {
	m := resourcetest.NewRootMachine(t)
	m.Write(t, "/etc/chrony/chrony.conf", "theirs\n", 0o644)
	f := files.NewFile("/etc/chrony/chrony.conf", "ours\n")
	m.Blobs.Add(f.Content)
	before := m.Apply(t, f)
	if err := m.Files.RemoveAll("/etc/chrony"); err != nil {
		t.Fatal(err)
	}
	if err := f.Undo(t.Context(), m.Env, before); err != nil {
		t.Fatal(err)
	}

	if _, err := m.Files.Stat("/etc/chrony"); err == nil {
		t.Error("Undo re-created the directory")
	}
}

// dnf 5 prints the architecture of a replaced package in a column of its own.
func TestDnf5KeepsDotsInReplacedNames(t *testing.T) {
	got := parseDnf(`Package                 Arch   Version Repository      Size
Upgrading:
 python3.12             x86_64 2-1     baseos       6.0 KiB
   replacing python3.12 x86_64 1-1     baseos       6.0 KiB
Installing:
 new                    x86_64 1-1     baseos       6.0 KiB
   replacing old3.9     noarch 1-1     baseos       6.0 KiB

Transaction Summary:
 Installing:         1 package
`)
	want := transaction{installs: []string{"python3.12", "new"}, removals: []string{"old3.9"}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("parseDnf() = %+v; want %+v", got, want)
	}
}

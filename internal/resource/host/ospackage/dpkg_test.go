package ospackage

import (
	"context"
	"maps"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/local"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

// realDpkg returns a machine that uses this computer's dpkg with a private database, and a counter of the commands run.
// Each package is a name, optionally followed by more fields.
func realDpkg(t *testing.T, packages ...string) (*resourcetest.RootMachine, *int) {
	t.Helper()
	if _, err := exec.LookPath("dpkg"); err != nil {
		t.Skip("this computer has no dpkg")
	}

	m := resourcetest.NewRootMachine(t)
	runs := 0
	status := ""
	for _, p := range packages {
		if !strings.Contains(p, "Status:") {
			p += "\nStatus: install ok installed"
		}
		status += "Package: " + p + "\nArchitecture: all\nDescription: d\n Version: 0\nVersion: 1\nMaintainer: m\n\n"
	}

	m.Write(t, "/var/lib/dpkg/status", status, 0o644)
	if err := m.Files.Mkdir("/var/lib/dpkg/updates", resource.Attributes{Mode: 0o755}); err != nil {
		t.Fatal(err)
	}

	m.Exec = resourcetest.ExecFunc(func(ctx context.Context, c resource.Command) (resource.Output, error) {
		runs++
		c.Args = append([]string{"--admindir=" + m.Files.At("/var/lib/dpkg")}, c.Args...)
		return local.Exec{}.Run(ctx, c)
	})
	return m, &runs
}

func TestWhatGoes(t *testing.T) {
	const app, lib, base = "app\nDepends: lib", "lib\nDepends: base\nProvides: api", "base"
	for _, c := range []struct {
		name        string
		there       []string
		asked, goes string
	}{
		{"all wanted", []string{app, lib, base}, "app", ""},
		{"none wanted", []string{app, lib, base, "theirs"}, "", "app base lib"},
		{"a dependency is wanted", []string{app, lib, base}, "lib", "app"},
		{"another package depends on one", []string{app, lib, base, "theirs\nDepends: lib"}, "", "app"},
		{"dependency on a virtual name", []string{app, lib, base, "theirs\nPre-Depends: api"}, "", "app"},
		{"on hold", []string{app, lib + "\nStatus: hold ok installed", base}, "", "app"},
		{"essential", []string{app, lib, base + "\nEssential: yes"}, "", "app lib"},
		{"a cycle", []string{app, lib, base + "\nDepends: app"}, "", "app base lib"},
		{"a cycle that others need", []string{app, lib, base + "\nDepends: app", "theirs\nDepends: lib"}, "", ""},
		{"others need one of two", []string{"app", "lib", "theirs\nDepends: app | lib"}, "", "app"},
		{"only configuration", []string{"app\nStatus: deinstall ok config-files",
			"lib\nStatus: deinstall ok config-files"}, "", "app"},
	} {
		t.Run(c.name, func(t *testing.T) {
			m, _ := realDpkg(t, c.there...)
			m.Write(t, testDir+".json", `{"brought":{"app":false,"lib":true,"base":false}}`, 0o644)
			before := m.Files.Tree(t)
			p := Packages{Names: strings.Fields(c.asked), Dir: testDir}
			var goes []string
			for _, change := range p.Diff(m.Observe(t, p)) {
				goes = append(goes, change.What)
			}

			if strings.Join(goes, " ") != c.goes {
				t.Errorf("removes %q, want %q", goes, c.goes)
			}
			if after := m.Files.Tree(t); !maps.Equal(before, after) {
				t.Errorf("planning changed the files to %q", slices.Sorted(maps.Keys(after)))
			}
		})
	}
}

func TestNothingToDoRunsNoProgram(t *testing.T) {
	m, runs := realDpkg(t, "app\nDepends: lib", "lib")
	m.Write(t, testDir+".json", `{"brought":{"app":false,"lib":false,"gone":false},"names":["app"]}`, 0o644)
	p := Packages{Names: []string{"app"}, Dir: testDir}
	brought, err := Brought(t.Context(), m.Env)
	if o := m.Observe(t, p); err != nil || len(p.Diff(o)) > 0 || o.Value("app") != "1" || *runs > 0 ||
		!slices.Equal(brought, []string{"app", "lib"}) {
		t.Errorf("ran %d commands and got %v and %q, %v", *runs, o, brought, err)
	}

	// A killed dpkg has not merged its updates into the status file yet.
	m.Write(t, "/var/lib/dpkg/updates/0000",
		"Package: app\nStatus: install ok unpacked\nArchitecture: all\nVersion: 2\n", 0o644)
	if got := m.Differs(t, p); !slices.Equal(got, []string{"app: absent → installed"}) {
		t.Errorf("the diff is %q", got)
	}
}

func TestSecondArchitecture(t *testing.T) {
	got := parseDpkgStatus("Package: libc6\nStatus: install ok installed\nVersion: 2\n\n" +
		"Package: libc6\nStatus: install ok unpacked\nVersion: 3\n")
	if got["libc6"] != (packageState{version: "2", status: "installed", pinned: true}) {
		t.Errorf("parseDpkgStatus() = %+v; want libc6 installed and pinned at version 2", got)
	}
}

package build

import (
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"
)

// otherArch returns the supported architecture that this machine does not have.
func otherArch() string {
	if runtime.GOARCH == "arm64" {
		return "amd64"
	}
	return "arm64"
}

func TestForTarget(t *testing.T) {
	native := Requirements{Programs: []string{"gcc", "pkg-config"}, Libraries: []string{"c", "seccomp"},
		Packages: []string{"gcc", "libc6-dev", "libseccomp-dev", "pkg-config"}}
	for _, c := range []struct {
		tools   toolchain
		want    Requirements
		sysroot []string
	}{
		{toolchain{goarch: "amd64"}, native, nil},
		{toolchain{goarch: "arm64", machine: "aarch64"}, Requirements{
			Programs: []string{"aarch64-linux-gnu-gcc", "pkg-config"}, Libraries: []string{"c"},
			Packages: []string{"gcc-aarch64-linux-gnu", "libc6-dev-arm64-cross", "pkg-config"},
		}, []string{"libseccomp-dev"}},
		{toolchain{goarch: "amd64", machine: "x86_64"}, Requirements{
			Programs: []string{"x86_64-linux-gnu-gcc", "pkg-config"}, Libraries: []string{"c"},
			Packages: []string{"gcc-x86-64-linux-gnu", "libc6-dev-amd64-cross", "pkg-config"},
		}, []string{"libseccomp-dev"}},
	} {
		got := c.tools.forTarget(Component{Requires: native})
		if !reflect.DeepEqual(got.Requires, c.want) || !slices.Equal(got.sysrootPackages, c.sysroot) {
			t.Errorf("for %+v: %+v, with %q in the sysroot", c.tools, got.Requires, got.sysrootPackages)
		}
	}
}

// A cross build names all missing tools before it compiles anything.
func TestCrossRequirements(t *testing.T) {
	u := newUpstream(t)
	distro := t.TempDir()
	u.cgoDistro(distro, "v1.0.0")
	tools, err := newToolchain(t.Context(), "linux/"+otherArch(), distro)
	if err != nil {
		t.Fatal(err)
	}

	path, err := exec.LookPath("go")
	if err != nil {
		t.Fatal(err)
	}

	onlyGo := t.TempDir()
	if err := os.Symlink(path, filepath.Join(onlyGo, "go")); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", onlyGo)
	_, err = Build(t.Context(), testStore(t), Options{Distro: distro, Platform: "linux/" + otherArch(),
		Progress: func(p Progress) { t.Errorf("the build started: %+v", p) }})

	for _, want := range []string{
		"the program " + tools.compiler() + ", needed for thing", "libc6-dev-" + otherArch() + "-cross",
		"the program qemu-" + tools.machine + "-static, needed for checking", "qemu-user-static",
	} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v does not contain %q", err, want)
		}
	}
}

// cgoDistro writes a release of one component that is built like runc and pause: a Go program that links libseccomp,
// and a C program. Both print the given version.
func (u *upstream) cgoDistro(dir, version string) {
	write(u.t, filepath.Join(dir, "v1.2.yaml"), `kubernetes: v1.2.3
platforms: [linux/amd64, linux/arm64]
components:
  thing: {version: v1.0.0, date: 2026-01-02T03:04:05Z, source: the only one}
`)
	write(u.t, filepath.Join(dir, "thing", "go.mod"), "module example.com/thing\n\ngo 1.26\n")
	write(u.t, filepath.Join(dir, "thing", "go.sum"), "")
	write(u.t, filepath.Join(dir, "thing", "component.yaml"), `module: example.com/thing
licence: MIT
build: {cgo: true, ldflags: [-linkmode external, -extldflags -static]}
requires:
  programs: [gcc, pkg-config]
  libraries: [c, seccomp]
  packages: [gcc, libc6-dev, libseccomp-dev, pkg-config]
programs:
- {name: thing, package: ., path: usr/bin/thing, version: [--version], host: true}
- {name: plain, c: c/plain.c, path: usr/bin/plain, version: [--version], host: true}
`)

	write(u.t, filepath.Join(dir, "thing", "main.go"), `package main

// #cgo pkg-config: libseccomp
// #include <seccomp.h>
import "C"

func main() { println("`+version+` with libseccomp", C.seccomp_version().major) }
`)
	write(u.t, filepath.Join(dir, "thing", "c", "plain.c"),
		"#include <stdio.h>\nint main(void) { puts(\""+version+"\"); return 0; }\n")
}

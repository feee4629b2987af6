//go:build programs

package build

import (
	"debug/elf"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/bundle"
)

// TestCrossBuild needs the cross compiler, the emulator and Debian's packages.
func TestCrossBuild(t *testing.T) {
	u := newUpstream(t)
	distro := t.TempDir()
	u.cgoDistro(distro, "v1.0.0")
	o := Options{Distro: distro, Platform: "linux/" + otherArch()}
	store := testStore(t)
	first, err := Build(t.Context(), store, o)
	if err != nil {
		t.Fatal(err)
	}
	root := t.TempDir()
	if err := store.Unpack(t.Context(), first.Bundle, bundle.Programs, root); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"thing", "plain"} {
		f, err := elf.Open(filepath.Join(root, "usr/bin", name))
		if err != nil {
			t.Fatal(err)
		}
		want := map[string]elf.Machine{"amd64": elf.EM_X86_64, "arm64": elf.EM_AARCH64}[otherArch()]
		if f.Machine != want || f.Section(".interp") != nil {
			t.Errorf("%s is for %s, and dynamically linked: %t", name, f.Machine, f.Section(".interp") != nil)
		}
		_ = f.Close()
	}
	if again, err := Build(t.Context(), store, o); err != nil || !again.Built[0].Unchanged {
		t.Errorf("the second build: %+v, %v", again, err)
	}

	// The path of the sysroot, which is in the store, does not affect the result.
	elsewhere, err := bundle.Open(filepath.Join(t.TempDir(), "with a space"))
	if err != nil {
		t.Fatal(err)
	}
	if other, err := Build(t.Context(), elsewhere, o); err != nil || other.Bundle.Digest != first.Bundle.Digest {
		t.Errorf("in another store: %+v, %v; want %s", other, err, first.Bundle.Digest)
	}

	u.cgoDistro(distro, "v0.9.9")
	if _, err := Build(t.Context(), store, o); err == nil ||
		!strings.Contains(err.Error(), "printed: v0.9.9 with libseccomp 2") {
		t.Errorf("building a false version: %v", err)
	}
}

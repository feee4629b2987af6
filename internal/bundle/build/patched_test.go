package build

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/bundle"
)

func TestPatchRebuildsOnlyItsComponent(t *testing.T) {
	if testing.Short() {
		t.Skip("slow")
	}
	u := newUpstream(t)
	u.thing("v1.0.0")
	u.thing("v1.0.1")
	distro := filepath.Join(u.work, "distro")
	dir := filepath.Join(u.work, "store")
	u.distro(distro, "v1.0.0")
	_, original := build(t, dir, distro)
	store, err := bundle.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	o := Options{Distro: distro, Platform: platform()}
	for _, c := range []struct{ patched, rebuilt, versions string }{
		{"one", "one", "many=v1.0.0,one=v1.0.1"},
		{"many", "many", "many=v1.0.1,one=v1.0.0"},
		{"one", "", "many=v1.0.0,one=v1.0.1"},
	} {
		o.Patches.Versions = bundle.Versions{c.patched: "v1.0.1"}
		r, err := Build(t.Context(), store, o) // also checks the version that each binary prints
		if err != nil {
			t.Fatal(err)
		}
		if b := r.Bundle; b.Versions().String() != c.versions || b.UntestedVersions.String() != c.patched+"=v1.0.1" {
			t.Errorf("%+v: the bundle has %s, of which %s is untested", c, b.Versions(), b.UntestedVersions)
		}

		if len(r.Built) == 0 {
			t.Errorf("with %s patched, the build reports no components; want %q rebuilt", c.patched, c.rebuilt)
		}
		for _, b := range r.Built {
			if b.Unchanged == (b.Name == c.rebuilt) {
				t.Errorf("with %s patched, the build reports %+v; want only %q rebuilt", c.patched, b, c.rebuilt)
			}
		}
	}

	u.thing("v1.0.2")
	write(t, filepath.Join(u.dir, "example.com/thing/@v/v1.0.2.mod"), "module example.com/thing\n\ngo 1.999\n")
	for version, want := range map[string]string{"v1.0.2": "needs a newer Go", "v1.0.3": "thing@v1.0.3"} {
		o.Patches.Versions = bundle.Versions{"one": version}
		if _, err := Build(t.Context(), store, o); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %q", version, err, want)
		}
	}
	if built, digest := build(t, dir, distro); len(built) > 0 || digest != original {
		t.Errorf("without patches, the build compiled %q and gave %s; want %s", built, digest, original)
	}
}

package build

import (
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/kubewright/kubewright/internal/bundle"
)

func TestPackageOriginsDoNotChangeAnImage(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}

	store, err := bundle.Open(t.TempDir())
	check(err)
	release, err := store.Add(t.Context())
	check(err)
	defer release()

	layer, err := putLayer(store, map[string]entry{"file": {mode: 0o644}})
	check(err)
	imageWith := func(origins bundle.PackageOrigins) v1.Descriptor {
		d, err := putComponentImage(store, Component{}, ImageRecipe{Name: "example.com/a", Layers: []string{"base"}},
			v1.Platform{}, record{}, map[string]osLayer{"base": {layer, []string{"libc6 2"}, origins}})
		check(err)
		return d
	}

	before := imageWith(nil)
	after := imageWith(bundle.PackageOrigins{"libc6 2": {Source: "glibc 2"}})
	if before.Digest != after.Digest || !strings.Contains(after.Annotations[bundle.OriginsAnnotation], "glibc 2") {
		t.Errorf("got %v, want the origins and the digest %s", after, before.Digest)
	}
}

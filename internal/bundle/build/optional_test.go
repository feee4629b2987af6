package build

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
)

func TestOptional(t *testing.T) {
	u := newUpstream(t)
	distro := t.TempDir()
	store := testStore(t)
	u.thing("v1.0.0")
	u.distro(distro, "v1.0.0")
	run := func(o Options, built ...string) *Result {
		t.Helper()
		o.Distro = distro
		o.Platform = platform()
		r, err := Build(t.Context(), store, o)
		if err != nil {
			t.Fatal(err)
		}

		if len(r.Built) == 0 {
			t.Errorf("Build() reports no components; want a report in which %q are built", built)
		}
		for _, b := range r.Built {
			if b.Unchanged == slices.Contains(built, b.Name) {
				t.Errorf("%+v, expected only %q to be built", b, built)
			}
		}
		return r
	}
	release := filepath.Join(distro, "v1.2.yaml")
	recipe := filepath.Join(distro, "many", "component.yaml")
	required, many, _ := strings.Cut(read(t, release), "  many:")
	write(t, release, required)
	plain := run(Options{}, "one").Bundle.Digest

	write(t, release, required+"optional:\n  many:"+many)
	write(t, recipe, strings.Replace(read(t, recipe), "registry.example/first,",
		"docker.io/many/first, files: [{path: src, upstream: first}],", 1))
	if run(Options{}).Bundle.Digest != plain {
		t.Error("an unselected optional component changed the bundle")
	}
	with := run(Options{With: []string{"many"}}, "many").Bundle
	image, found := with.Image("many/first")
	if !found || !slices.Equal(with.Optional, []string{"many"}) || image.Blobs[1].Title != "files" {
		t.Fatalf("bundle with the optional component: %+v", with)
	}
	if run(Options{}).Bundle.Digest != with.Digest {
		t.Error("a build without flags changes the bundle")
	}
	index, err := v1.NewHash(with.Digest)
	err = errors.Join(err, os.Remove(store.BlobPath(index)), os.Remove(store.BlobPath(image.Blobs[1].Digest)))
	if err != nil {
		t.Fatal(err)
	}
	if run(Options{}, "many").Bundle.Digest != with.Digest {
		t.Error("a repair changes the bundle")
	}
	checkStore(t, store.Dir())
	if run(Options{Without: []string{"many"}}).Bundle.Digest != plain {
		t.Error("removing the optional component did not restore the original bundle")
	}
}

func TestChooseOptional(t *testing.T) {
	r := Release{Kubernetes: "v1.2.3", Optional: map[string]Optional{"a": {}, "b": {}}}
	for _, c := range []struct{ held, with, without, want, says string }{
		{held: "b", with: "b a a", want: "a b"},
		{without: "a"},
		{held: "a x", without: "x", want: "a"},
		{held: "x", says: `--without "x"`},
		{with: "x", says: `unknown optional component "x": Kubernetes v1.2.3 offers a, b`},
		{without: "x", says: "unknown optional component"},
		{with: "a", without: "a", says: "both --with and --without"},
	} {
		got, err := r.chooseOptional(strings.Fields(c.held), strings.Fields(c.with), strings.Fields(c.without))
		if strings.Join(got, " ") != c.want ||
			(err == nil) != (c.says == "") ||
			(err != nil && !strings.Contains(err.Error(), c.says)) {
			t.Errorf("chooseOptional(%q, %q, %q) = %q, %v; want %q, error %q",
				c.held, c.with, c.without, got, err, c.want, c.says)
		}
	}
}

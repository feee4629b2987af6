package pull

import (
	"bytes"
	"maps"
	"runtime"
	"slices"
	"strings"
	"testing"

	"golang.org/x/mod/semver"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/bundle/build"
)

// servePatch serves the newest release with a newer patch of one component, and returns the options that choose it.
func servePatch(t *testing.T, name string, outdated ...string) Options {
	t.Helper()
	r := releases(t)[0]
	version := semver.MajorMinor(r.Components[name].Version) + ".99"
	r.Components[name] = build.Version{Version: version}
	_, o := serveFor(t, r, runtime.GOARCH, outdated...)
	o.Patches.Versions = bundle.Versions{name: version}
	return o
}

func TestPatchChangesOnlyItsComponent(t *testing.T) {
	store := newStore(t)
	_, o := serve(t, releases(t)[0])
	tested := runPull(t, store, o, "").Bundle
	for _, name := range v1alpha1.PatchableComponents() {
		o := servePatch(t, name)
		b := runPull(t, store, o, "").Bundle
		if b.Versions()[name] != o.Patches.Versions[name] || !maps.Equal(b.UntestedVersions, o.Patches.Versions) {
			t.Errorf("%s: the bundle has %s, of which %s is untested", name, b.Versions(), b.UntestedVersions)
		}

		for i, p := range b.Parts {
			same := func(a, b bundle.Blob) bool { return a.Digest == b.Digest }
			if p.Component != name && !slices.EqualFunc(p.Blobs, tested.Parts[i].Blobs, same) {
				t.Errorf("a patch of %s changed %s", name, p.Name)
			}
		}

		if dns, _ := b.Image("coredns"); name == "coredns" && dns.KubeadmTag == "" {
			t.Error("kubeadm's configuration would not name the patched CoreDNS")
		}
	}
}

func TestUntestedVersionsSurviveAnExport(t *testing.T) {
	store := newStore(t)
	o := servePatch(t, "runc")
	var file bytes.Buffer
	checkError(t, store.Export(t.Context(), &file, []*bundle.Bundle{runPull(t, store, o, "").Bundle}, nil), "")
	site, err := bundle.Open(t.TempDir())
	checkError(t, err, "")
	added, err := site.Import(t.Context(), &file, nil)
	checkError(t, err, "")
	if got := added.Bundles[0].UntestedWarnings(); len(got) != 1 || !strings.HasPrefix(got[0], "runc v") {
		t.Errorf("got the warnings %q", got)
	}
}

func TestOlderSignedReleaseIsNotTakenForThePatch(t *testing.T) {
	for _, name := range []string{"coredns", "etcd", "runc"} {
		runPull(t, newStore(t), servePatch(t, name, name), "it is not version")
	}
	const dependency = "dep\texample.com/a\tv1.5.4\th1:\nexample.com/a@v1.5.4/a.go"
	checkError(t, checkVersionText(strings.NewReader(dependency), "1.5.4"), "it is not version")
}

func TestUnpublishedPatchNamesTheField(t *testing.T) {
	o := servePatch(t, "etcd")
	o.Patches.Versions["etcd"] += "9"
	runPull(t, newStore(t), o, "Check versions.etcd")
}

func TestOutdatedOptionalComponentIsPulledAgain(t *testing.T) {
	store := newStore(t)
	r := releases(t)[0]
	_, o := serve(t, r)
	o.With = []string{"helm"}
	old := runPull(t, store, o, "").Bundle.Versions()["helm"]
	newer := old + "9"
	r.Optional["helm"] = build.Optional{Version: build.Version{Version: newer}}
	_, o = serve(t, r)
	edit(t, o.Distro+"/v1.*.yaml", old, newer)
	edit(t, o.Distro+"/helm/go.mod", old, newer)
	if got := runPull(t, store, o, "").Bundle.Versions()["helm"]; got != newer {
		t.Errorf("got Helm %s, want %s", got, newer)
	}
}

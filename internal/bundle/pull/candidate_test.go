package pull

import (
	"testing"

	"golang.org/x/mod/semver"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/bundle/build"
)

func TestPullGetsTheReleaseOfACandidate(t *testing.T) {
	candidate, found := lists.Find(releases(t), func(r build.Release) bool { return r.Published() != r.Kubernetes })
	if !found {
		return // distro declares no release candidate
	}
	store := newStore(t)
	_, o := serve(t, releases(t)[0])
	o.Kubernetes = ""
	stable := runPull(t, store, o, "").Bundle

	_, o = serve(t, candidate)
	want := candidate.Published()
	for _, version := range []string{semver.MajorMinor(want), want} {
		o.Kubernetes = version
		b := runPull(t, store, o, "").Bundle
		_, hasImage := b.ImageNamed("registry.k8s.io/kube-apiserver:" + want)
		if b.Kubernetes != want || !hasImage || b.Experimental == "" {
			t.Errorf("pulling %s gave %s (experimental: %q; has its API server: %t); want an experimental %s", version,
				b.Kubernetes, b.Experimental, hasImage, want)
		}
	}

	if got, _, err := store.Select(t.Context(), "", ""); err != nil || got != stable.Kubernetes || got == want {
		t.Errorf("the default of the store is %s, %v; want %s", got, err, stable.Kubernetes)
	}
	o.Kubernetes = candidate.Kubernetes
	runPull(t, store, o, "can only be built")
}

package containerd

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	imagespec "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

func TestCollectedImagesBesideTheBundle(t *testing.T) {
	m := resourcetest.NewRootMachine(t)
	c := newContainerd(t, m)
	own := imageWith(t, m, "r/own:1", "a")
	shared := imageWith(t, m, "r/shared:1", "b")
	web := imageWith(t, m, "r/web:1", "a", "c")
	m.Apply(t, Images{Images: []Image{own, shared}})

	// The bundle's set hands an image over to the applications.
	ours := Images{Images: []Image{own}, Spared: []string{shared.Name, web.Name}}
	theirs := Images{Images: []Image{shared, web}, Collected: true, Spared: []string{own.Name}}
	m.Apply(t, theirs)
	if got := slices.Concat(m.Differs(t, ours), m.Differs(t, theirs)); len(got) > 0 {
		t.Errorf("the sets interfere: %q", got)
	}

	if got := m.Differs(t, Images{Images: []Image{own, shared}}); len(got) > 0 {
		t.Errorf("without the collection, the bundle's set changes: %q", got)
	}
	if err := theirs.Unpin(t.Context(), m.Env); err != nil {
		t.Fatal(err)
	}
	if len(c.images[web.Name].labels) > 0 || len(c.images[own.Name].labels) == 0 {
		t.Errorf("the labels are %q and %q", c.images[web.Name].labels, c.images[own.Name].labels)
	}
}

func TestCollectedLayerMustMatchItsConfiguration(t *testing.T) {
	m := resourcetest.NewRootMachine(t)
	c := newContainerd(t, m)
	var claimed, actual imagespec.Manifest
	for content, into := range map[string]*imagespec.Manifest{"claimed": &claimed, "actual": &actual} {
		image := imageWith(t, m, "r/a:1", "base", content)
		if err := json.Unmarshal(m.Blobs.Content[image.Manifest], into); err != nil {
			t.Fatal(err)
		}
	}

	claimed.Layers = actual.Layers
	manifest, err := json.Marshal(claimed)
	if err != nil {
		t.Fatal(err)
	}
	err = Images{Images: []Image{{"r/a:1", m.Blobs.Add(manifest)}}, Collected: true}.apply(t.Context(), m.Env)
	if !strings.Contains(fmt.Sprint(err), "configuration does not list") || len(c.images) > 0 {
		t.Errorf("got %v and the images %v", err, c.images)
	}
}

func TestUnmanagedImagesAreNeitherPinnedNorRemoved(t *testing.T) {
	m := resourcetest.NewRootMachine(t)
	c := newContainerd(t, m)
	own := Images{Images: []Image{imageWith(t, m, "r/own:1", "a")}}
	loaded := Images{Images: []Image{imageWith(t, m, "r/app:1", "a", "b")}, Unmanaged: true}
	m.Apply(t, own)
	m.Apply(t, loaded)

	if got := slices.Concat(m.Differs(t, own), m.Differs(t, loaded)); len(got) > 0 {
		t.Errorf("changes remain: %q", got)
	}
	if labels := c.images["r/app:1"].labels; len(labels) > 0 {
		t.Errorf("the image has the labels %q; want none", labels)
	}
	if err := own.Undo(t.Context(), m.Env, resource.Observed{}); err != nil {
		t.Fatal(err)
	}
	if got := m.Differs(t, loaded); len(got) > 0 {
		t.Errorf("after the bundle's images were removed: %q", got)
	}
}

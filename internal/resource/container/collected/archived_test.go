package collected

import (
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container/containerd"
	"github.com/kubewright/kubewright/internal/resource/container/crio"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
)

func TestArchivedImageMustBeVisibleToTheKubelet(t *testing.T) {
	const name = "docker.io/library/app:1"
	withManifest := func(manifest string) Archived {
		images := crio.Images{Root: "/r", Images: []containerd.Image{{Name: name, Manifest: manifest}}}
		return Archived{Loader: LoaderOf(images), KeepExisting: true}
	}
	archived := withManifest("m")
	for listed, wantChanges := range map[string]int{name: 0, "app:1": 0, "app:2": 1} {
		m := hosttest.New("m", &hosttest.Contents{})
		m.SetRuntime(&hosttest.Runtime{Images: []string{listed}})
		env := m.Env(nil)
		stored := strings.NewReader(`[{"names": ["` + name + `"], "big-data-digests": {"manifest": "m"}}]`)
		err := env.Files.Write("/r/overlay-images/images.json", resource.Attributes{Mode: 0o600}, stored)
		if err != nil {
			t.Fatal(err)
		}

		o, err := archived.Observe(t.Context(), env)
		if changes := archived.Diff(o); err != nil || len(changes) != wantChanges || o.Blocked != "" {
			t.Errorf("the CRI lists %s: got %v, %v; want %d changes", listed, changes, err, wantChanges)
		}
		if o, err := withManifest("other").Observe(t.Context(), env); err != nil || o.Blocked == "" {
			t.Errorf("another image of the same name: got %+v, %v; want a refusal", o, err)
		}
	}
}

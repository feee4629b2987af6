package crio

import (
	"context"
	"io"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container/containerd"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
)

func TestImagesDiffer(t *testing.T) {
	ours := resource.DigestOf([]byte("ours"))
	other := resource.DigestOf([]byte("other"))
	images := Images{Root: "/r", Images: []containerd.Image{{Name: "r/a:1", Manifest: ours}}}
	for _, c := range []struct{ name, held, data, old string }{
		{"loaded", "r/a:1", `"manifest": "OURS", "manifest-OURS": "OURS"`, ""},
		{"pulled again in another compression", "r/a:1", `"manifest": "OTHER", "manifest-OURS": "OURS"`, ""},
		{"other content", "r/a:1", `"manifest": "OTHER", "manifest-OTHER": "OTHER"`, resource.ShortDigest(other)},
		{"unfinished", "localhost/crio-import:0", `"manifest": "OURS", "manifest-OURS": "OURS"`, "absent"},
	} {
		env := hosttest.New("m", &hosttest.Contents{}).Env(nil)
		list := strings.NewReplacer("OURS", ours, "OTHER", other).
			Replace(`[{"names": ["` + c.held + `"], "big-data-digests": {` + c.data + `}}]`)
		if err := env.Files.Write("/r/overlay-images/images.json", resource.Attributes{Mode: 0o600},
			strings.NewReader(list)); err != nil {
			t.Fatal(err)
		}

		o, err := images.Observe(t.Context(), env)
		old := ""
		for _, change := range images.Diff(o) {
			old += change.Old
		}
		if err != nil || old != c.old {
			t.Errorf("%s: Diff() = %v, error %v; want the old value %q", c.name, images.Diff(o), err, c.old)
		}
	}
}

func TestImageNamedByItsIndex(t *testing.T) {
	blobs := &hosttest.Contents{}
	env := hosttest.New("m", blobs).Env(nil)
	env.Blob = func(context.Context, string) (io.ReadCloser, error) {
		return io.NopCloser(strings.NewReader("index")), nil
	}
	image := containerd.Image{Name: "r/a@" + resource.DigestOf([]byte("index")), Manifest: "sha256:12"}
	if err := writeManifests(t.Context(), env, "/d", image, []byte("manifest")); err != nil {
		t.Fatal(err)
	}

	for file, want := range map[string]string{"/d/manifest.json": "index", "/d/12.manifest.json": "manifest"} {
		if got, err := resource.ReadUpTo(env, file, 100); string(got) != want {
			t.Errorf("%s holds %q, %v", file, got, err)
		}
	}
}

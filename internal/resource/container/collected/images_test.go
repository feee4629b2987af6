package collected

import (
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container/containerd"
	"github.com/kubewright/kubewright/internal/resource/container/crio"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
)

func TestRecordFollowsTheCollection(t *testing.T) {
	env := hosttest.New("m", &hosttest.Contents{}).Env(nil)
	for path, content := range map[string]string{resource.Dir + "/other": "",
		"/r/overlay-images/images.json": `[{"names": ["r/a:1"], "big-data-digests": {"manifest": "m"}}]`} {
		if err := env.Files.Write(path, resource.Attributes{Mode: 0o600}, strings.NewReader(content)); err != nil {
			t.Fatal(err)
		}
	}

	loaded := Images{Names: []string{"r/a:1"},
		CRIO: &crio.Images{Root: "/r", Images: []containerd.Image{{Name: "r/a:1", Manifest: "m"}}}}
	for _, c := range []struct {
		name   string
		images Images
		want   []string
	}{
		{"collected", loaded, []string{"r/a:1"}},
		{"without the collection", Images{}, []string{"r/a:1"}},
		{"no longer used", Images{CRIO: &crio.Images{Root: "/r"}}, nil},
	} {
		err := resource.Ensure(t.Context(), env, c.images)
		o, observeErr := c.images.Observe(t.Context(), env)
		if got := Recorded(env); err != nil || observeErr != nil || len(c.images.Diff(o)) > 0 ||
			!slices.Equal(got, c.want) {
			t.Errorf("%s: %v, %v; recorded %q; remaining changes %v", c.name, err, observeErr, got, c.images.Diff(o))
		}
	}
}

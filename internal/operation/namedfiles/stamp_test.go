package namedfiles

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

func TestStampFollowsOnlyTheNamedFiles(t *testing.T) {
	for _, c := range []struct {
		named, written string
		changes        bool
	}{
		{"shop/web.yaml", "shop/web.yaml", true},
		{"shop/web.yaml", "shop/new.yaml", false},
		{"shop", "shop/web.yaml", true},
		{"shop", "shop/new.env", true},
		{"shop", "shop/.web.yaml.swp", false},
		{"missing.yaml", "missing.yaml", true},
		{".", "shop/web.yaml", true},
		{".", "dashboard.log", false},
	} {
		dir := t.TempDir()
		write := func(name, content string) {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if err := os.Mkdir(filepath.Join(dir, "shop"), 0o700); err != nil {
			t.Fatal(err)
		}
		write("shop/web.yaml", "old")

		spec := &v1alpha1.Cluster{Manifests: []v1alpha1.Manifest{{Name: "shop", Path: c.named}}}
		before := Stamp(spec, dir)
		write(c.written, "edited")
		if changed := Stamp(spec, dir) != before; changed != c.changes {
			t.Errorf("after writing %s, the stamp of %s changed: %t; want %t", c.written, c.named, changed, c.changes)
		}
	}
}

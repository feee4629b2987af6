package v1alpha1

import (
	"fmt"
	"maps"
	"strings"
	"testing"
)

func TestVersionsAreNamedLikeTheirFields(t *testing.T) {
	for _, name := range PatchableComponents() {
		for _, version := range []string{"v1.20.0", "1.20.0"} {
			c, err := Parse("cluster.yaml", fmt.Appendf(nil, "%sversions: {%s: %s}", small, name, version))
			if err != nil {
				t.Fatal(err)
			}
			if got := c.Versions.ByComponent(); !maps.Equal(got, map[string]string{name: "v1.20.0"}) {
				t.Errorf("%s: %s gives %v", name, version, got)
			}
		}
	}
}

func TestVersionsAcceptsOnlyReleases(t *testing.T) {
	for _, version := range []string{"latest", "v3.7", "3.7.5-0", "v3.7.5-rc.1", "v3.7.05", "v3.7.12345", "v3.7.5/x"} {
		_, err := Parse("cluster.yaml", []byte(small+"versions: {etcd: "+version+"}"))
		if !strings.Contains(fmt.Sprint(err), "versions.etcd") {
			t.Errorf("Parse() with etcd version %s = %v; want an error about versions.etcd", version, err)
		}
	}
}

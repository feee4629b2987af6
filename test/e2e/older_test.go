package e2e

import (
	"path/filepath"
	"slices"
	"testing"

	"golang.org/x/mod/semver"
)

// TestOlderKubernetes builds a cluster of each older minor version. All other tests use the newest.
func TestOlderKubernetes(t *testing.T) {
	minors := slices.CompactFunc(versions(t), func(a, b string) bool {
		return semver.MajorMinor(a) == semver.MajorMinor(b)
	})
	if len(minors) < 3 {
		t.Fatalf("the store has bundles of %q; want three minor versions", minors)
	}
	for _, v := range minors[1:3] {
		t.Run(v, func(t *testing.T) {
			f := newFixture(t, "older")
			f.machines(t, "up", "--count", "5")
			o := newOperator(t, f, "")
			o.write(t, filepath.Join(o.dir, "cluster.yaml"), o.file(t, "kubernetesVersion: "+v+"\n"))
			o.must(t, "apply", "--yes")
			o.nothing(t, "after apply")
			o.ready(t)
			if got := o.kube(t, "get nodes -o jsonpath={.items[*].status.nodeInfo.kubeletVersion}"); got != v+" "+v+" "+
				v+" "+v+" "+v {
				t.Errorf("the nodes are at %s", got)
			}
			o.workloads(t, "m4", "m5")
		})
	}
}

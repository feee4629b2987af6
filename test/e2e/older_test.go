package e2e

import (
	"path/filepath"
	"testing"

	"golang.org/x/mod/semver"
)

// TestOlderKubernetes builds a cluster of each older minor version that has a bundle. All other tests use the newest.
func TestOlderKubernetes(t *testing.T) {
	all := versions(t)
	for _, v := range all[1:] {
		if semver.MajorMinor(v) == semver.MajorMinor(all[0]) {
			continue
		}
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

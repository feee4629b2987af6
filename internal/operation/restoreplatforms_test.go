package operation

import (
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
)

func TestRestoreNeedsOnlyTheBundlesOfCoreHosts(t *testing.T) {
	for host, refused := range map[string]bool{"w1": false, "cp2": true} {
		w := alltest.Topologies(t)["3 control planes, 2 workers"].Input(t)
		f := w.Hosts[host]
		f.Arch = "arm64"
		w.Hosts[host] = f
		r := restoration{apply: Apply{Components: all.Standard(clustertest.Everything())}}
		_, err := r.restoredCluster(engine.Snapshot{Cluster: w.Cluster, Hosts: w.Hosts, ID: "x",
			Details: details{keys: w.Keys}})
		if (err != nil) != refused || (refused && !strings.Contains(err.Error(), "--platform linux/arm64")) {
			t.Errorf("without a bundle for %s: %v", host, err)
		}
	}
}

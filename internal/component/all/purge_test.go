package all_test

import (
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/resource/host/files"
)

// files.Directory recognizes data directories by path and mode, which must agree with what the components declare.
func TestOnlyDataDirectoriesKeepTheUsersEntries(t *testing.T) {
	entries := map[string]string{v1alpha1.Containerd: "io.containerd.content.v1.content",
		v1alpha1.CRIO: "overlay-images", v1alpha1.Docker: "overlay2"}
	checked := map[string]bool{}
	for name := range entries {
		topology := alltest.Topologies(t)["one host"]
		topology.File += "runtime: {name: " + name + "}\n"
		in := topology.Input(t)
		own := map[string]string{in.Cluster.Etcd.DataDir: "member", in.Cluster.Etcd.Events.DataDir: "member"}
		for _, h := range in.Cluster.Hosts {
			own[in.Cluster.RuntimeOf(h).Root] = entries[in.Cluster.RuntimeOf(h).Name]
		}

		steps, _ := all.Standard(clustertest.WithOptional(clustertest.Everything()))(in)
		for _, s := range steps {
			for _, r := range s.Resources {
				if d, _ := r.(files.Directory); d.Purge {
					entry, holdsData := own[d.Path]
					checked[entry] = true
					if d.Purges("pv") == holdsData || !d.Purges(entry) {
						t.Fatalf("%s: a reset deletes the wrong entries of %s; see dataentries.go", name, d.Path)
					}
				}
			}
		}
	}

	for runtime, entry := range entries {
		if !checked[entry] {
			t.Errorf("no test cluster uses %s", runtime)
		}
	}
}

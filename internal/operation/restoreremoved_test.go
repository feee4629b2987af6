package operation

import (
	"slices"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/client/backup"
	"github.com/kubewright/kubewright/internal/component/all"
	"github.com/kubewright/kubewright/internal/component/all/alltest"
	"github.com/kubewright/kubewright/internal/engine"
	"github.com/kubewright/kubewright/internal/engine/clustertest"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/protocol"
)

// A restore brings back the CA that the removed hosts' certificates need, on hosts that never knew them.
func TestRestoreOntoNewHostsKeepsRemovedHostsBarred(t *testing.T) {
	const inBackup = `{"removed": ["removed-before"],
		"hosts": [{"name": "w1", "machine": "a"}, {"name": "removed-since", "machine": "b"}]}`
	archive := openedBackup{Archive: &backup.Archive{
		Files: map[string]backup.File{protocol.InventoryFile: {Content: []byte(inBackup)}}}}
	w := alltest.Topologies(t)["3 control planes, 2 workers"].Input(t)
	v := engine.Snapshot{Cluster: w.Cluster, Hosts: w.Hosts, ID: "x", Details: details{keys: w.Keys}}

	r, _ := Restore{Apply: Apply{Components: all.Standard(clustertest.Everything())}}.begin(v, archive, "id")
	round, err := r.restoredCluster(v)
	if err != nil {
		t.Fatal(err)
	}

	written := map[string]string{}
	for _, s := range round.Steps {
		for _, r := range s.Resources {
			if object, ok := r.(kubeapi.Object); ok && strings.HasSuffix(r.ID().Name, "Policy kubewright-left") {
				written["policy"] = string(object.Object)
			}
			if file, ok := r.(files.File); ok && file.Path == protocol.InventoryFile {
				_, written["inventory"], _ = strings.Cut(string(file.Content), `"removed":`)
			}
		}
	}
	for _, record := range []string{"policy", "inventory"} {
		lacks := func(name string) bool { return !strings.Contains(written[record], name) }
		if slices.ContainsFunc([]string{"removed-before", "removed-since"}, lacks) || !lacks("w1") {
			t.Errorf("the %s must bar the two removed hosts, and not w1:\n%s", record, written[record])
		}
	}
}

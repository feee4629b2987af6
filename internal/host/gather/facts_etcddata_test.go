package gather

import (
	"testing"

	"github.com/kubewright/kubewright/internal/client/etcd/etcdtest"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
)

// Data in a custom directory is identified by its log, even after an interrupted replacement has moved the manifest
// aside.
func TestEtcdDataOwner(t *testing.T) {
	for _, manifest := range []string{manifests + "/etcd.yaml", etcdmember.ParkedManifest(manifests, "etcd")} {
		e := gather(t, map[string]string{
			manifest:                             manifestOf("etcd:3.7.3", "etcd", "--data-dir=/data/etcd"),
			"/data/etcd/" + etcdtest.SegmentPath: etcdtest.Segment("a3", "c1", 1),
		}).Kubernetes.Etcd
		if !e.Log || e.DataMember != "a3" || e.DataCluster != "c1" || e.RolledBack {
			t.Errorf("Etcd with %s = %+v; want a log of member a3 in cluster c1, not rolled back", manifest, e)
		}
	}
}

package status

import (
	"testing"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/inspect/inspecttest"
)

func TestInheritedProxyFailsUntilDecided(t *testing.T) {
	w := newWorld(t)
	f := w.hosts["cp1"]
	f.InheritedProxy = facts.InheritedProxy{Runtime: true, Kubelet: true, Backups: true}
	w.hosts["cp1"] = f
	w.findsOnly(t, false, "containerd.service inherits an HTTP proxy") // local backups need no proxy

	w.cluster = inspecttest.Cluster(t, `runtime: {proxy: {url: "http://p:3128"}}`)
	w.findsOnly(t, true)

	w.cluster.Cluster.Kubelet.ExtraArgs = map[string]string{"image-credential-provider-config": "/etc/ecr.yaml"}
	w.findsOnly(t, false, "kubelet.service inherits an HTTP proxy")
	w.cluster.Cluster.Kubelet.ExtraArgs = nil

	w.cluster.Backup.S3 = []v1alpha1.S3Store{{}}
	w.findsOnly(t, false, "kubewright-backup.service inherits an HTTP proxy")
}

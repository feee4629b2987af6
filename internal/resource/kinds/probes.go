package kinds

import (
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/container/staticpod"
	"github.com/kubewright/kubewright/internal/resource/etcdmember"
	"github.com/kubewright/kubewright/internal/resource/host/firewall"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
	"github.com/kubewright/kubewright/internal/resource/host/podnetwork"
	"github.com/kubewright/kubewright/internal/resource/host/reboot"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
	"github.com/kubewright/kubewright/internal/resource/host/vxlanfilter"
	"github.com/kubewright/kubewright/internal/resource/kube/helm"
	"github.com/kubewright/kubewright/internal/resource/kube/keyrotation"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
	"github.com/kubewright/kubewright/internal/resource/kube/objectset"
	"github.com/kubewright/kubewright/internal/resource/kube/workload"
	"github.com/kubewright/kubewright/internal/resource/probe/bgpsession"
)

// probeKinds lists the probes. Each label also completes "waiting for".
var probeKinds = kindsOf([]kind[resource.Probe]{
	{reboot.Booted{}, "reboot"},
	{reboot.KuredIdle{}, "kured's lock"},
	{kubenode.Rejoined{}, "node NAME"},
	{bgpsession.Connected{}, "BGP sessions"},
	{helm.Ready{}, "release NAME"},
	{systemd.UnitActive{}, "NAME"},
	{systemd.Activates{}, "NAME"},
	{systemd.Answers{}, "NAME"},
	{systemd.HTTPAnswers{}, "NAME"},
	{firewall.NftablesTables{}, "nftables rules of NAME"},
	{container.RuntimeAnswers{}, "NAME"},
	{staticpod.Runs{}, "NAME"},
	{staticpod.CaughtUp{}, "NAME"},
	{kubenode.Ready{}, "node NAME"},
	{workload.Rollout{}, "NAME"},
	{kubenode.CriticalPodsRun{}, "network Pods on NAME"},
	{keyrotation.RootCAPublished{}, "ConfigMap NAME"},
	{etcdmember.ExternalAnswers{}, "external etcd"},
	{kernel.LoopbackAddress{}, "loopback address NAME"},
	{etcdmember.Healthy{}, "etcd member NAME"},
	{objectset.Ready{}, "manifest NAME"},
	{workload.Provided{}, "network plugin and cloud controller"},
	{vxlanfilter.Works{}, "VXLAN filter"},
	{podnetwork.Encrypted{}, "encryption of Pod traffic"},
})

// ChecksCluster reports whether a probe concerns the whole cluster, rather than a host or a node.
func ChecksCluster(p resource.Probe) bool {
	switch p.(type) {
	case workload.Rollout, workload.Provided, helm.Ready, objectset.Ready, keyrotation.RootCAPublished:
		return true
	}
	return false
}

// DecodeProbe returns the probe that resource.Encode serialized.
func DecodeProbe(e resource.Encoded) (resource.Probe, error) { return probeKinds.decode(e) }

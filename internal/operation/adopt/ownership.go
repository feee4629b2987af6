package adopt

import (
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/authority"
	"github.com/kubewright/kubewright/internal/component/controlplane"
	"github.com/kubewright/kubewright/internal/component/etcd"
	"github.com/kubewright/kubewright/internal/component/kubelet"
	"github.com/kubewright/kubewright/internal/component/runtime"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/host/credential"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/podnetwork"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
	"github.com/kubewright/kubewright/internal/resource/host/takeover"
)

// ownershipSteps returns the steps that give each host the records of a host that Kubewright installed. That includes
// their order, because a removal must stop each service before it deletes the service's data.
func (w *applyRound) ownershipSteps() ([]plan.Step, error) {
	byHost := plan.IndexByHost(w.Steps)
	return lists.TryMap(recordedHosts(w.Snapshot), func(h v1alpha1.Host) (plan.Step, error) {
		claims, err := claimsOf(byHost.Of(h.Name))
		return newStep(h.Name, "ownership", takeover.Owned{Claims: claims}), err
	})
}

// claimsOf returns a claim for each resource in the steps that the host keeps a record of, in order. Removing a
// resource restores its recorded previous state. For the cluster's own files and services, the claim replaces that
// state with the state of a fresh host, so that a removal does not bring back kubeadm's installation.
func claimsOf(steps []plan.Step) (claims []resource.Claim, err error) {
	// Other steps keep their recorded state, so the settings of the operating system return to their former values.
	clusterSteps := []plan.Key{runtime.Step, authority.Step, authority.RecordStep, kubelet.Step, etcd.Step,
		controlplane.Step}
	for _, s := range steps {
		for _, r := range lists.Filter(s.Resources, resource.Remembered) {
			claim := resource.Claim{ID: r.ID()}
			if previous := onFreshHost(r); previous != nil && slices.Contains(clusterSteps, s.Key()) {
				encoded, err := resource.Encode(r)
				if err != nil {
					return nil, err
				}
				claim.Resource = &encoded
				claim.Previous = previous
			}
			claims = append(claims, claim)
		}
	}
	return claims, nil
}

// onFreshHost returns the state of a resource on a host that never ran Kubernetes, which its removal must restore. It
// returns nil if the resource may belong to a package or to the operating system.
func onFreshHost(r resource.Resource) *resource.Observed {
	absent := &resource.Observed{State: resource.Absent}
	switch r := r.(type) {
	case files.File, container.Pods, podnetwork.Leftovers, credential.CA, credential.Certificate, credential.Kubeconfig,
		credential.SharedFile, credential.KubeletIdentity, credential.KubeletBootstrap:
		return absent
	case systemd.Unit:
		if r.Name == systemd.KubeletUnit || r.Name == facts.RuntimeNamed(v1alpha1.Containerd).Unit ||
			r.Name == facts.RuntimeNamed(v1alpha1.Docker).Unit {
			return absent // the package's unit has the same name, and stays disabled
		}
	case files.Directory:
		if r.Purge {
			return new(files.EmptyDirectory()) // emptied but kept, because it may be a mount point or a link
		}
	}
	return nil
}

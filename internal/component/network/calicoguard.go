package network

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/words"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// calicoGuard returns findings about the disruption caused by adding, removing or reconfiguring Calico in a running
// cluster.
func calicoGuard(in component.Context) []plan.Finding {
	network := in.Cluster.Network
	var recorded *facts.Calico // the first record on a joined node, or nil if the cluster does not run Calico
	anyJoined := false
	for _, h := range in.Reachable(in.Cluster.Nodes()) {
		if k := in.Hosts[h.Name].Kubernetes; k.Joined {
			anyJoined = true
			recorded = cmp.Or(recorded, k.Calico)
		}
	}

	// Block sizes are recorded only if Calico is the network plugin, and not if it only enforces policies.
	calicoIsCurrentPlugin := recorded != nil && len(recorded.BlockSizes) > 0
	changesToOrFromCalico := calicoIsCurrentPlugin != (network.Plugin == v1alpha1.Calico)
	switch {
	case !anyJoined || !in.Running: // there are no Pods to disrupt

	case changesToOrFromCalico:
		return []plan.Finding{{Severity: plan.Error,
			Message: fmt.Sprintf("network.plugin cannot be changed to %s while Pods are running: unlike the other "+
				"plugins, Calico does not assign addresses from each node's Pod CIDR", network.Plugin),
			Remedy: "Revert the change. NetworkPolicies also work with flannel and routed",
			Reason: condition.PluginChange,
			Loss:   "Pods cannot reach each other until you have rebooted every node"}}

	case calicoIsCurrentPlugin:
		for _, cidr := range slices.Sorted(maps.Keys(recorded.BlockSizes)) {
			if size := recorded.BlockSizes[cidr]; size != blockSizes(network)[cidr] {
				return []plan.Finding{{Severity: plan.Error,
					Message: fmt.Sprintf("Calico has allocated %s in /%d blocks: neither the Pod CIDR nor the block "+
						"size can be changed", cidr, size),
					Remedy: "Restore the previous network.podRanges and the block size in network.calico"}}
			}
		}

		if kind, _ := network.Calico.Tunnel(); kind != recorded.Tunnel {
			return []plan.Finding{{Severity: plan.Risky,
				Message: fmt.Sprintf("the encapsulation changes from %s to %s on all "+
					"nodes at once: Pods cannot reach other nodes for a few seconds. If that persists, %s",
					recorded.Tunnel, kind, pluginOf(in.Cluster).hint)}}
		}

	case calicoOnlyEnforces(in.Cluster) && recorded == nil:
		return []plan.Finding{{Severity: plan.Risky,
			Message: "NetworkPolicies will be enforced by Calico (network.calico): " + evictionText}}

	case network.Plugin == v1alpha1.NoPlugin && recorded != nil:
		return []plan.Finding{{Severity: plan.Risky,
			Message: "NetworkPolicies will no longer be enforced: re-create all Pods after you have installed your " +
				"own network plugin"}}

	case !in.Cluster.UsesCalico() && recorded != nil:
		return []plan.Finding{{Severity: plan.Risky,
			Message: "NetworkPolicies will no longer be enforced by Calico (network.policy): " + evictionText}}
	}
	return nil
}

const evictionText = "all Pods without hostNetwork will be evicted, node by node and as PodDisruptionBudgets allow, " +
	"and will lose their emptyDir volumes"

// upstreamSetRevision is the newest revision of hash:ip sets that ipset 7.11 in upstream's calico/node can list.
const upstreamSetRevision = 5

// checkIPSets warns about nodes that change from a calico-node image built from source to upstream's image. The built
// image has left IP sets of a newer revision in the kernel, which upstream's image cannot read.
func checkIPSets(in component.Context) []plan.Finding {
	var nodes []string
	for _, h := range in.Cluster.Nodes() {
		if in.Cluster.UsesCalico() && in.Hosts[h.Name].CalicoSetRevision > upstreamSetRevision {
			// A pulled bundle can hold a built image, whose source is a Go module instead of an image digest.
			image, _ := in.BundleOf(h).Image("calico/node")
			usesUpstreamImage := strings.Contains(image.Source, "@sha256:") && in.Cluster.Network.Calico.Manifest == ""
			if usesUpstreamImage {
				nodes = append(nodes, h.Name)
			}
		}
	}

	if len(nodes) == 0 {
		return nil
	}
	return []plan.Finding{{
		Message: "calico-node will fail at its next restart on " + words.List(nodes, 5) + ": the pulled image " +
			`cannot read the IP sets that a built image created ("Kernel and userspace incompatible")`,
		Remedy: `After the apply, reboot these nodes with "kubewright node reboot", or keep using a built bundle`}}
}

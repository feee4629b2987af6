package network

import (
	"encoding/json"
	"strconv"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
	"github.com/kubewright/kubewright/internal/resource/host/podnetwork"
)

const calicoConflist = "10-calico.conflist"

// recordStep is the name of the step that records the Calico settings on a node.
const recordStep = "Calico record"

// calicoRecord returns the step that records the Calico settings on a node. It runs before Calico connects any Pod
// there, and fails if the node cannot support Calico.
func calicoRecord(in component.Context, h v1alpha1.Host) plan.Step {
	n := in.Cluster.Network
	v4, _ := families(n)
	s := plan.Step{StepID: plan.StepID{Host: h.Name, Name: recordStep},
		Order: plan.Order{Needs: []plan.Goal{component.Images(h.Name)}}}
	record := facts.Calico{BlockSizes: blockSizes(n)}
	record.Tunnel, _ = n.Calico.Tunnel()
	if record.Tunnel == v1alpha1.IPIP {
		module := kernel.Module{Name: "ipip"}
		if in.Hosts[h.Name].Container {
			module.Optional = "IPIP works only if the host of this container has loaded it"
		}
		s.Resources = append(s.Resources, module)
	}
	s.Resources = append(s.Resources, podnetwork.Calico{Record: record, IPv4: v4})
	return s
}

// calicoConfiguration returns Calico's CNI configuration for a node. Kubewright writes it instead of Calico's
// installer, because it differs between nodes and so that apply can repair it.
func calicoConfiguration(in component.Context, h v1alpha1.Host) resource.Resource {
	network := in.Cluster.Network
	v4, v6 := families(network)
	networkName := "k8s-pod-network"
	mtu := network.MTU // if 0, Felix detects the MTU
	ipam := map[string]any{"type": "calico-ipam",
		"assign_ipv4": strconv.FormatBool(v4), "assign_ipv6": strconv.FormatBool(v6)}
	if network.Plugin != v1alpha1.Calico {
		// Calico only enforces policies, so Pods get their addresses from the node's Pod CIDRs.
		var ranges [][]map[string]string
		for _, p := range cluster.Prefixes(network.PodRanges) {
			subnet := "usePodCidr"
			if p.Addr().Is6() {
				subnet += "IPv6"
			}
			ranges = append(ranges, []map[string]string{{"subnet": subnet}})
		}
		// Using the same network name keeps the addresses of existing Pods on the bridge allocated.
		networkName = cniNetwork
		ipam = map[string]any{"type": "host-local", "ranges": ranges}
		mtu = podMTU(in, h)
	}

	text, _ := json.MarshalIndent(map[string]any{ // strings and numbers always encode
		"cniVersion": "1.0.0", "name": networkName,
		"plugins": []map[string]any{
			{
				"type": "calico", "datastore_type": "kubernetes", "mtu": mtu, "ipam": ipam,
				"log_level": "warning", "policy": map[string]any{"type": "k8s"},
				"kubernetes": map[string]any{"kubeconfig": configurations + "calico-kubeconfig"},
			},
			{"type": "portmap", "capabilities": map[string]any{"portMappings": true}},
			{"type": "bandwidth", "capabilities": map[string]any{"bandwidth": true}},
		},
	}, "", "  ")
	return conflist(in, h, calicoConflist, string(text)+"\n")
}

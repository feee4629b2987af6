package status

import (
	"cmp"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/component/network"
	"github.com/kubewright/kubewright/internal/engine/inventory"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
)

// addNodeFindings reports nodes that are unhealthy, cordoned, renamed or not in the cluster file, and a failure to list
// the nodes.
func (c *checker) addNodeFindings() {
	newNames := map[string]string{} // new names of renamed hosts, by old name
	var noneForgotten []string
	for name, former := range inventory.RenamedHosts(c.cluster, c.hosts, noneForgotten) {
		newNames[former.Name] = name
	}

	apiAvailable := c.apiHost != ""
	kubeletProbeID := systemd.UnitActive{Name: systemd.KubeletUnit}.ID().String()
	for _, n := range c.parts.Nodes {
		_, kubeletFailed := c.unhealthy[n.Name][kubeletProbeID]
		switch {
		case n.State == Unhealthy && n.Reason == condition.NodeUninitialized:
			c.fail(condition.NodeUninitialized, n.Name, "no Pods are scheduled on the node: "+n.Why,
				"Check the log of your cloud controller manager; most of them look up the machine by its node name")
		// addProbeFindings reports a failed kubelet, and addAPIFindings an unavailable API.
		case apiAvailable && n.State == Unhealthy && !kubeletFailed:
			c.failWith(n.Name, n.fault.Prefixed("the node is unhealthy: "), c.nodeRemedy(n))
		case n.Cordoned:
			c.warn(condition.NodeCordoned, n.Name, "the node is cordoned: no new Pods are scheduled on it",
				"When maintenance is finished, run \"kubewright node uncordon "+n.Name+"\"")
		}

		if newName := newNames[n.Name]; newName != "" {
			c.warn(condition.NodeUnlisted, n.Name, "the cluster file renames this host to "+newName,
				"Run \"kubewright apply\" to remove the node and join it again as "+newName)
		} else if n.Address == "" { // only hosts in the cluster file have an address
			c.warn(condition.NodeUnlisted, n.Name, "this node is in the cluster but not in the cluster file",
				"Check \"kubectl describe node "+n.Name+"\". If the machine is permanently gone, run "+
					"\"kubectl delete node "+n.Name+"\"")
		}
	}

	if apiAvailable {
		var unused []kubenode.NodeFound // only the report's error is needed
		if why := c.api.Get(kubenode.NodesReport{}, &unused); why != "" {
			c.fail(condition.NotChecked, "", "cannot list nodes: "+why,
				"Run the command again; if it still fails, run \"kubectl get nodes\" on a control plane for details")
		}
	}
}

// nodeRemedy returns the remedy for an unhealthy node whose kubelet has not failed its probe.
func (v *statusData) nodeRemedy(n NodeStatus) string {
	const seeKubelet = "Check \"journalctl -u kubelet\" on the host"
	switch {
	case n.Address == "": // apply does not manage this node
		return seeKubelet
	// A node under pressure is Ready, so its host is not dead either.
	case v.unreachable(n.Name) != "" && v.liveHostRemedies[n.Name] == "" &&
		!n.fault.Is(condition.DiskPressure, condition.MemoryPressure, condition.PIDPressure):
		return "Check the host's power and network; \"kubectl describe node " + n.Name + "\" shows when it last " +
			"reported. Only if it is permanently lost, remove it with \"kubewright node remove " + n.Name + "\""
	case n.fault.Is(condition.DiskPressure):
		return "Free disk space and inodes under /var/lib on the host; the kubelet evicts Pods and rejects new ones " +
			"until 5 minutes after that"
	case n.fault.Is(condition.MemoryPressure, condition.PIDPressure):
		return "Find the Pods or processes that use up the host's memory or process IDs, and limit or move them; " +
			"\"kubectl describe node " + n.Name + "\" lists the Pods"
	case n.Reason == condition.NodeUnregistered:
		return seeKubelet + ". " + applyRepairs
	}

	// A failing probe on the host gives a more specific remedy than the general advice for a node that is not Ready.
	failingProbeRemedy := v.hostRemedy(*v.cluster.Host(n.Name))
	notReadyRemedy := kubenode.Ready{Name: n.Name}.Escalation(n.fault).Remedy()
	return cmp.Or(failingProbeRemedy, notReadyRemedy)
}

// NodeStatus describes the state of a node.
type NodeStatus struct {
	// Name is the name of the node, which equals the host name.
	Name string `json:"name"`
	Result
	// Address is the host's SSH address. It is empty if the node is not in the cluster file.
	Address string   `json:"address,omitempty"`
	Roles   []string `json:"roles,omitempty"`
	// Version (of the kubelet), Runtime and Cordoned come from the Node object.
	Version  string `json:"version,omitempty"`
	Runtime  string `json:"runtime,omitempty"`
	Cordoned bool   `json:"cordoned,omitempty"`
}

// noHeartbeat is the state of a node that may be Ready only because the controller manager has not given up on it yet.
const noHeartbeat = "the Node is still marked Ready, but its host is unreachable and its kubelet was not seen to " +
	"renew its Lease"

// nodes returns the status of the nodes in the cluster file, and of any other nodes in the API.
func (v *statusData) nodes() []NodeStatus {
	var apiNodes []kubenode.NodeFound
	listError := v.noAPI
	if v.apiHost != "" {
		listError = v.api.Get(kubenode.NodesReport{}, &apiNodes)
	}

	list := []NodeStatus{}
	inFile := map[string]bool{}
	index := map[string]int{}
	for i, n := range apiNodes {
		index[n.Name] = i
	}

	kubeletProbeID := systemd.UnitActive{Name: systemd.KubeletUnit}.ID().String()
	for _, h := range v.cluster.Nodes() {
		inFile[h.Name] = true
		// Start with the state that the API reports, and then refine it with the probes on the host.
		s := NodeStatus{Name: h.Name, Result: unknownResult(listError), Address: h.Address, Roles: roleNames(h)}
		if i, registered := index[h.Name]; registered {
			s.fillFromNode(apiNodes[i])
		} else if listError == "" {
			s.Result = unhealthyResult(condition.NodeUnregistered, "the kubelet has not registered the node")
		}

		kubeletFault := v.unhealthy[h.Name][kubeletProbeID]
		if kubeletFault.Failed() && s.State != Healthy {
			// the kubelet's failure explains why the node does not report to the API
			s.Result = resultOf(kubeletFault)
		} else if listError != "" && v.unreachable(h.Name) != "" {
			s.Why = v.unreachable(h.Name) // the state stays unknown, with a reason that is specific to this host
		} else if s.State == Healthy && v.unreachable(h.Name) != "" && v.liveHostRemedies[h.Name] == "" {
			s.Result = unknownResult(noHeartbeat)
		}

		// A Ready node is still unhealthy if a probe of its Pod network fails.
		podNetwork := v.probed(h.Name, network.Probes(v.cluster, h)...)
		if podNetwork.State == Unhealthy && s.State == Healthy {
			s.Result = podNetwork.Result
		}
		list = append(list, s)
	}

	for _, n := range apiNodes {
		if !inFile[n.Name] {
			s := NodeStatus{Name: n.Name, Roles: n.Roles}
			s.fillFromNode(n)
			list = append(list, s)
		}
	}
	return list
}

// fillFromNode fills in s from a Node object.
func (s *NodeStatus) fillFromNode(n kubenode.NodeFound) {
	s.Result = Result{State: Healthy}
	if !n.Ready {
		s.Result = unhealthyResult(condition.NotReady, "NotReady, "+n.Why)
	} else if len(n.Pressure) > 0 { // these reasons have the names of the conditions; DiskPressure sorts first
		s.Result = unhealthyResult(condition.Reason(slices.Min(n.Pressure)), strings.Join(n.Pressure, ", "))
	} else if n.Uninitialized {
		s.Result = unhealthyResult(condition.NodeUninitialized, "the cloud controller manager has not initialized it")
	}
	s.Version = n.Kubelet
	s.Runtime = n.Runtime
	s.Cordoned = n.Cordoned
}

func roleNames(h v1alpha1.Host) []string {
	var names []string
	for _, r := range h.Roles {
		names = append(names, string(r))
	}
	return names
}

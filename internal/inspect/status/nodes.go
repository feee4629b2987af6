package status

import (
	"cmp"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/component/network"
	"github.com/kubewright/kubewright/internal/engine/inventory"
	"github.com/kubewright/kubewright/internal/resource/kubenode"
	"github.com/kubewright/kubewright/internal/resource/systemd"
)

func (v *statusData) addNodeFindings(f *findingList, s Status) {
	called := map[string]string{} // new names of renamed hosts, by old name
	for name, was := range inventory.RenamedHosts(v.cluster, v.hosts, nil) {
		called[was.Name] = name
	}
	for _, n := range s.Nodes {
		_, kubelet := v.unhealthy[n.Name][systemd.UnitActive{Name: systemd.KubeletUnit}.ID().String()]
		switch {
		case n.State == Unhealthy && n.Why == uninitialized:
			f.fail(n.Name, "no Pods are scheduled on the node: "+n.Why,
				"Check the log of your cloud controller manager; most of them look up the machine by its node name")
		case v.apiHost != "" && n.State == Unhealthy && !kubelet:
			f.fail(n.Name, "the node is unhealthy: "+n.Why, v.nodeRemedy(n))
		case n.Cordoned:
			f.warn(n.Name, "the node is cordoned: no new Pods are scheduled on it",
				"When maintenance is finished, run \"kubewright node uncordon "+n.Name+"\"")
		}
		if to := called[n.Name]; to != "" {
			f.warn(n.Name, "the cluster file renames this host to "+to,
				"Run \"kubewright apply\" to remove the node and join it again as "+to)
		} else if n.Address == "" {
			f.warn(n.Name, "this node is in the cluster but not in the cluster file",
				"If the machine is permanently gone, run \"kubectl delete node "+n.Name+"\"")
		}
	}
	if v.apiHost != "" {
		if why := v.api.Get(kubenode.NodesReport{}.ID(), &[]kubenode.NodeFound{}); why != "" {
			f.fail("", "cannot list nodes: "+why,
				"Run the command again; if it still fails, run \"kubectl get nodes\" on a control plane for details")
		}
	}
}

// nodeRemedy returns the remedy for an unhealthy node whose kubelet has not failed its probe.
func (v *statusData) nodeRemedy(n NodeStatus) string {
	const seeKubelet = "Check \"journalctl -u kubelet\" on the host"
	has := func(condition string) bool { return strings.Contains(n.Why, condition) }
	switch {
	case n.Address == "": // apply does not manage this node
		return seeKubelet
	case v.unreachable(n.Name) != "":
		return "Bring the host back, or remove it with \"kubewright node remove " + n.Name + "\""
	case has("DiskPressure"):
		return "Free disk space and inodes under /var/lib on the host; the kubelet evicts Pods and rejects new ones " +
			"until 5 minutes after that"
	case has("MemoryPressure"), has("PIDPressure"):
		return "Find the Pods or processes that use up the host's memory or process IDs, and limit or move them; " +
			"\"kubectl describe node " + n.Name + "\" lists the Pods"
	case n.Why == unregistered:
		return seeKubelet + ". " + applyRepairs
	}
	return cmp.Or(v.hostRemedy(*v.cluster.Host(n.Name)),
		kubenode.Ready{Name: n.Name}.Escalation(condition.Condition{}).Remedy())
}

// NodeStatus describes the state of a node.
type NodeStatus struct {
	// Name is the name of the node, which equals the host name.
	Name  string `json:"name"`
	State Health `json:"state"`
	// Why is the reason for an unhealthy or unknown state.
	Why string `json:"why,omitempty"`
	// Address is the host's SSH address. It is empty if the node is not in the cluster file.
	Address string   `json:"address,omitempty"`
	Roles   []string `json:"roles,omitempty"`
	// Version (of the kubelet), Runtime and Cordoned come from the Node object.
	Version  string `json:"version,omitempty"`
	Runtime  string `json:"runtime,omitempty"`
	Cordoned bool   `json:"cordoned,omitempty"`
}

// nodes returns the status of the nodes in the cluster file, and of any other nodes in the API.
func (v *statusData) nodes() []NodeStatus {
	var known []kubenode.NodeFound
	why := v.noAPI
	if v.apiHost != "" {
		why = v.api.Get(kubenode.NodesReport{}.ID(), &known)
	}
	list := []NodeStatus{}
	of, index := map[string]bool{}, map[string]int{}
	for i, n := range known {
		index[n.Name] = i
	}
	for _, h := range v.cluster.Nodes() {
		of[h.Name] = true
		s := NodeStatus{Name: h.Name, State: Unknown, Why: why, Address: h.Address, Roles: roleNames(h)}
		if i, registered := index[h.Name]; registered {
			s.read(known[i])
		} else if why == "" {
			s.State, s.Why = Unhealthy, unregistered
		}
		kubelet := v.unhealthy[h.Name][systemd.UnitActive{Name: systemd.KubeletUnit}.ID().String()].Message
		if kubelet != "" && s.State != Healthy {
			// the kubelet's failure explains why the node does not report to the API
			s.State, s.Why = Unhealthy, kubelet
		} else if why != "" && v.unreachable(h.Name) != "" {
			s.Why = v.unreachable(h.Name)
		}
		if path := v.probed(h.Name, network.Probes(v.cluster, h)...); path.State == Unhealthy && s.State == Healthy {
			s.State, s.Why = Unhealthy, path.Why
		}
		list = append(list, s)
	}
	for _, n := range known {
		if !of[n.Name] {
			s := NodeStatus{Name: n.Name, Roles: n.Roles}
			s.read(n)
			list = append(list, s)
		}
	}
	return list
}

// read fills in s from a Node object.
func (s *NodeStatus) read(n kubenode.NodeFound) {
	s.State, s.Why = Healthy, ""
	if !n.Ready {
		s.State, s.Why = Unhealthy, "NotReady, "+n.Why
	} else if len(n.Pressure) > 0 {
		s.State, s.Why = Unhealthy, strings.Join(n.Pressure, ", ")
	} else if n.Uninitialized {
		s.State, s.Why = Unhealthy, uninitialized
	}
	s.Version, s.Runtime, s.Cordoned = n.Kubelet, n.Runtime, n.Cordoned
}

func roleNames(h v1alpha1.Host) []string {
	var names []string
	for _, r := range h.Roles {
		names = append(names, string(r))
	}
	return names
}

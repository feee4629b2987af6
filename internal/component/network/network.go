// Package network plans the Pod network. Each network plugin is described by a plugin value in its own file. The
// package derives steps from the cluster model and the bundle and performs no I/O.
package network

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/additions"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
	"github.com/kubewright/kubewright/internal/resource/host/podnetwork"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/workload"
)

// Step is the name of the cluster-wide step. HostStep writes the CNI configuration on each node, and AddressStep brings
// a node's Pods in line with its Pod CIDR. owner is the value of the owner label on the objects.
const (
	Step        = "pod network"
	HostStep    = "network configuration"
	AddressStep = "pod addresses"
	owner       = "pod-network"
)

// The directory of CNI configurations, and the configuration that sorts first in it.
const (
	configurations = facts.CNIDir + "/"
	firstCNIConfig = facts.FirstCNI
)

// bridge is the interface that connects the Pods of a node. cniNetwork is the CNI network name, which the plugins
// share.
const (
	bridge     = "cni0"
	cniNetwork = "cbr0"
)

// plugin describes a network plugin.
type plugin struct {
	// objects returns the plugin's API objects.
	objects func(in component.Context) ([]kubeapi.Object, error)
	// configuration is the file name of its CNI configuration.
	configuration string
	// files returns the plugin's resources on a node, including the CNI configuration. It may be nil.
	files func(in component.Context, h v1alpha1.Host) []resource.Resource
	// syncPodCIDR returns a resource that gives the plugin on a node its current Pod CIDR. It may be nil.
	syncPodCIDR func(in component.Context, h v1alpha1.Host) resource.Resource
	// nodeSteps returns the plugin's own steps on the nodes. It may be nil.
	nodeSteps func(in component.Context) []plan.Step
	// needsNodeObject is true if the files depend on the Node object.
	needsNodeObject bool
	// ownAddresses is true if the plugin has its own IPAM and ignores the node's Pod CIDR.
	ownAddresses bool
	// rollouts returns the workloads among its objects. It may be nil.
	rollouts func(*cluster.Cluster, kubeapi.API) []workload.Rollout
	// overhead4 and overhead6 are the encapsulation overhead between nodes in bytes, over IPv4 and IPv6.
	overhead4, overhead6 int
	// vxlan4 and vxlan6 are the names of its VXLAN interfaces for IPv4 and IPv6, if it uses VXLAN.
	vxlan4, vxlan6 string
	// hint is troubleshooting advice for when Pods on different nodes cannot reach each other.
	hint string
	// ports are the plugin's ports on each node.
	ports []component.Port
	// nodePods holds the kubectl flags that select the plugin's Pods on nodes, if it has any.
	nodePods string
	// problems returns the plugin's findings. It may be nil.
	problems func(in component.Context) []plan.Finding
}

// pluginOf returns the plugin selected in the cluster file, which has been validated.
func pluginOf(c *cluster.Cluster) plugin {
	switch c.Network.Plugin {
	case v1alpha1.Flannel:
		return flannel(c)
	case v1alpha1.Calico:
		return calico(c)
	case v1alpha1.Routed:
		return plugin{configuration: routedConflist, files: routedFiles, needsNodeObject: true, problems: routesWanted,
			hint: "check that your routers have the routes printed by \"kubewright network routes\""}
	}
	return plugin{hint: "check the logs of your network plugin on both nodes"}
}

// Hint returns troubleshooting advice for when Pods on two nodes cannot reach each other.
func Hint(c *cluster.Cluster, node, peer string) string {
	p := pluginOf(c)
	if p.nodePods == "" {
		return p.hint
	}
	restart := `"kubectl delete pod ` + p.nodePods + " --field-selector spec.nodeName="
	return p.hint + ". If so, restart the network Pods of both nodes, which publish their addresses again: " +
		restart + node + `" and ` + restart + peer + `"`
}

// OffloadHint returns advice for when packets to a Pod address are lost between hosts, one of which is a VMware virtual
// machine. Some drivers for its vmxnet3 adapter send VXLAN packets with wrong checksums. It returns "" for other hosts,
// and for a Pod network without VXLAN.
func OffloadHint(c *cluster.Cluster, to netip.Addr, hosts ...facts.Host) string {
	link := pluginOf(c).vxlan4
	if to.Is6() {
		link = pluginOf(c).vxlan6
	}
	if link == "" || !slices.ContainsFunc(hosts, func(f facts.Host) bool { return f.Virtualization == "vmware" }) {
		return ""
	}
	return `On VMware, checksum offload can corrupt VXLAN packets: try "ethtool -K ` + link +
		` tx-checksum-ip-generic off" on both nodes`
}

// Overhead returns the encapsulation overhead, in bytes, of Pod traffic sent to a node address.
func Overhead(c *cluster.Cluster, to netip.Addr) int {
	if to.Is6() {
		return pluginOf(c).overhead6
	}
	return pluginOf(c).overhead4
}

// Steps returns the cluster-wide steps, the steps for each reachable node, and their findings.
func Steps(in component.Context) ([]plan.Step, []plan.Finding) {
	selected := pluginOf(in.Cluster)
	var objects []kubeapi.Object
	if selected.objects != nil {
		var err error
		if objects, err = selected.objects(in); err != nil {
			return nil, []plan.Finding{{Severity: plan.Error, Message: err.Error(),
				Remedy: component.Recreate(in.Bundle)}}
		}
	}

	steps, problems := calicoSteps(in)
	if len(problems) > 0 {
		return nil, problems
	}

	needs := []plan.Goal{component.Access, component.NodeImages}
	if in.Cluster.EncryptsPodTraffic() {
		needs = append(needs, guardedNodes())
	}
	steps = append(steps, plan.Step{
		StepID:    plan.StepID{Host: in.Executor, Name: Step},
		Resources: in.OnlyObjects(owner, objects),
		Health:    plan.Health{Ensures: component.AsProbes(selected.workloads(in.Cluster, in.API))},
		Order:     plan.Order{Needs: needs, Provides: []plan.Goal{component.Networked}},
	})

	problems = slices.Concat(calicoGuard(in), checkIPSets(in), interruptions(in))
	if in.Cluster.Network.Plugin == v1alpha1.NoPlugin {
		return steps, problems // the user's plugin configures the nodes
	}

	for _, h := range in.Reachable(in.Cluster.Nodes()) {
		if in.Cluster.UsesCalico() {
			steps = append(steps, calicoRecord(in, h))
		}
		steps = append(steps, configuration(in, selected, h))
		// A node that is joining now has no Pods yet. A plugin with its own IPAM ignores the node's Pod CIDR, so its
		// Pod addresses need a repair only after a restore.
		addressesMayBeStale := !selected.ownAddresses || in.Restored != nil
		if in.Hosts[h.Name].Kubernetes.Joined && addressesMayBeStale {
			steps = append(steps, addresses(in, selected, h))
		}
		problems = append(problems, ipv6Findings(in, h)...)
	}

	if selected.nodeSteps != nil {
		steps = append(steps, selected.nodeSteps(in)...)
	}
	if selected.problems != nil {
		problems = append(problems, selected.problems(in)...)
	}
	return steps, problems
}

// configuration returns the step that writes the CNI configuration on a node. A link that sorts first in the CNI
// directory selects the configuration that the runtime uses.
func configuration(in component.Context, p plugin, h v1alpha1.Host) plan.Step {
	step := plan.Step{StepID: plan.StepID{Host: h.Name, Name: HostStep},
		// All nodes switch the link together, because Pods of different plugins may not reach each other.
		Disruption: plan.Disruption{Rollout: in.Rollout(h), Together: files.Link{Path: firstCNIConfig}.ID()},
		Order:      plan.Order{Needs: []plan.Goal{component.Prepared(h.Name)}}}
	if p.needsNodeObject {
		step.Needs = append(step.Needs, component.Kubelet(h.Name), component.Access)
	}
	leavesVXLAN := in.Cluster.EncryptsPodTraffic() && len(in.Hosts[h.Name].PodNetwork.Tunnels) > 0
	if leavesVXLAN {
		// One Pod with WireGuard's MTU lowers that of the bridge, which then drops the IPv6 fragments from VXLAN.
		step.Needs = append(step.Needs, encryptingNodes())
	}
	if p.files != nil {
		step.Resources = append(tunnelMTUs(in.Cluster, in.Hosts[h.Name]), p.files(in, h)...)
	}

	if !in.Cluster.UsesCalico() {
		step.Resources = append(step.Resources, firstConfiguration(p.configuration))
		return step
	}
	step.Requires = []plan.Prerequisite{plan.After(plan.StepID{Host: h.Name, Name: recordStep})}

	// Write Calico's configuration before the plugin's, under which new Pods would bypass NetworkPolicies.
	calicoResources := []resource.Resource{calicoConfiguration(in, h), firstConfiguration(calicoConflist)}
	calicoOnlyEnforcesPolicies := !p.ownAddresses
	if calicoOnlyEnforcesPolicies && in.Hosts[h.Name].Kubernetes.Joined {
		// Existing Pods on the bridge treat the node's whole Pod CIDR as on-link. Calico's Pods are not on the bridge,
		// so the node must answer ARP requests for them.
		calicoResources = slices.Insert(calicoResources, 0, resource.Resource(kernel.ProxyARP{Link: bridge}))
		step.Requires = append(step.Requires, plan.After(plan.StepID{Host: in.Executor, Name: calicoStep}))
	}
	step.Resources = append(calicoResources, step.Resources...)
	return step
}

// firstConfiguration returns the link that selects a CNI configuration. The installers of service meshes replace it
// with a copy that also has their plugin.
func firstConfiguration(name string) files.Link {
	return files.Link{Path: firstCNIConfig, Target: name, Shared: additions.CNIChain}
}

// conflist returns a CNI configuration, to which other programs may add their plugins.
func conflist(in component.Context, h v1alpha1.Host, name, content string) files.File {
	f := files.NewFile(configurations+name, content).KeepingAdditions(additions.CNIChain)
	found := in.Hosts[h.Name].Kubernetes
	f.Own.DropsAdditions = !found.Joined && slices.Contains(found.EarlierCNI, f.Path)
	return f
}

// addresses returns the step that brings a node's Pods in line with its Pod CIDR, which changes if the Node object is
// deleted and registered again. The step also repairs address leases, and replaces the Pods when Calico begins or
// ceases to enforce NetworkPolicies.
func addresses(in component.Context, p plugin, h v1alpha1.Host) plan.Step {
	s := plan.Step{
		StepID: plan.StepID{Host: h.Name, Name: AddressStep}, Disruption: plan.Disruption{Group: cluster.GroupOf(h)},
		Order: plan.Order{Requires: []plan.Prerequisite{plan.After(plan.StepID{Host: h.Name, Name: HostStep})},
			Needs: []plan.Goal{component.Kubelet(h.Name), component.Access}},
	}

	if p.ownAddresses {
		// With Calico's IPAM, this function is called only after a restore, which loses the addresses that were
		// allocated since the backup. The extra minute allows for clock skew and the backup's duration.
		s.Resources = []resource.Resource{podnetwork.CalicoAddresses{From: in.Restored.Backup.Add(-time.Minute),
			To: in.Restored.At}}
		// Keep the record of the unfinished restore until this step is done.
		s.Replaces = []resource.ID{files.File{Path: facts.RestoringFile}.ID()}
		return s
	}
	if p.syncPodCIDR != nil {
		s.Resources = append(s.Resources, p.syncPodCIDR(in, h))
	}

	s.Resources = append(s.Resources, leases(in.Cluster, h, asKubelet(in, h)), podnetwork.PodAddresses{
		Node: h.Name, API: asKubelet(in, h), Network: cniNetwork, Bridge: bridge,
		Policy: calicoOnlyEnforces(in.Cluster),
	})
	return s
}

// leases returns the resource for a node's host-local address leases.
func leases(c *cluster.Cluster, h v1alpha1.Host, api kubeapi.API) podnetwork.AddressLeases {
	return podnetwork.AddressLeases{Node: h.Name, API: api, Network: cniNetwork, Policy: calicoOnlyEnforces(c)}
}

// asKubelet returns the API as the kubelet on h reaches it.
func asKubelet(in component.Context, h v1alpha1.Host) kubeapi.API {
	return kubeapi.API{Servers: in.Cluster.APIServers(h.Name), New: in.API.New}
}

// image returns the full name of a plugin's image in the bundle.
func image(b *bundle.Set, name string) (string, error) {
	p, found := b.Image(name)
	if !found {
		return "", fmt.Errorf("the bundle for Kubernetes %s does not contain the %s image", b.Kubernetes, name)
	}
	return p.Name, nil
}

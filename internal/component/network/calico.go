package network

import (
	"errors"
	"slices"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/cluster/rotation"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/podnetwork"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/workload"
)

// Names of the cluster-wide Calico steps, and of the step that removes Calico from a node.
const (
	definitionsStep   = "Calico CRDs"
	poolsStep         = "Calico IP pools"
	calicoStep        = "Calico"
	controllersStep   = "Calico controllers"
	calicoCleanupStep = "Calico removed"
)

const felixHealthPort = 9099

// calico returns the plugin for Calico networking, which assigns Pod addresses with its own IPAM.
func calico(c *cluster.Cluster) plugin {
	p := plugin{ownAddresses: true, hint: "check that calico-node is running on both nodes and that ",
		nodePods: "-n kube-system -l k8s-app=calico-node"}
	switch kind, _ := c.Network.Calico.Tunnel(); kind {
	case v1alpha1.VXLAN:
		p.overhead4 = vxlanOverheadIPv4
		p.overhead6 = vxlanOverheadIPv4 + 20 // the outer IPv6 header is 20 bytes longer
		p.ports = []component.Port{{Protocol: "udp", Number: 4789, Process: component.Kernel, Open: true}}
		p.vxlan4 = "vxlan.calico"
		p.vxlan6 = "vxlan-v6.calico"
		p.hint += "UDP port 4789 is open between them"
		return p
	case v1alpha1.IPIP:
		p.overhead4 = 20 // one more IPv4 header
		p.hint += "TCP port 179 and IP protocol 4 are allowed between them"
	default: // no encapsulation
		p.hint += "TCP port 179 is open between them; without encapsulation, any routers between them must be BGP peers"
	}

	// Without VXLAN, BIRD distributes the routes over BGP.
	process := "bird"
	if _, v6 := families(c.Network); v6 {
		process = "" // bird6 also listens on the port
	}
	p.ports = []component.Port{component.TCP(179, process)}
	return p
}

// calicoOnlyEnforces reports whether Calico enforces NetworkPolicies beside another network plugin.
func calicoOnlyEnforces(c *cluster.Cluster) bool {
	return c.UsesCalico() && c.Network.Plugin != v1alpha1.Calico
}

func speaksBGP(n v1alpha1.Network) bool {
	kind, _ := n.Calico.Tunnel()
	return n.Plugin == v1alpha1.Calico && kind != v1alpha1.VXLAN
}

func families(n v1alpha1.Network) (v4, v6 bool) {
	for _, p := range cluster.Prefixes(n.PodRanges) {
		v4 = v4 || p.Addr().Is4()
		v6 = v6 || p.Addr().Is6()
	}
	return v4, v6
}

// blockSizes returns the block size of each Calico IP pool, by CIDR. It returns nil if Calico is not the network
// plugin, even if it enforces policies.
func blockSizes(n v1alpha1.Network) map[string]int {
	if n.Plugin != v1alpha1.Calico {
		return nil
	}
	sizes := map[string]int{}
	for _, p := range cluster.Prefixes(n.PodRanges) {
		sizes[p.String()] = n.Calico.BlockSize
		if p.Addr().Is6() {
			sizes[p.String()] = n.Calico.BlockSizeIPv6
		}
	}
	return sizes
}

// calicoPorts returns the ports that Calico uses on a node in addition to the plugin's ports.
func calicoPorts(c *cluster.Cluster, f facts.Host) []component.Port {
	if !c.UsesCalico() {
		return nil
	}
	list := []component.Port{component.LocalTCP(felixHealthPort, "calico-node")}
	if c.TyphaReplicas() > 0 {
		list = append(list, component.TCP(5473, "calico-typha"), component.LocalTCP(9098, "calico-typha"))
	}
	// ufw has no name for this protocol and needs no rule: Felix accepts it in the same table, before ufw's rules.
	if kind, _ := c.Network.Calico.Tunnel(); kind == v1alpha1.IPIP && f.Firewall == "firewalld" {
		list = append(list, component.Port{Protocol: "4", Open: true})
	}
	return list
}

// calicoRollouts returns the rollout of calico-node, which Pods depend on, and the rollouts of Calico's other
// workloads.
func calicoRollouts(c *cluster.Cluster, api kubeapi.API) (nodes, others []workload.Rollout) {
	rollout := func(kind, name string) workload.Rollout {
		return workload.Rollout{API: api, Kind: kind, Namespace: "kube-system", Name: name}
	}
	if c.TyphaReplicas() > 0 {
		others = append(others, rollout("Deployment", "calico-typha"))
	}
	if c.UsesCalico() {
		nodes = append(nodes, rollout("DaemonSet", "calico-node"))
	}
	if c.Network.Plugin == v1alpha1.Calico {
		others = append(others, rollout("Deployment", "calico-kube-controllers"))
	}
	return nodes, others
}

// calicoSteps returns the cluster-wide steps that install or remove Calico. An installation is a chain of steps: the
// CRDs, then the IP pools and the workloads, and last the pruning of objects that are no longer needed.
func calicoSteps(in component.Context) ([]plan.Step, []plan.Finding) {
	network := in.Cluster.Network
	if !in.Cluster.UsesCalico() {
		return calicoRemovalSteps(in), nil
	}
	release, problems := releaseOf(in)
	if len(problems) > 0 {
		return nil, problems
	}

	// dataStep returns a step that applies objects without pruning any. It collects its errors in stepErr.
	var stepErr error
	dataStep := func(name string, list []map[string]any) plan.Step {
		s := plan.Step{StepID: plan.StepID{Host: in.Executor, Name: name},
			Order: plan.Order{Needs: []plan.Goal{component.Access}}}
		objects, err := asObjects(in, calicoDataOwner, list)
		s.Resources = component.AsResources(objects)
		stepErr = errors.Join(stepErr, err)
		return s
	}

	definitions := dataStep(definitionsStep, release.definitions)
	pools := dataStep(poolsStep, calicoPools(network))
	objects, err := calicoWorkloads(in, release)
	if err = errors.Join(stepErr, err); err != nil {
		return nil, []plan.Finding{{Severity: plan.Error, Message: err.Error()}}
	}

	nodeRollouts, otherRollouts := calicoRollouts(in.Cluster, in.API)
	resources := in.OnlyObjects(calicoOwner, objects)
	// The last of these resources prunes, and runs in a step of its own.
	appliers := slices.Clip(resources[:len(resources)-1])
	pruner := resources[len(resources)-1:]
	workloads := plan.Step{
		StepID:    plan.StepID{Host: in.Executor, Name: calicoStep},
		Resources: appliers,
		Health:    plan.Health{Ensures: component.AsProbes(nodeRollouts)},
		Order:     plan.Order{Needs: []plan.Goal{component.NodeImages}, Provides: []plan.Goal{component.Networked}},
	}

	// The CNI plugin keeps its token for up to 12 hours unless calico-node restarts. In a rotation of the service
	// account key, the old key must therefore stay valid until this step has restarted calico-node.
	if in.Keys.Key(rotation.ServiceAccounts).Stage == rotation.Issued && !in.Urgent {
		workloads.Provides = append(workloads.Provides, component.KeysInUse)
	}

	// The pools select the encapsulation. When a cluster changes to BGP, the workloads must start BGP on all nodes
	// before the pools change. When it changes to VXLAN, the pools must change before the workloads stop BGP.
	steps := []plan.Step{definitions, pools, workloads}
	switch {
	case network.Plugin != v1alpha1.Calico: // Calico only enforces policies, and needs no pools
		steps = []plan.Step{definitions, workloads}
	case speaksBGP(network) && in.Running:
		// Felix restarts when the encapsulation changes, but its Pod stays Ready for three more probes. The
		// step therefore waits until calico-node has stayed healthy for a while.
		pools.Ensures = workloads.Ensures
		pools.HealthyFor = 25 * time.Second
		steps = []plan.Step{definitions, workloads, pools}
	}

	// Prune last, because Typha must keep running while any node uses it.
	steps = append(steps, plan.Step{StepID: plan.StepID{Host: in.Executor, Name: controllersStep}, Resources: pruner,
		Health: plan.Health{Ensures: component.AsProbes(otherRollouts)}})
	for i := 1; i < len(steps); i++ {
		steps[i].Requires = []plan.Prerequisite{plan.After(steps[i-1].StepID)}
	}
	return steps, nil
}

// calicoRemovalSteps returns the steps that remove Calico if any node has a record of it. The workloads are removed
// after the Pods that depend on Calico are replaced, and before Calico's state on the hosts is cleaned up.
func calicoRemovalSteps(in component.Context) []plan.Step {
	pruneAll := in.OnlyObjects(calicoOwner, nil) // with no objects wanted, all existing ones are deleted
	workloads := plan.Step{StepID: plan.StepID{Host: in.Executor, Name: calicoStep},
		Resources: pruneAll, Order: plan.Order{Needs: []plan.Goal{component.Access}}}
	var hostSteps []plan.Step
	for _, h := range in.Reachable(in.Cluster.Nodes()) {
		node := in.Hosts[h.Name].Kubernetes
		if node.Calico == nil {
			continue
		}
		// The node's AddressStep replaces its Pods. Only a joined node has that step, and not with the user's plugin.
		if node.Joined && in.Cluster.Network.Plugin != v1alpha1.NoPlugin {
			workloads.Requires = append(workloads.Requires, plan.After(plan.StepID{Host: h.Name, Name: AddressStep}))
		}
		hostSteps = append(hostSteps, plan.Step{
			StepID:    plan.StepID{Host: h.Name, Name: calicoCleanupStep},
			Order:     plan.Order{Requires: []plan.Prerequisite{plan.After(workloads.StepID)}},
			Resources: []resource.Resource{podnetwork.Calico{Record: *node.Calico, Gone: true}},
		})
	}

	if len(hostSteps) == 0 {
		return nil
	}
	return append([]plan.Step{workloads}, hostSteps...)
}

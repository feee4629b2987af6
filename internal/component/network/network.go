// Package network connects Pods on all nodes. By what is a seam: each plugin is in a file of its own. It decides by the
// model and the bundle, and does nothing itself.
package network

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/files"
	"github.com/kubewright/kubewright/internal/resource/kernel"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
)

// Step is the name of the cluster's step, HostStep that of the step on each node, AddressStep that of the one which has
// nodes follow their Pod CIDR, and owner labels the objects.
const (
	Step        = "pod network"
	HostStep    = "network configuration"
	AddressStep = "pod addresses"
	owner       = "pod-network"
)

// Where CNI configurations are, and the first of them.
const (
	configurations = facts.CNIDir + "/"
	first          = facts.FirstCNI
)

// bridge connects the Pods of a node, and cniNetwork is the name of the configuration, whichever plugin it is of.
const (
	bridge     = "cni0"
	cniNetwork = "cbr0"
)

// plugin is what connects Pods.
type plugin struct {
	// objects of the cluster.
	objects func(in component.Context) ([]kubeapi.Object, error)
	// configuration is the name of its CNI configuration.
	configuration string
	// files of a node, that among them; may be nil.
	files func(in component.Context, h v1alpha1.Host) []resource.Resource
	// told has what runs on a node know its Pod CIDR; may be nil.
	told func(in component.Context, h v1alpha1.Host) resource.Resource
	// ofNode says that what the files are depends on the node in the API.
	ofNode bool
	// ownAddresses says that Pods do not get theirs from the Pod CIDR of their node.
	ownAddresses bool
	// rollouts are the workloads among its objects; may be nil.
	rollouts func(*cluster.Cluster, kubeapi.API) []kubeapi.Rollout
	// overhead4 and overhead6 are the bytes that it adds to packets between nodes, over IPv4 and IPv6.
	overhead4, overhead6 int
	// hint is where to look when Pods of different nodes do not reach each other.
	hint string
	// ports that it has on each node.
	ports []component.Port
	// problems are what users have to know; may be nil.
	problems func(in component.Context) []plan.Finding
}

// pluginOf is the plugin that the cluster file names. It was checked to name one.
func pluginOf(c *cluster.Cluster) plugin {
	switch c.Network.Plugin {
	case v1alpha1.Flannel:
		return flannel(c)
	case v1alpha1.Calico:
		return calico(c)
	case v1alpha1.Routed:
		return plugin{configuration: routedConflist, files: routedFiles, ofNode: true, problems: routesWanted,
			hint: "\"kubewright network routes\" prints what your routers have to know"}
	}
	return plugin{hint: "see what your network plugin says on both nodes"}
}

// Hint is where to look when Pods of different nodes do not reach each other.
func Hint(c *cluster.Cluster) string { return pluginOf(c).hint }

// Overhead is how much longer packets of Pods are on their way to the address of another node.
func Overhead(c *cluster.Cluster, to netip.Addr) int {
	if to.Is6() {
		return pluginOf(c).overhead6
	}
	return pluginOf(c).overhead4
}

// Steps are those of the cluster and of each node that answered, and what blocks them.
func Steps(in component.Context) ([]plan.Step, []plan.Finding) {
	p := pluginOf(in.Cluster)
	var objects []kubeapi.Object
	if p.objects != nil {
		var err error
		if objects, err = p.objects(in); err != nil {
			return nil, []plan.Finding{{Blocks: true, Message: err.Error(),
				Remedy: "Build the bundle again with \"kubewright bundle build\""}}
		}
	}
	steps, problems := calicoSteps(in)
	if len(problems) > 0 {
		return nil, problems
	}
	steps = append(steps, plan.Step{
		StepID:    plan.StepID{Host: in.Executor, Name: Step},
		Resources: kubeapi.OnlyObjects(in.API, owner, objects),
		Ensures:   component.AsProbes(p.workloads(in.Cluster, in.API)),
		Needs:     []plan.Goal{component.Access, component.NodeImages}, Provides: []plan.Goal{component.Networked},
	})
	problems = calicoGuard(in)
	if in.Cluster.Network.Plugin == v1alpha1.NoPlugin {
		return steps, problems
	}
	for _, h := range in.Answered(in.Cluster.Nodes()) {
		if in.Cluster.Network.UsesCalico() {
			steps = append(steps, calicoRecord(in, h))
		}
		steps = append(steps, configuration(in, p, h))
		// one that joins now has no Pods yet
		if in.Hosts[h.Name].Kubernetes.Joined && (!p.ownAddresses || in.Restored != nil) {
			steps = append(steps, addresses(in, p, h))
		}
	}
	if p.problems != nil {
		problems = append(problems, p.problems(in)...)
	}
	return steps, problems
}

// configuration is the step that says how the runtime of a node connects new Pods.
func configuration(in component.Context, p plugin, h v1alpha1.Host) plan.Step {
	s := plan.Step{StepID: plan.StepID{Host: h.Name, Name: HostStep}, Needs: []plan.Goal{component.Prepared(h.Name)}}
	if p.ofNode {
		s.Needs = append(s.Needs, component.Kubelet(h.Name), component.Access)
	}
	if p.files != nil {
		s.Resources = p.files(in, h)
	}
	if !in.Cluster.Network.UsesCalico() {
		s.Resources = append(s.Resources, files.Link{Path: first, Target: p.configuration})
		return s
	}
	s.Requires = []plan.Condition{plan.After(plan.StepID{Host: h.Name, Name: recordStep})}
	// Before the plugin's own, by which Pods would come that no policy applies to.
	own := []resource.Resource{calicoConfiguration(in, h), files.Link{Path: first, Target: calicoConflist}}
	if !p.ownAddresses && in.Hosts[h.Name].Kubernetes.Joined {
		// Pods on the bridge take all of the node's Pod CIDR for neighbours, and Calico's are not.
		own = slices.Insert(own, 0, resource.Resource(kernel.ProxyARP{Link: bridge}))
		s.Requires = append(s.Requires, plan.After(plan.StepID{Host: in.Executor, Name: calicoStep}))
	}
	s.Resources = append(own, s.Resources...)
	return s
}

// addresses is the step which has a node follow its Pod CIDR: who deletes a node in the API, and has it registered
// again, gives it another. It also has Pods follow network.policy.
func addresses(in component.Context, p plugin, h v1alpha1.Host) plan.Step {
	s := plan.Step{
		StepID: plan.StepID{Host: h.Name, Name: AddressStep}, Group: cluster.GroupOf(h),
		Requires: []plan.Condition{plan.After(plan.StepID{Host: h.Name, Name: HostStep})},
		Needs:    []plan.Goal{component.Kubelet(h.Name), component.Access},
	}
	if p.ownAddresses { // only after a restore; the minute is for clocks that differ, and the time that a backup takes
		s.Resources = []resource.Resource{container.CalicoAddresses{From: in.Restored.Backup.Add(-time.Minute),
			To: in.Restored.At}}
		s.Replaces = []resource.ID{files.File{Path: facts.RestoringFile}.ID()} // the restore is not over before
		return s
	}
	if p.told != nil {
		s.Resources = append(s.Resources, p.told(in, h))
	}
	s.Resources = append(s.Resources, kubeapi.PodAddresses{
		Node: h.Name, API: asKubelet(in, h), Network: cniNetwork, Bridge: bridge,
		Policy: in.Cluster.Network.Policy,
	})
	return s
}

// asKubelet is the API as a node reaches it.
func asKubelet(in component.Context, h v1alpha1.Host) kubeapi.API {
	return kubeapi.API{Servers: in.Cluster.APIServers(h.Name), New: in.API.New}
}

// image of a plugin.
func image(b *bundle.Bundle, name string) (string, error) {
	p, found := b.Image(name)
	if !found {
		return "", fmt.Errorf("the bundle of Kubernetes %s has no image %s", b.Kubernetes, name)
	}
	return p.Name, nil
}

package all

import (
	"slices"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/addon/dns"
	"github.com/kubewright/kubewright/internal/component/addon/localstorage"
	"github.com/kubewright/kubewright/internal/component/addon/metallb"
	"github.com/kubewright/kubewright/internal/component/addon/metricsserver"
	"github.com/kubewright/kubewright/internal/component/addon/nodelocaldns"
	"github.com/kubewright/kubewright/internal/component/addon/traefik"
	"github.com/kubewright/kubewright/internal/component/approver"
	"github.com/kubewright/kubewright/internal/component/assess"
	"github.com/kubewright/kubewright/internal/component/authority"
	"github.com/kubewright/kubewright/internal/component/backups"
	"github.com/kubewright/kubewright/internal/component/charts"
	"github.com/kubewright/kubewright/internal/component/controlplane"
	"github.com/kubewright/kubewright/internal/component/etcd"
	"github.com/kubewright/kubewright/internal/component/hostprep"
	"github.com/kubewright/kubewright/internal/component/kubelet"
	"github.com/kubewright/kubewright/internal/component/kubeproxy"
	"github.com/kubewright/kubewright/internal/component/leave"
	"github.com/kubewright/kubewright/internal/component/loadbalancer"
	"github.com/kubewright/kubewright/internal/component/manifests"
	"github.com/kubewright/kubewright/internal/component/monitoring"
	"github.com/kubewright/kubewright/internal/component/mounts"
	"github.com/kubewright/kubewright/internal/component/network"
	"github.com/kubewright/kubewright/internal/component/node"
	"github.com/kubewright/kubewright/internal/component/policy"
	"github.com/kubewright/kubewright/internal/component/providers"
	"github.com/kubewright/kubewright/internal/component/registry"
	"github.com/kubewright/kubewright/internal/component/renewals"
	"github.com/kubewright/kubewright/internal/component/runtime"
	"github.com/kubewright/kubewright/internal/component/shared/addons"
	"github.com/kubewright/kubewright/internal/component/shared/patches"
	"github.com/kubewright/kubewright/internal/component/timesync"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// Standard returns all components of a cluster. Each component declares the prerequisites of its own steps. The
// bundle is the reference for the desired version; see bundle.Set.
func Standard(b *bundle.Bundle) Components {
	return func(in Input) ([]plan.Step, []plan.Finding) {
		steps, problems := in.build(b, Input.contents)
		return plan.Wire(withoutUnusableBundles(steps, problems)), problems
	}
}

// contents lists the components of a cluster, in the order in which an administrator would install them manually. The
// list is the same for every Input; only the components' steps differ.
func (in Input) contents() component.List {
	return component.List{
		hostprep.Component(),
		timesync.Component(hostprep.Provides),
		mounts.Component(),
		kubelet.BinariesComponent(),
		runtime.Component(),
		authority.Component(),
		loadbalancer.Component(),
		nodelocaldns.Component(),
		kubelet.Component(),
		etcd.Component(),
		etcd.ExternalComponent(in.External),
		controlplane.Component(),
		monitoring.Component(),
		registry.Component(),
		in.clusterObjects(),
		authority.ObjectsComponent(),
		node.Component(),
		leave.Component(),
		backups.Component(),
		approver.Component(),
		kubeproxy.ModeRecorder(),
		kubeproxy.Component(),
		network.Component(),
		network.VXLANFilter(),
		network.WireGuard(),
		policy.HostComponent(in.enforcement),
		policy.Component(in.enforcement),
		providers.Component(),
		dns.Component(),
		metricsserver.Component(),
		localstorage.Component(),
		metallb.Component(),
		traefik.Component(),
		runtime.ClassesComponent(),
		addons.RemovalComponent(),
		runtime.CollectedComponent(),
		manifests.Component(),
		charts.Component(),
		renewals.Component(),
	}
}

// build returns the steps of the components, and the findings that block them or warn about them. It plans host
// preparation first, and the other components only if a control plane node is reachable.
func (in Input) build(b *bundle.Bundle, components func(Input) component.List) ([]plan.Step, []plan.Finding) {
	// The bundles of an upgrade depend on whether Calico runs, and the decision to enforce depends on those bundles.
	in.Cluster = in.Cluster.WithEnforcer(policy.Installed(in.Cluster, in.Hosts, in.Policies.Found))
	c, upgradeFindings := in.context(b)
	in.enforcement = policy.Decide(c, b, in.Policies)
	c.Cluster = c.Cluster.WithDefaultProxyMode(kubeproxy.DefaultMode(c)).WithEnforcer(in.enforcement.Enforcer)
	c.All = components(in)
	var searchDomainFindings []plan.Finding
	c.Hosts, searchDomainFindings = hostprep.KeepSearchDomains(c)

	// Host preparation needs neither keys nor a control plane.
	omitted := omissions{} // hosts whose steps may be incomplete, so that nothing on them may be pruned
	steps, problems := componentSteps(c, true /* preparesHosts */, omitted)
	keys := in.Keys
	problems = slices.Concat(problems, searchDomainFindings, assess.Guards(c, in.External), upgradeFindings,
		in.upgrade().CheckSettingsOnUpgradePath(c, b), keys.Findings,
		plan.AsStanding(outdatedComponents(c, b)), plan.AsStanding(deprecatedFeatures(c)))
	if c.Executor == "" { // no control plane is reachable; the findings report that
		for host := range c.Hosts {
			omitted[host] = true
		}
		return append(steps, omitted.steps(c)...), problems
	}

	// Plan the other components, with the cluster's keys.
	c.Leaving = etcd.InOrder(c)
	c.Certificates = keys.Certificates
	c.Shared = keys.Shared
	c.Keys = keys.State
	c.Moves = keys.Moves
	c.Cluster = c.Cluster.WithEncryption(keys.Encrypts)
	clusterSteps, clusterProblems := componentSteps(c, false /* preparesHosts */, omitted)

	// These calls modify the steps in place.
	clusterProblems = append(clusterProblems, patches.Apply(c.Cluster, clusterSteps, clusterProblems)...)
	authority.MarkWorkloads(c, clusterSteps)
	markImages(c.Bundle, clusterSteps)
	runtime.AwaitCollectedImages(clusterSteps)

	// Renewal comes last, because it covers the certificates in the other steps.
	renewalSteps, renewalProblems := renewals.StepsAfter(c, clusterSteps)
	omitted.note(c, renewalSteps, renewalProblems)
	steps = slices.Concat(steps, clusterSteps, renewalSteps, omitted.steps(c), unreachableSteps(c))
	return steps, slices.Concat(problems, clusterProblems, renewalProblems)
}

// Declared returns the components for code that needs their health checks, ports and workloads, but no steps.
func Declared() component.List { return Input{}.contents() }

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
	"github.com/kubewright/kubewright/internal/component/preflight"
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
	return func(w Input) ([]plan.Step, []plan.Finding) {
		steps, problems := w.build(b, w.contents())
		return plan.Wire(withoutUnusableBundles(steps, problems)), problems
	}
}

// contents lists the components of a cluster, in the order in which an administrator would install them manually. The
// list is the same for every Input; only the components' steps differ.
func (w Input) contents() component.List {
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
		etcd.ExternalComponent(w.External),
		controlplane.Component(),
		monitoring.Component(),
		registry.Component(),
		clusterObjects(),
		authority.ObjectsComponent(),
		node.Component(),
		leave.Component(),
		backups.Component(),
		approver.Component(),
		kubeproxy.ModeRecorder(),
		kubeproxy.Component(),
		network.Component(),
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

// build returns the steps of the components, and the findings that block them or warn about them.
func (w Input) build(b *bundle.Bundle, contents component.List) ([]plan.Step, []plan.Finding) {
	c, onTheWay := w.context(b)
	c.All, c.Cluster = contents, c.Cluster.WithDefaultProxyMode(kubeproxy.DefaultMode(c))
	var searched []plan.Finding
	c.Hosts, searched = hostprep.KeepSearchDomains(c)
	omitted := omissions{}
	steps, problems := componentSteps(c, true, omitted)
	keys := w.Keys
	problems = slices.Concat(problems, searched, preflight.Guards(c, w.External), onTheWay,
		w.upgrade().CheckSettingsOnUpgradePath(c, b), keys.Findings, outdatedComponents(c, b))
	if c.Executor == "" { // no control plane is reachable; the findings report that
		for host := range c.Hosts {
			omitted[host] = true
		}
		return append(steps, omitted.steps(c)...), problems
	}

	c.Certificates, c.Shared, c.Leaving = keys.Certificates, keys.Shared, etcd.InOrder(c)
	c.Keys = keys.State
	c.Moves = keys.Moves
	c.Cluster = c.Cluster.WithEncryption(keys.Encrypts)
	more, wrong := componentSteps(c, false, omitted)
	wrong = append(wrong, patches.Apply(c.Cluster, more, wrong)...)
	authority.MarkWorkloads(c, more)
	runtime.AwaitCollectedImages(more)
	timers, failed := renewals.StepsAfter(c, more)
	omitted.note(c, timers, failed)
	steps = slices.Concat(steps, more, timers, omitted.steps(c), unreachableSteps(c))
	return steps, slices.Concat(problems, wrong, failed)
}

// Declared returns the components for code that needs their health checks, ports and workloads, but no steps.
func Declared() component.List { return Input{}.contents() }

package component

import (
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
)

// Component is a part of a cluster, with all that others have to know of it. What it has no use for is nil.
type Component struct {
	// Steps are its steps, and what blocks them. Every component has them.
	Steps func(Context) ([]plan.Step, []plan.Finding)
	// PreparesHosts says that its steps need neither the keys of the cluster nor a reachable control plane.
	PreparesHosts bool
	// Withholds returns the goals that a host would help to provide, and that must not hold without it while it is
	// unreachable. Other goals hold once the reachable hosts provide them.
	Withholds func(Context, v1alpha1.Host) []plan.Goal
	// Ports are those that it has on a host, for firewall rules and "kubewright check". There may be no bundle.
	Ports func(Context, v1alpha1.Host) []Port
	// Packages are those that it needs of a host's distribution, by Debian's names, with a bundle that has no host
	// images. With others they are never installed, and stay where they came before.
	Packages func(Context, v1alpha1.Host) []string
	// Replaces are packages that may have to be removed, by the one of its own that takes their place.
	Replaces map[string][]string
	// Images are those of the bundle that it needs on a host, by the last part of their names.
	Images func(Context, v1alpha1.Host) []string
	// Links, Tables and Chains are the network interfaces, nftables tables and prefixes of iptables chains that it may
	// leave on a host, with any settings: a reset removes them, and the cluster file may have changed before.
	Links, Tables, Chains []string

	// The rest is what "kubewright status" asks, which has no bundle.

	// Probes prove it healthy on a host, the most basic first: the first that fails is a finding.
	Probes func(*cluster.Cluster, v1alpha1.Host) []resource.Probe
	// Reports are what a host tells of it in detail.
	Reports func(*cluster.Cluster, v1alpha1.Host) []resource.Report
	// Rollouts are its workloads in the cluster.
	Rollouts func(*cluster.Cluster, kubeapi.API) []kubeapi.Rollout
}

// List is the components of a cluster.
type List []Component

// collect is what all components declare of a host in one of their fields.
func collect[T any](c Context, h v1alpha1.Host, field func(Component) func(Context, v1alpha1.Host) []T) (all []T) {
	for _, one := range c.All {
		if declared := field(one); declared != nil {
			all = append(all, declared(c, h)...)
		}
	}
	return all
}

// Ports are those of all components on a host, by number.
func (c Context) Ports(h v1alpha1.Host) []Port {
	ports := collect(c, h, func(one Component) func(Context, v1alpha1.Host) []Port { return one.Ports })
	slices.SortStableFunc(ports, func(a, b Port) int { return a.Number - b.Number })
	return ports
}

// Withheld returns the goals that an unreachable host withholds.
func (c Context) Withheld(h v1alpha1.Host) []plan.Goal {
	return collect(c, h, func(one Component) func(Context, v1alpha1.Host) []plan.Goal { return one.Withholds })
}

// Packages are those of all components on a host.
func (c Context) Packages(h v1alpha1.Host) []string {
	return collect(c, h, func(one Component) func(Context, v1alpha1.Host) []string { return one.Packages })
}

// Images are those of all components on a host.
func (c Context) Images(h v1alpha1.Host) []string {
	return collect(c, h, func(one Component) func(Context, v1alpha1.Host) []string { return one.Images })
}

// On declares images or packages for some hosts.
func On(hosts func(*cluster.Cluster, v1alpha1.Host) bool, names ...string) func(Context, v1alpha1.Host) []string {
	return func(c Context, h v1alpha1.Host) []string {
		if !hosts(c.Cluster, h) {
			return nil
		}
		return names
	}
}

// OnNodes declares them for all nodes. A Pod that may run anywhere needs its image everywhere, or it would wait for a
// registry when a host fails.
func OnNodes(names ...string) func(Context, v1alpha1.Host) []string {
	return On((*cluster.Cluster).IsNode, names...)
}

// Health is what all components ask of a host.
func (l List) Health(c *cluster.Cluster, h v1alpha1.Host) (reports []resource.Report, probes []resource.Probe) {
	for _, one := range l {
		if one.Reports != nil {
			reports = append(reports, one.Reports(c, h)...)
		}
		if one.Probes != nil {
			probes = append(probes, one.Probes(c, h)...)
		}
	}
	return reports, probes
}

// Rollouts are those of all components: first the add-ons that users know, then Kubewright's own workloads.
func (l List) Rollouts(c *cluster.Cluster, api kubeapi.API) []kubeapi.Rollout {
	var addons, own []kubeapi.Rollout
	for _, one := range l {
		if one.Rollouts == nil {
			continue
		}
		for _, r := range one.Rollouts(c, api) {
			if strings.HasPrefix(r.Name, "kubewright-") {
				own = append(own, r)
			} else {
				addons = append(addons, r)
			}
		}
	}
	return append(addons, own...)
}

// AsProbes are rollouts as a step ensures them.
func AsProbes(rollouts []kubeapi.Rollout) (probes []resource.Probe) {
	for _, r := range rollouts {
		probes = append(probes, r)
	}
	return probes
}

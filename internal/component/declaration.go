package component

import (
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/application"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/container/ownpods"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/workload"
)

// Component declares one part of a cluster, with everything that other parts need to know about it. Fields that do not
// apply are nil.
type Component struct {
	// Name identifies the component in the list of all components. It is required and unique.
	Name string
	// Steps returns the component's steps, and findings that may block them. It is required.
	Steps func(Context) ([]plan.Step, []plan.Finding)
	// PreparesHosts marks a component whose steps need neither the cluster's keys nor a reachable control plane.
	PreparesHosts bool
	// Withholds returns the goals (states that steps wait for) that must not count as reached while the given host is
	// unreachable. All other goals are reached as soon as the steps on the reachable hosts are done.
	Withholds func(Context, v1alpha1.Host) []plan.Goal
	// Ports returns the component's ports on a host, for firewall rules and "kubewright check". Context.Bundle may be
	// nil.
	Ports func(Context, v1alpha1.Host) []Port
	// Packages returns the Debian names of the distribution packages that the component needs on a host. They are
	// installed only with older bundles, which do not ship these binaries as images. With newer bundles, hosts that
	// already have the packages keep them.
	Packages func(Context, v1alpha1.Host) []string
	// Replaces maps each of the component's packages to conflicting packages that may have to be removed.
	Replaces map[string][]string
	// Images returns the bundle's images that the component needs on a host, by the last element of their names.
	Images func(Context, v1alpha1.Host) []string
	// Links, Tables and Chains list the network interfaces, nftables tables and iptables chain prefixes that the
	// component can create under any configuration. A reset removes them all, because the cluster file may have changed
	// since they were created.
	Links, Tables, Chains []string

	// Outages returns the replicas of the component's services that stop when a host reboots. Context has only Cluster
	// and Hosts.
	Outages func(Context, v1alpha1.Host) []plan.Outage

	// The remaining fields are used by "kubewright status", which runs without a software bundle.

	// Probes returns the component's health checks for a host, most basic first. The first failure is reported as a
	// finding.
	Probes func(*cluster.Cluster, v1alpha1.Host) []resource.Probe
	// Reports returns the detailed reports to collect from a host.
	Reports func(*cluster.Cluster, v1alpha1.Host) []resource.Report
	// Rollouts returns the component's workloads in the cluster.
	Rollouts func(*cluster.Cluster, kubeapi.API) []workload.Rollout
	// Applications returns the reports on the user's manifests or charts, which run on one control plane.
	Applications func(*cluster.Cluster, kubeapi.API) []ApplicationsReport
}

// List holds the components of a cluster.
type List []Component

// collect concatenates the values that all components declare for a host in one field.
func collect[T any](l List, c Context, h v1alpha1.Host,
	field func(Component) func(Context, v1alpha1.Host) []T) (all []T) {
	for _, one := range l {
		if declared := field(one); declared != nil {
			all = append(all, declared(c, h)...)
		}
	}
	return all
}

// Ports returns the ports of all components on a host, sorted by number.
func (l List) Ports(c Context, h v1alpha1.Host) []Port {
	ports := collect(l, c, h, func(one Component) func(Context, v1alpha1.Host) []Port { return one.Ports })
	slices.SortStableFunc(ports, func(a, b Port) int { return a.Number - b.Number })
	return ports
}

// Withheld returns the goals (states that steps wait for) that cannot be reached while the given host is unreachable.
func (l List) Withheld(c Context, h v1alpha1.Host) []plan.Goal {
	return collect(l, c, h, func(one Component) func(Context, v1alpha1.Host) []plan.Goal { return one.Withholds })
}

// Outages returns the service replicas that stop when a host reboots.
func (l List) Outages(c Context, h v1alpha1.Host) []plan.Outage {
	return collect(l, c, h, func(one Component) func(Context, v1alpha1.Host) []plan.Outage { return one.Outages })
}

// Packages returns the packages that all components need on a host.
func (l List) Packages(c Context, h v1alpha1.Host) []string {
	return collect(l, c, h, func(one Component) func(Context, v1alpha1.Host) []string { return one.Packages })
}

// Images returns the images that all components need on a host.
func (l List) Images(c Context, h v1alpha1.Host) []string {
	return collect(l, c, h, func(one Component) func(Context, v1alpha1.Host) []string { return one.Images })
}

// On returns a function, for Component.Images or Component.Packages, that yields the given image or package names for
// hosts that match the predicate.
func On(hosts func(*cluster.Cluster, v1alpha1.Host) bool, names ...string) func(Context, v1alpha1.Host) []string {
	return func(c Context, h v1alpha1.Host) []string {
		if !hosts(c.Cluster, h) {
			return nil
		}
		return names
	}
}

// OnNodes returns a function that yields the given image or package names for every node. A Pod that can run on any
// node needs its image on every node, or it would depend on a registry when a host fails.
func OnNodes(names ...string) func(Context, v1alpha1.Host) []string {
	return On((*cluster.Cluster).IsNode, names...)
}

// Health returns the reports and probes of all components for a host.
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

// Rollouts returns the workloads of all components: first the add-ons that users know, then Kubewright's own.
func (l List) Rollouts(c *cluster.Cluster, api kubeapi.API) []workload.Rollout {
	var addons, builtIn []workload.Rollout
	for _, component := range l {
		if component.Rollouts == nil {
			continue
		}
		for _, r := range component.Rollouts(c, api) {
			if strings.HasPrefix(r.Name, "kubewright-") {
				builtIn = append(builtIn, r)
			} else {
				addons = append(addons, r)
			}
		}
	}
	return append(addons, builtIn...)
}

// Workloads returns the names of the workloads of all components.
func (l List) Workloads(c *cluster.Cluster) []ownpods.Workload {
	return lists.Map(l.Rollouts(c, kubeapi.API{}), func(r workload.Rollout) ownpods.Workload {
		return ownpods.Workload{Namespace: r.Namespace, Name: r.Name}
	})
}

// ApplicationsReport reports the states of the user's manifests or charts.
type ApplicationsReport = resource.ReportOf[[]application.State]

// Applications returns the reports on the user's manifests and charts.
func (l List) Applications(c *cluster.Cluster, api kubeapi.API) (reports []ApplicationsReport) {
	for _, one := range l {
		if one.Applications != nil {
			reports = append(reports, one.Applications(c, api)...)
		}
	}
	return reports
}

// AsProbes converts rollouts to probes, for use in plan.Step.Ensures.
func AsProbes(rollouts []workload.Rollout) []resource.Probe {
	return lists.Map(rollouts, func(r workload.Rollout) resource.Probe { return r })
}

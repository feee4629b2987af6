package component

import (
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/plan"
)

// Component is a part of a cluster, with all that others have to know of it. What it has no use for is nil.
type Component struct {
	// Steps are its steps, and what blocks them. Every component has them.
	Steps func(Context) ([]plan.Step, []plan.Finding)
	// PreparesHosts says that its steps need neither the keys of the cluster nor a reachable control plane.
	PreparesHosts bool
	// Ports are those that it has on a host, for firewall rules and "kubewright check". There may be no bundle.
	Ports func(Context, v1alpha1.Host) []Port
	// Packages are those that it needs of a host's distribution, by Debian's names.
	Packages func(Context, v1alpha1.Host) []string
	// Replaces are packages that may have to be removed, by the one of its own that takes their place.
	Replaces map[string][]string
	// Images are those of the bundle that it needs on a host, by the last part of their names.
	Images func(Context, v1alpha1.Host) []string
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

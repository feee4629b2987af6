package cluster

import (
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

// OptionalComponents returns the sorted names of the optional components that the cluster needs in its bundle. It uses
// only the cluster file, and none of the files that Load reads.
func (c *Cluster) OptionalComponents() []string {
	var names []string
	for _, h := range c.Hosts {
		names = append(names, c.OptionalComponentsOf(h)...)
	}
	// No host needs Helm for itself, so a bundle without it blocks only the charts.
	if len(c.Charts) > 0 {
		names = append(names, "helm")
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// OptionalComponentsOf returns the names of the optional components that one host needs in its bundle.
func (c *Cluster) OptionalComponentsOf(h v1alpha1.Host) []string {
	var names []string
	if c.Network.UsesCalico() && c.Network.Calico.Manifest == "" && c.IsNode(h) { // a manifest names its own images
		names = append(names, "calico")
	}

	// An external Docker still needs cri-dockerd.
	if r := c.RuntimeOf(h); c.HasKubelet(h) && ((r.Name == v1alpha1.CRIO && !r.External()) ||
		r.Name == v1alpha1.Docker) {
		names = append(names, r.Name)
	}
	if IsRegistry(h) {
		names = append(names, "registry")
	}
	if c.IsNode(h) {
		names = append(names, c.optionalAddons()...)
	}
	return names
}

// optionalAddons returns the names of the optional components that hold the images of enabled add-ons.
func (c *Cluster) optionalAddons() []string {
	var names []string
	if c.Addons.LocalStorage.Enabled {
		names = append(names, "local-storage")
	}
	if c.Addons.LoadBalancer.Enabled() {
		names = append(names, "metallb")
	}
	if c.Addons.Ingress.Enabled {
		names = append(names, "traefik")
	}
	return names
}

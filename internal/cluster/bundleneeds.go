package cluster

import (
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

// OptionalComponents returns the sorted names of the optional components that the cluster needs in its bundle. It uses
// only the cluster file and the enforcer, and none of the files that Load reads.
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
	if c.UsesCalico() && c.Network.Calico.Manifest == "" && c.IsNode(h) { // a manifest names its own images
		names = append(names, "calico")
	}

	runtime := c.RuntimeOf(h)
	needsCRIO := runtime.Name == v1alpha1.CRIO && !runtime.External()
	needsDocker := runtime.Name == v1alpha1.Docker // an external Docker still needs the bundle's cri-dockerd
	if c.HasKubelet(h) && (needsCRIO || needsDocker) {
		names = append(names, runtime.Name)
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

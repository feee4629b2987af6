package v1alpha1

import (
	"cmp"
	"slices"
)

// Defaults of the optional add-ons, manifests and charts.
const (
	defaultStorageDir         = "/opt/local-path-provisioner"
	defaultNamespace          = "default"
	defaultApplicationTimeout = "5m"
)

// setAddonDefaults fills in the defaults of the optional add-ons. An add-on that is off gets none, so that it leaves no
// trace in anything that is printed, stored or hashed.
func (c *Cluster) setAddonDefaults() {
	a := &c.Addons
	if a.LocalStorage.Enabled {
		a.LocalStorage.Directory = cmp.Or(a.LocalStorage.Directory, defaultStorageDir)
	}
	if a.Ingress.Enabled && a.LoadBalancer.Enabled() {
		a.Ingress.Replicas = cmp.Or(a.Ingress.Replicas, max(1, min(2, len(c.workers()))))
	}
	if a.LoadBalancer.Enabled() && c.KubeProxy.Mode == IPVS {
		c.KubeProxy.setStrictARP()
	}
}

// setStrictARP stops nodes from answering ARP requests for the Service addresses that IPVS binds on every node.
func (k *KubeProxy) setStrictARP() {
	if k.Config == nil {
		k.Config = map[string]any{}
	}
	ipvs, ok := k.Config["ipvs"].(map[string]any)
	if !ok {
		ipvs = map[string]any{}
	}
	ipvs["strictARP"], k.Config["ipvs"] = true, ipvs
}

func (c *Cluster) setApplicationDefaults() {
	for i := range c.Manifests {
		m := &c.Manifests[i]
		m.Namespace = cmp.Or(m.Namespace, defaultNamespace)
		m.Timeout = cmp.Or(m.Timeout, defaultApplicationTimeout)
	}
	for i := range c.Charts {
		h := &c.Charts[i]
		h.Namespace = cmp.Or(h.Namespace, defaultNamespace)
		h.Timeout = cmp.Or(h.Timeout, defaultApplicationTimeout)
	}
}

// workers returns the hosts with the worker role.
func (c *Cluster) workers() []Host {
	return slices.DeleteFunc(slices.Clone(c.Hosts), func(h Host) bool { return !slices.Contains(h.Roles, Worker) })
}

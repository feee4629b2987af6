package v1alpha1

// LocalStorage configures the add-on that provisions volumes on the nodes' own disks.
type LocalStorage struct {
	// Enabled runs local-path-provisioner with the StorageClass local-path; false by default. It becomes the default
	// class unless the cluster has one. A volume stays on one node, and its size is not enforced.
	Enabled bool `json:"enabled,omitempty"`
	// Directory holds the volumes on each node; /opt/local-path-provisioner by default. A change affects only new
	// volumes.
	Directory string `json:"directory,omitempty"`
}

// ServiceLoadBalancer configures the add-on that gives addresses to Services of type LoadBalancer.
type ServiceLoadBalancer struct {
	// Addresses lists free addresses in the nodes' subnet: single addresses, ranges such as 192.0.2.200-192.0.2.220, or
	// CIDRs. MetalLB announces them in layer 2 mode. The add-on is off while the list is empty.
	Addresses []string `json:"addresses,omitempty"`
	// BGPPeers lists up to 64 routers to which nodes also announce the addresses over BGP. The addresses must then be
	// IPv4, and can be outside the nodes' subnet.
	BGPPeers []BGPPeer `json:"bgpPeers,omitempty"`
}

// Enabled reports whether the add-on runs.
func (l ServiceLoadBalancer) Enabled() bool { return len(l.Addresses) > 0 }

// Ingress configures the add-on that serves Ingress and Gateway API objects.
type Ingress struct {
	// Enabled runs Traefik; false by default. It gets an address from addons.loadBalancer if that is set, and otherwise
	// listens on ports 80 and 443 of every worker.
	Enabled bool `json:"enabled,omitempty"`
	// Address is Traefik's address, from addons.loadBalancer.addresses. Set it to create DNS records in advance. By
	// default, MetalLB chooses one.
	Address string `json:"address,omitempty"`
	// Replicas of Traefik behind a LoadBalancer Service, 1 to 100; 2 by default, or 1 with a single worker.
	Replicas int `json:"replicas,omitempty"`
	// ExtraArgs are further flags for Traefik, without the leading dashes, such as log.level: DEBUG.
	ExtraArgs map[string]string `json:"extraArgs,omitempty"`
}

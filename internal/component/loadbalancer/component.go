package loadbalancer

import (
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/resource"
)

// Component is the API endpoint.
func Component() component.Component {
	return component.Component{
		Steps:    Steps,
		Ports:    ports,
		Packages: packages,
		Probes:   probes,
	}
}

// ports are those of the load balancer that a host is to have, and of the one that others still use.
func ports(in component.Context, h v1alpha1.Host) []component.Port {
	c, has := in.Cluster, in.Hosts[h.Name].Ways
	var list []component.Port
	if c.LocalBalancer(h) {
		list = append(list, component.LocalTCP(c.Cluster.APIServer.Port, "haproxy"))
	}
	if c.HoldsVIP(h) {
		list = append(list, component.TCP(c.BalancerPort(h), "haproxy"),
			component.LocalTCP(v1alpha1.HealthPort, "haproxy"))
		if s := c.Endpoint.Keepalived.Statistics; s.Wanted() {
			list = append(list, component.TCP(s.Port, "haproxy"))
		}
	}
	if c.HoldsVIP(h) || has.Address { // their own rules restrict it to the VRRP hosts
		list = append(list, component.Port{Protocol: "vrrp", Open: true})
	}
	for _, p := range has.Ports {
		list = append(list, component.TCP(p, ""))
	}
	return list
}

// packages are for what a host is to have, and for what others still use: packages are the first thing that changes.
// With host images they go in the round after the one that restarted the units.
func packages(in component.Context, h v1alpha1.Host) []string {
	switch has := in.Hosts[h.Name].Ways; {
	case in.HasHostImages() && !has.Packaged:
		return nil
	case in.Cluster.HoldsVIP(h) || has.Address:
		return []string{"haproxy", "keepalived"}
	case in.Cluster.Balancer(h) || has.Balancer:
		return []string{"haproxy"}
	}
	return nil
}

// probes go beyond what steps ensure: in a new cluster these end before there is an API server to answer.
func probes(c *cluster.Cluster, h v1alpha1.Host) []resource.Probe {
	var list []resource.Probe
	if c.Balancer(h) {
		list = Probes(c, h)
	}
	if AsksEndpoint(c, h) {
		list = append(list, Way(c))
	}
	return list
}

// AsksEndpoint says whether a host is asked for its path to the endpoint's own address: one that is led there, and a
// control plane if no host is.
func AsksEndpoint(c *cluster.Cluster, h v1alpha1.Host) bool {
	switch {
	case c.PublicAddress() == "":
		return false
	case slices.ContainsFunc(c.Hosts, c.UsesEndpoint):
		return c.UsesEndpoint(h)
	}
	return slices.Contains(h.Roles, v1alpha1.ControlPlane)
}

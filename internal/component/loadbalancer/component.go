package loadbalancer

import (
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/shared/hostimage"
	"github.com/kubewright/kubewright/internal/engine/plan"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// Component returns the component for the API endpoint.
func Component() component.Component {
	return component.Component{
		Name:     "load balancers",
		Steps:    Steps,
		Ports:    ports,
		Packages: packages,
		Probes:   probes,
		Outages:  outages,
	}
}

// outages describes the loss of a host that can hold the virtual IP. Another host takes the address over only if its
// keepalived runs.
func outages(in component.Context, h v1alpha1.Host) []plan.Outage {
	if !in.Cluster.HoldsVIP(h) {
		return nil
	}
	holders := in.Cluster.VRRPHosts()
	return []plan.Outage{
		component.ReplicaOutage("keepalived", holders, h.Name,
			func(v1alpha1.Host) resource.Probe { return systemd.UnitActive{Name: AddressUnit} }),
		component.ReplicaOutage("HAProxy", holders, h.Name,
			func(v1alpha1.Host) resource.Probe { return systemd.UnitActive{Name: Unit} }),
	}
}

// ports returns the ports of the load balancer that h should run, and of the one that it currently runs for other
// hosts.
func ports(in component.Context, h v1alpha1.Host) []component.Port {
	c := in.Cluster
	running := in.Hosts[h.Name].EndpointServices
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

	if c.HoldsVIP(h) || running.Address { // our nftables rules restrict VRRP to the VRRP hosts
		list = append(list, component.Port{Protocol: "vrrp", Open: true})
	}
	for _, p := range running.Ports { // still in use by the running load balancer
		const anyProcess = "" // do not check which process listens
		list = append(list, component.TCP(p, anyProcess))
	}
	return list
}

// packages returns the packages for the load balancer that h should run, and for the one that is still in use, because
// packages change before anything else. With host images, the packages are removed in the round after the units are
// restarted.
func packages(in component.Context, h v1alpha1.Host) []string {
	switch has := in.Hosts[h.Name].EndpointServices; {
	case hostimage.Available(in.BundleOf(h)) && !has.Packaged:
		return nil
	case in.Cluster.HoldsVIP(h) || has.Address:
		return []string{"haproxy", "keepalived"}
	case in.Cluster.Balancer(h) || has.Balancer:
		return []string{"haproxy"}
	}
	return nil
}

// probes returns more checks than the steps ensure, because in a new cluster the steps finish before any API server is
// up.
func probes(c *cluster.Cluster, h v1alpha1.Host) []resource.Probe {
	var list []resource.Probe
	if c.Balancer(h) {
		list = Probes(c, h)
	}
	if AsksEndpoint(c, h) {
		list = append(list, EndpointProbe(c))
	}
	return list
}

// AsksEndpoint reports whether h probes the endpoint's public address. Hosts that use that address probe it. If no host
// uses it, the control plane nodes do.
func AsksEndpoint(c *cluster.Cluster, h v1alpha1.Host) bool {
	switch {
	case c.PublicAddress() == "":
		return false
	case slices.ContainsFunc(c.Hosts, c.UsesEndpoint):
		return c.UsesEndpoint(h)
	}
	return slices.Contains(h.Roles, v1alpha1.ControlPlane)
}

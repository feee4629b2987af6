package status

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/component/loadbalancer"
	"github.com/kubewright/kubewright/internal/resource"
)

// addEndpointFindings reports unhealthy load balancers on the hosts, a virtual IP without exactly one holder, and hosts
// that cannot reach the API endpoint's public address.
func (c *checker) addEndpointFindings() {
	endpoint := c.parts.Endpoint
	noQuorum := c.apiHost == "" && c.parts.Etcd.Quorum == Unhealthy
	for _, balancer := range endpoint.Balancers {
		if balancer.State != Unhealthy {
			continue
		}
		message := "the API endpoint " + endpoint.Address + " is unreachable through this host's load balancer: "
		if c.cluster.HoldsVIP(*c.cluster.Host(balancer.Host)) {
			message = "this host cannot hold the virtual IP (VIP) of the API, " + endpoint.Public + ": "
		}
		remedy := c.probeRemedy(balancer.Host, loadbalancer.Probes(c.cluster, *c.cluster.Host(balancer.Host))...)
		if noQuorum {
			remedy = quorumFirst
		}
		c.failWith(balancer.Host, balancer.fault.Prefixed(message), remedy)
	}

	if endpoint.Kind == v1alpha1.KeepalivedEndpoint {
		c.addVIPFindings(endpoint)
	}

	for _, route := range endpoint.Paths {
		if route.State != Unhealthy {
			continue
		}

		remedy := "Fix the problems reported for the VRRP hosts; \"journalctl -u " + loadbalancer.AddressUnit +
			"\" on those hosts shows which one holds the VIP"
		if endpoint.Kind == v1alpha1.ExternalEndpoint {
			remedy = "Check that your external load balancer is running and has the control planes as backends; " +
				"\"kubewright endpoint config\" prints a configuration for it"
		}
		if noQuorum {
			remedy = quorumFirst
		}
		route.Why = strings.TrimPrefix(route.Why, endpoint.Public+": ")
		c.failWith(route.Host, route.about(endpoint.Public,
			"the API endpoint "+endpoint.Public+" is unreachable from this host: "), remedy)
	}
}

// addVIPFindings reports a virtual IP that has no holder or several. Hosts are not queried at the same instant, so the
// VIP may simply have moved in between.
func (c *checker) addVIPFindings(e EndpointStatus) {
	unreachable := func(h v1alpha1.Host) bool { return c.unreachable(h.Name) != "" }
	switch {
	case len(e.Holders) > 1:
		c.fail(condition.VIPDuplicated, "", strings.Join(e.Holders, ", ")+" hold the virtual IP (VIP) of the API, "+
			e.Public+", at the same time",
			"If this persists, the hosts are not receiving each other's VRRP advertisements: allow IP protocol 112 "+
				"between them")
	case len(e.Holders) == 0 && !slices.ContainsFunc(c.cluster.VRRPHosts(), unreachable):
		c.fail(condition.VIPUnassigned, "", "no host holds the virtual IP (VIP) of the API, "+e.Public,
			"A host takes the VIP once an API server responds through its load balancer; \"journalctl -u "+
				loadbalancer.AddressUnit+"\" on the VRRP hosts shows what they are waiting for")
	}
}

// EndpointStatus describes the state of the API endpoint.
type EndpointStatus struct {
	Kind v1alpha1.EndpointKind `json:"kind"`
	// Address is the endpoint's name and port.
	Address string `json:"address"`
	// Balancers lists the load balancers that run on the hosts.
	Balancers []BalancerStatus `json:"balancers"`
	// Public is the address and port that users connect to. It is empty if the endpoint has no address of its own.
	Public string `json:"public,omitempty"`
	// Holders lists the hosts that hold the virtual IP. A healthy cluster has exactly one.
	Holders []string `json:"holders,omitempty"`
	// Paths shows whether an API server responds at the endpoint's public address, as seen from each host that uses
	// that address or, if none does, from the control planes.
	Paths []BalancerStatus `json:"ways,omitempty"`
}

// BalancerStatus describes the load balancer on a host. It is healthy if an API server responds through it.
type BalancerStatus struct {
	Host string `json:"host"`
	Result
}

// endpoint returns the state of the API endpoint: its load balancers, the holders of its virtual IP, and whether hosts
// reach its public address.
func (v *statusData) endpoint() EndpointStatus {
	s := EndpointStatus{Kind: v.cluster.Endpoint.Kind, Address: v.cluster.EndpointAddress(),
		Balancers: []BalancerStatus{}, Public: v.cluster.PublicAddress()}
	for _, h := range v.cluster.Hosts {
		if v.cluster.Balancer(h) {
			s.Balancers = append(s.Balancers, v.probed(h.Name, loadbalancer.Probes(v.cluster, h)...))
		}
		if v.holdsVIP(h) {
			s.Holders = append(s.Holders, h.Name)
		}
		if loadbalancer.AsksEndpoint(v.cluster, h) {
			s.Paths = append(s.Paths, v.probed(h.Name, loadbalancer.EndpointProbe(v.cluster)))
		}
	}
	if v.lostLastControlPlane() {
		s.expireAll(silentControlPlanes)
	}
	return s
}

// holdsVIP reports whether a host holds the virtual IP.
func (v *statusData) holdsVIP(h v1alpha1.Host) bool {
	if v.cluster.Endpoint.Kind != v1alpha1.KeepalivedEndpoint {
		return false
	}
	a, err := netip.ParseAddr(v.cluster.Endpoint.Address)
	return err == nil && slices.Contains(v.hosts[h.Name].Addresses, a.Unmap())
}

// probed combines probe results from a host. The result is healthy if all the given probes passed.
func (v *statusData) probed(host string, probes ...resource.Probe) BalancerStatus {
	if why := v.unreachable(host); why != "" {
		return BalancerStatus{host, unknownResult(why)}
	}
	var first condition.Condition
	for _, p := range probes {
		first = cmp.Or(first, v.unhealthy[host][p.ID().String()])
	}
	return BalancerStatus{host, resultOf(first)}
}

package status

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/component/loadbalancer"
	"github.com/kubewright/kubewright/internal/resource"
)

func (v *statusData) addEndpointFindings(f *findingList, s Status) {
	noQuorum := v.apiHost == "" && s.Etcd.Quorum == Unhealthy
	for _, b := range s.Endpoint.Balancers {
		if b.State != Unhealthy {
			continue
		}
		message := "the API endpoint " + s.Endpoint.Address + " is unreachable through this host's load balancer: "
		if v.cluster.HoldsVIP(*v.cluster.Host(b.Host)) {
			message = "this host cannot hold the virtual IP (VIP) of the API, " + s.Endpoint.Public + ": "
		}
		remedy := v.probeRemedy(b.Host, loadbalancer.Probes(v.cluster, *v.cluster.Host(b.Host))...)
		if noQuorum {
			remedy = quorumFirst
		}
		f.fail(b.Host, message+b.Why, remedy)
	}
	if s.Endpoint.Kind == v1alpha1.KeepalivedEndpoint {
		v.addVIPFindings(f, s.Endpoint)
	}
	for _, p := range s.Endpoint.Paths {
		if p.State != Unhealthy {
			continue
		}
		remedy := "Fix the problems reported for the VRRP hosts; \"journalctl -u " + loadbalancer.AddressUnit +
			"\" on those hosts shows which one holds the VIP"
		if s.Endpoint.Kind == v1alpha1.ExternalEndpoint {
			remedy = "Check that your external load balancer is running and has the control planes as backends; " +
				"\"kubewright endpoint config\" prints a configuration for it"
		}
		if noQuorum {
			remedy = quorumFirst
		}
		f.fail(p.Host, "the API endpoint "+s.Endpoint.Public+" is unreachable from this host: "+
			strings.TrimPrefix(p.Why, s.Endpoint.Public+": "), remedy)
	}
}

// addVIPFindings reports a virtual IP that has no holder or several. Hosts are not queried at the same instant, so the
// VIP may simply have moved in between.
func (v *statusData) addVIPFindings(f *findingList, e EndpointStatus) {
	unreachable := func(h v1alpha1.Host) bool { return v.unreachable(h.Name) != "" }
	switch {
	case len(e.Holders) > 1:
		f.fail("", strings.Join(e.Holders, ", ")+" hold the virtual IP (VIP) of the API, "+
			e.Public+", at the same time",
			"If this persists, the hosts are not receiving each other's VRRP advertisements: allow IP protocol 112 "+
				"between them")
	case len(e.Holders) == 0 && !slices.ContainsFunc(v.cluster.VRRPHosts(), unreachable):
		f.fail("", "no host holds the virtual IP (VIP) of the API, "+e.Public,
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
	Host  string `json:"host"`
	State Health `json:"state"`
	Why   string `json:"why,omitempty"`
}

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
	b := BalancerStatus{Host: host, State: Healthy}
	if why := v.unreachable(host); why != "" {
		b.State, b.Why = Unknown, why
		return b
	}
	for _, p := range probes {
		if why := v.unhealthy[host][p.ID().String()].Message; why != "" {
			b.State, b.Why = Unhealthy, why
			return b
		}
	}
	return b
}

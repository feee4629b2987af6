package cluster

import (
	"cmp"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strconv"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

// LocalBalancer reports whether a host runs its own load balancer for the API servers. Workers that are not control
// plane nodes do so if the endpoint's kind is local, or if local load balancers are enabled in addition to another
// kind.
func (c *Cluster) LocalBalancer(h v1alpha1.Host) bool {
	return (c.Endpoint.Kind == v1alpha1.LocalEndpoint || c.Endpoint.Local) && isWorker(h)
}

// isWorker reports whether a host is a worker and not a control plane node.
func isWorker(h v1alpha1.Host) bool {
	return slices.Contains(h.Roles, v1alpha1.Worker) && !slices.Contains(h.Roles, v1alpha1.ControlPlane)
}

// UsesEndpoint reports whether a host reaches the API at the endpoint's address. That applies to workers without a
// local load balancer.
func (c *Cluster) UsesEndpoint(h v1alpha1.Host) bool { return isWorker(h) && !c.LocalBalancer(h) }

// UsesLoadBalancer reports whether a host reaches the API through a load balancer, local or remote, rather than through
// its own API server.
func (c *Cluster) UsesLoadBalancer(h v1alpha1.Host) bool { return isWorker(h) }

// PublicAddress returns the address and port at which users connect to the endpoint, or "" if the endpoint has no
// address.
func (c *Cluster) PublicAddress() string {
	if c.Endpoint.Address == "" {
		return ""
	}
	return net.JoinHostPort(c.Endpoint.Address, strconv.Itoa(cmp.Or(c.Endpoint.Port, c.Cluster.APIServer.Port)))
}

// VRRPHosts returns the hosts that can hold the virtual IP, each of which runs a load balancer. These are the hosts
// with the configured role if the endpoint's kind is keepalived, and none otherwise.
func (c *Cluster) VRRPHosts() []v1alpha1.Host {
	if c.Endpoint.Kind != v1alpha1.KeepalivedEndpoint {
		return nil
	}
	return c.With(c.Endpoint.Keepalived.Role)
}

// HoldsVIP reports whether a host is one of the VRRPHosts.
func (c *Cluster) HoldsVIP(h v1alpha1.Host) bool {
	return c.Endpoint.Kind == v1alpha1.KeepalivedEndpoint && slices.Contains(h.Roles, c.Endpoint.Keepalived.Role)
}

// Balancer reports whether a host runs a load balancer, for itself or for other hosts.
func (c *Cluster) Balancer(h v1alpha1.Host) bool { return c.LocalBalancer(h) || c.HoldsVIP(h) }

// BalancerPort returns the port on which a VRRP host's load balancer listens at the virtual IP. It is the API server
// port, except on a control plane node, where the API server uses that port.
func (c *Cluster) BalancerPort(h v1alpha1.Host) int {
	if slices.Contains(h.Roles, v1alpha1.ControlPlane) {
		return c.Endpoint.Keepalived.BalancerPort
	}
	return c.Cluster.APIServer.Port
}

// Loopback returns the addresses on which a local load balancer listens: 127.0.0.1, and ::1 if the cluster uses IPv6.
func (c *Cluster) Loopback() []string {
	list := []string{"127.0.0.1"}
	for _, r := range slices.Concat(c.Network.PodRanges, c.Network.ServiceRanges) {
		if p, err := netip.ParsePrefix(r); err == nil && p.Addr().Is6() {
			return append(list, "::1")
		}
	}
	return list
}

// EndpointNames returns the names that certificates for the endpoint must include: its name and, if it has one, its
// address.
func (c *Cluster) EndpointNames() []string {
	if a := c.Endpoint.Address; a != "" && a != c.Endpoint.Name {
		return []string{c.Endpoint.Name, a}
	}
	return []string{c.Endpoint.Name}
}

// EndpointAddresses returns the addresses to which the endpoint's name resolves on a host:
//   - On a control plane node, its own addresses, as with kubeadm. A kubelet must not use an API server older than
//     itself, and during an upgrade its own never is.
//   - On a node with a local load balancer, loopback.
//   - On other nodes, the endpoint's address, or none if that is a DNS name.
//   - On other hosts, none, because they do not use the API.
func (c *Cluster) EndpointAddresses(h v1alpha1.Host) []string {
	switch {
	case slices.Contains(h.Roles, v1alpha1.ControlPlane):
		return h.InternalAddresses
	case c.LocalBalancer(h):
		return c.Loopback()
	case c.UsesEndpoint(h):
		if a, err := netip.ParseAddr(c.Endpoint.Address); err == nil {
			return []string{a.Unmap().String()}
		}
	}
	return nil
}

// InServingCertificate reports whether the API server certificates cover the host of the server URL, according to the
// cluster file.
func (c *Cluster) InServingCertificate(server string) bool {
	u, err := url.Parse(server)
	if err != nil {
		return false
	}
	names := slices.Concat(c.EndpointNames(), []string{"kubernetes"}, c.Cluster.APIServer.ExtraSANs)
	for _, h := range c.Hosts {
		names = append(append(names, h.Name, h.Address), h.InternalAddresses...)
	}
	return slices.Contains(names, u.Hostname())
}

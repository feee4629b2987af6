package cluster

import (
	"hash/fnv"
	"net"
	"net/netip"
	"slices"
	"strconv"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/words"
)

// NodeAddress returns a host's node address, which is its first internal address. It returns "" if that is not known
// yet.
func NodeAddress(h v1alpha1.Host) string {
	if len(h.InternalAddresses) == 0 {
		return ""
	}
	return h.InternalAddresses[0]
}

// Nodes returns the hosts that register as nodes, in the order of the cluster file: workers, and control plane hosts
// unless they are standalone.
func (c *Cluster) Nodes() []v1alpha1.Host {
	return slices.DeleteFunc(slices.Clone(c.Hosts), func(h v1alpha1.Host) bool { return !c.IsNode(h) })
}

// IsNode reports whether a host registers as a node.
func (c *Cluster) IsNode(h v1alpha1.Host) bool {
	return slices.Contains(h.Roles, v1alpha1.Worker) ||
		(slices.Contains(h.Roles, v1alpha1.ControlPlane) && !c.ControlPlane.Standalone)
}

// HasKubelet reports whether a host runs a kubelet, because it is a node or runs static Pods.
func (c *Cluster) HasKubelet(h v1alpha1.Host) bool { return c.IsNode(h) || c.RunsStaticPods(h) }

// RunsStaticPods reports whether a host runs control plane components or an etcd member.
func (c *Cluster) RunsStaticPods(h v1alpha1.Host) bool {
	return slices.Contains(h.Roles, v1alpha1.ControlPlane) || c.HasAnyMember(h)
}

// RenewsCertificates reports whether a host has the timer for certificate renewal.
func (c *Cluster) RenewsCertificates(h v1alpha1.Host) bool {
	return c.RunsStaticPods(h) || IsRegistry(h)
}

// TakesBackups reports whether Kubewright backs up the cluster. Backups of an external etcd are the user's
// responsibility.
func (c *Cluster) TakesBackups() bool { return !c.Backup.Disabled && !c.Etcd.External.Wanted() }

// CopiesBackups reports whether workers or the workstation keep copies of the backups.
func (c *Cluster) CopiesBackups() bool { return c.TakesBackups() && *c.Backup.Copies }

// Standalone reports whether a host's kubelet is standalone: it runs static Pods and does not connect to the API.
func (c *Cluster) Standalone(h v1alpha1.Host) bool { return c.RunsStaticPods(h) && !c.IsNode(h) }

// ControlPlaneRole is the key of the label and of the taint on control plane nodes. It is the same as kubeadm's
// LabelNodeRoleControlPlane.
const ControlPlaneRole = "node-role.kubernetes.io/control-plane"

// TaintsOf returns the taints of a host's node: those in the cluster file, plus the control plane taint if the host is
// a control plane node without the worker role.
func TaintsOf(h v1alpha1.Host) []v1alpha1.Taint {
	list := slices.Clone(h.Taints)
	own := v1alpha1.Taint{Key: ControlPlaneRole, Effect: v1alpha1.NoSchedule}
	if slices.Contains(h.Roles, v1alpha1.ControlPlane) && !slices.Contains(h.Roles, v1alpha1.Worker) &&
		!slices.ContainsFunc(list, func(t v1alpha1.Taint) bool { return t.Key == own.Key && t.Effect == own.Effect }) {
		list = slices.Insert(list, 0, own)
	}
	return list
}

// APIServer returns the address and port of the API server on a control plane host.
func (c *Cluster) APIServer(h v1alpha1.Host) string {
	return net.JoinHostPort(NodeAddress(h), strconv.Itoa(c.Cluster.APIServer.Port))
}

// APIServers returns the addresses of all API servers, in the order in which a host tries them. A control plane host
// starts with its own. Other hosts start at a position derived from their name, so that thousands of them do not all
// use the first.
func (c *Cluster) APIServers(host string) []string {
	var list []string
	isControlPlane := false
	for _, h := range c.With(v1alpha1.ControlPlane) {
		if h.Name == host {
			list = slices.Insert(list, 0, c.APIServer(h))
			isControlPlane = true
		} else {
			list = append(list, c.APIServer(h))
		}
	}

	if isControlPlane || len(list) == 0 {
		return list
	}
	hash := fnv.New32a()
	_, _ = hash.Write([]byte(host)) // writing to a hash never fails
	begin := int(hash.Sum32() % uint32(len(list)))
	return slices.Concat(list[begin:], list[:begin])
}

// EndpointAddress returns the name and port at which cluster components reach the API, such as
// "api.prod.internal:6443".
func (c *Cluster) EndpointAddress() string {
	return net.JoinHostPort(c.Endpoint.Name, strconv.Itoa(c.Cluster.APIServer.Port))
}

// EndpointURL returns EndpointAddress as the URL used in kubeconfigs.
func (c *Cluster) EndpointURL() string { return "https://" + c.EndpointAddress() }

// ServiceAddress returns the address at offset n in each Service CIDR. As with kubeadm, offset 1 is the kubernetes
// Service. Validation of the cluster file guarantees that these addresses exist.
func (c *Cluster) ServiceAddress(n int) []netip.Addr {
	var list []netip.Addr
	for _, r := range c.Network.ServiceRanges {
		p, err := netip.ParsePrefix(r)
		if err != nil {
			continue
		}
		a := p.Masked().Addr()
		for range n {
			a = a.Next()
		}
		list = append(list, a)
	}
	return list
}

// ClusterDNS returns the addresses of the cluster DNS. Pods query them directly, or through their node's DNS cache if
// there is one.
func (c *Cluster) ClusterDNS() []string {
	if own := c.Cluster.Kubelet.ClusterDNS; len(own) > 0 { // pools cannot override it
		return own
	}
	return words.Strings(c.DNSServiceAddresses())
}

// Prefixes parses CIDRs, and skips invalid ones.
func Prefixes(texts []string) (list []netip.Prefix) {
	for _, s := range texts {
		if p, err := netip.ParsePrefix(s); err == nil {
			list = append(list, p)
		}
	}
	return list
}

// AddressInFamily returns the first address in the IP family of like, or the zero Addr if there is none.
func AddressInFamily(addresses []string, like netip.Addr) netip.Addr {
	for _, s := range addresses {
		if a, err := netip.ParseAddr(s); err == nil && a.Unmap().Is4() == like.Is4() {
			return a.Unmap()
		}
	}
	return netip.Addr{}
}

// TunnelsAllPodTraffic reports whether all traffic from other hosts to Pods is known to arrive through a tunnel.
func (c *Cluster) TunnelsAllPodTraffic() bool {
	n := c.Network
	if n.Plugin == v1alpha1.Calico {
		tunnel, onlyAcrossSubnets := n.Calico.Tunnel()
		return (tunnel == v1alpha1.VXLAN || tunnel == v1alpha1.IPIP) && !onlyAcrossSubnets
	}
	return n.Plugin == v1alpha1.Flannel && n.Flannel.Backend != v1alpha1.HostGW && !n.Flannel.DirectRouting
}

// EncryptsPodTraffic reports whether Pod traffic between nodes goes through flannel's WireGuard backend.
func (c *Cluster) EncryptsPodTraffic() bool {
	return c.Network.Plugin == v1alpha1.Flannel && c.Network.Flannel.Backend == v1alpha1.WireGuard
}

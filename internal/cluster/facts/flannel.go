package facts

// FlannelSubnetFile is written by flanneld after it has announced its node's Pod CIDRs.
const FlannelSubnetFile = "/run/flannel/subnet.env"

// VXLANPeersDir exists on a node whose VXLAN filter allows the public addresses of other nodes.
const VXLANPeersDir = "/etc/kubewright/vxlan"

// The interfaces of flannel's backends. With dual stack, WireGuardLink carries both IP families.
const (
	VXLANLink       = "flannel.1"
	VXLANLinkV6     = "flannel-v6.1"
	WireGuardLink   = "flannel-wg"
	WireGuardLinkV6 = "flannel-wg-v6"
)

// WireGuardKeyDir holds the private key of a node.
const WireGuardKeyDir = "/var/lib/kubewright-wireguard"

// WireGuardModule is the kernel module of WireGuard.
const WireGuardModule = "wireguard"

// GuardMetric is the metric of the blackhole routes that catch Pod traffic while WireGuard is down. It is high, so that
// flannel's route to the same CIDR wins, and unusual, so that it identifies these routes.
const GuardMetric = 2000051820

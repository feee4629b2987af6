package facts

import (
	"net/netip"
	"slices"
)

// PodNetwork is the state of a node's network and Pods that can outlast a change of the cluster file.
type PodNetwork struct {
	// Ranges holds the node's Pod CIDRs, with flannel and the routed plugin.
	Ranges []netip.Prefix `json:"ranges,omitempty"`
	// Tunnels lists flannel's VXLAN interfaces.
	Tunnels []Tunnel `json:"tunnels,omitempty"`
	// WireGuardPorts holds the UDP port of each WireGuard interface, including those of other software.
	WireGuardPorts map[string]int `json:"wireGuardPorts,omitempty"`
	// PublicPeers is true if a tunnel leads to a public address. It stays true while VXLANPeersDir exists, because the
	// tunnels are missing after a reboot until flannel runs.
	PublicPeers bool `json:"publicPeers,omitempty"`
	// BGPRouters lists the routers that have accepted a session, if MetalLB's speaker has a Pod here. They include
	// Calico's peers.
	BGPRouters []netip.Addr `json:"bgpRouters,omitempty"`
	// CalicoMTU is the MTU that Calico has chosen for new Pods, or 0.
	CalicoMTU int `json:"calicoMTU,omitempty"`
	// Pods groups the running Pods without hostNetwork by their settings.
	Pods []PodGroup `json:"pods,omitempty"`
	// Parts lists the interfaces, routes and rules that are present.
	Parts []NetworkPart `json:"parts,omitempty"`
	// Limits holds the systemd directives for the resource limits of new Pods, or "" if they are unknown.
	Limits string `json:"limits,omitempty"`
	// Confines is true if the runtime gives new Pods SELinux labels. It is nil if that is unknown.
	Confines *bool `json:"confines,omitempty"`
}

// Guarded reports whether the node drops the Pod traffic that WireGuard does not carry.
func (n PodNetwork) Guarded() bool { return slices.Contains(n.Parts, WireGuardGuard) }

// Tunnel is a VXLAN interface.
type Tunnel struct {
	Name string `json:"name"`
	Port int    `json:"port"`
	MTU  int    `json:"mtu"`
	// ParentMTU is the MTU of the interface that carries the tunnel, or 0 if it is unknown.
	ParentMTU int `json:"parentMTU,omitempty"`
}

// PodGroup describes Pods that were created with the same settings.
type PodGroup struct {
	// MTU is 0 on a network that Kubewright does not configure.
	MTU int `json:"mtu"`
	// NameServer is the Pods' first name server, if it comes from the kubelet's current or an earlier configuration.
	NameServer string `json:"nameServer,omitempty"`
	Count      int    `json:"count"`
	// Names holds namespace/name of the first MaxNamedPods Pods.
	Names []string `json:"names"`
	// OldLimits and OldLabels are true if the Pods predate the host's resource limits and SELinux settings.
	OldLimits bool `json:"oldLimits,omitempty"`
	OldLabels bool `json:"oldLabels,omitempty"`
}

// MaxNamedPods limits the names in a PodGroup.
const MaxNamedPods = 5

// NetworkPart identifies state that a network plugin or kube-proxy creates on a node.
type NetworkPart string

// The network parts. Rules in legacy iptables are not detected.
const (
	PodBridge          NetworkPart = "bridge"
	OwnFlannel         NetworkPart = "own-flannel" // Kubewright's CNI configuration
	FlannelNFTables    NetworkPart = "flannel-nftables"
	FlannelIPTables    NetworkPart = "flannel-iptables"
	FlannelMasquerades NetworkPart = "flannel-masquerade"
	WireGuardGuard     NetworkPart = "wireguard-guard" // a blackhole route with GuardMetric
	ProxyNFTables      NetworkPart = "proxy-nftables"
	ProxyIPTables      NetworkPart = "proxy-iptables"
	ProxyIPVS          NetworkPart = "proxy-ipvs"
	ProxyPod           NetworkPart = "proxy-pod" // Kubewright's or the user's own
	CalicoBGPRoutes    NetworkPart = "calico-bgp"
	CalicoVXLANRoutes  NetworkPart = "calico-vxlan"
)

// RoutedConflist is the name of the routed plugin's configuration in CNIDir.
const RoutedConflist = "10-routed.conflist"

// ServiceLimitsFile sets the default resource limits of systemd services.
const ServiceLimitsFile = "/etc/systemd/system.conf.d/90-kubewright.conf"

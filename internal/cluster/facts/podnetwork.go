package facts

import "net/netip"

// PodNetwork is the network state of a node that can outlast a change of the cluster file.
type PodNetwork struct {
	// Ranges holds the node's Pod CIDRs, with flannel and the routed plugin.
	Ranges []netip.Prefix `json:"ranges,omitempty"`
	// Tunnels lists flannel's VXLAN interfaces.
	Tunnels []Tunnel `json:"tunnels,omitempty"`
	// CalicoMTU is the MTU that Calico has chosen for new Pods, or 0.
	CalicoMTU int `json:"calicoMTU,omitempty"`
	// Pods groups the running Pods without hostNetwork by their settings.
	Pods []PodGroup `json:"pods,omitempty"`
	// Parts lists the interfaces, routes and rules that are present.
	Parts []NetworkPart `json:"parts,omitempty"`
}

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
	MTU int `json:"mtu"`
	// NameServer is the Pods' first name server. It is set only if they use the cluster DNS and are older than the
	// kubelet's configuration, because any other Pod would get the same server again.
	NameServer string `json:"nameServer,omitempty"`
	Count      int    `json:"count"`
	// Names holds namespace/name of the first MaxNamedPods Pods.
	Names []string `json:"names"`
}

// MaxNamedPods limits the names in a PodGroup.
const MaxNamedPods = 5

// NetworkPart identifies state that a network plugin or kube-proxy creates on a node.
type NetworkPart string

// The network parts. Rules in legacy iptables are not detected.
const (
	PodBridge          NetworkPart = "bridge"
	FlannelNFTables    NetworkPart = "flannel-nftables"
	FlannelIPTables    NetworkPart = "flannel-iptables"
	FlannelMasquerades NetworkPart = "flannel-masquerade"
	ProxyNFTables      NetworkPart = "proxy-nftables"
	ProxyIPTables      NetworkPart = "proxy-iptables"
	ProxyIPVS          NetworkPart = "proxy-ipvs"
	ProxyPod           NetworkPart = "proxy-pod" // Kubewright's or the user's own
	CalicoBGPRoutes    NetworkPart = "calico-bgp"
	CalicoVXLANRoutes  NetworkPart = "calico-vxlan"
)

// RoutedConflist is the name of the routed plugin's configuration in CNIDir.
const RoutedConflist = "10-routed.conflist"

package facts

// Calico is what a node remembers of the Calico that Kubewright runs on it (CalicoFile).
type Calico struct {
	// BlockSizes are those of its IP pools, by CIDR; none if it only enforces NetworkPolicies.
	BlockSizes map[string]int `json:"blockSizes,omitempty"`
	// Tunnel is "vxlan", "ipip" or "none" where it has pools.
	Tunnel string `json:"tunnel,omitempty"`
}

// CalicoFile holds it as JSON.
const CalicoFile = "/var/lib/kubewright/calico.json"

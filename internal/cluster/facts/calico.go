package facts

// Calico is a node's record of the Calico installation that Kubewright manages (see CalicoFile).
type Calico struct {
	// BlockSizes holds the block size of each IP pool, by CIDR. It is empty if Calico only enforces NetworkPolicies.
	BlockSizes map[string]int `json:"blockSizes,omitempty"`
	// Tunnel is "vxlan", "ipip" or "none". It is set only if Calico has IP pools.
	Tunnel string `json:"tunnel,omitempty"`
}

// CalicoFile holds a node's Calico record as JSON.
const CalicoFile = "/var/lib/kubewright/calico.json"

package facts

// EndpointServices describes a host's services for the API endpoint: a load balancer and a virtual IP. They serve the
// host itself, or other hosts until these are switched to another endpoint.
type EndpointServices struct {
	// Balancer reports whether Kubewright's load balancer is installed (see BalancerUnit), whether or not it is
	// running.
	Balancer bool `json:"balancer,omitempty"`
	// Ports lists, sorted, the TCP ports on which the load balancer is configured to serve other hosts.
	Ports []int `json:"ports,omitempty"`
	// APIServers lists the API servers in the load balancer's configuration, as "address:port".
	APIServers []string `json:"apiServers,omitempty"`
	// Address reports whether the host can hold the virtual IP (see AddressUnit).
	Address bool `json:"address,omitempty"`
	// Packaged reports whether one of these units runs a binary from a distribution package rather than from a host
	// image.
	Packaged bool `json:"packaged,omitempty"`
}

// The units for the API endpoint, which are in UnitDir, and the load balancer's configuration file.
const (
	UnitDir        = "/etc/systemd/system"
	BalancerUnit   = "kubewright-endpoint.service"
	AddressUnit    = "kubewright-endpoint-address.service"
	BalancerConfig = "/etc/kubewright/endpoint.cfg"
)

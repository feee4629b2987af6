package facts

import "net/netip"

// DNSCacheAddress is an address that a node has for its DNS cache.
type DNSCacheAddress struct {
	Address netip.Addr `json:"address"`
	// InUse says that the kubelet hands it out, or that a running Pod has it or may have it.
	InUse bool `json:"inUse,omitempty"`
}

// DNSCacheAddressUnit begins the name of the unit that adds such an address. The address and ".service" follow.
const DNSCacheAddressUnit = "kubewright-dns-address-"

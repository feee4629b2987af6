package facts

import "net/netip"

// DNSCacheAddress is an address that a node has configured for its node-local DNS cache.
type DNSCacheAddress struct {
	Address netip.Addr `json:"address"`
	// InUse reports whether the kubelet gives the address to new Pods, or a running Pod uses or may use it.
	InUse bool `json:"inUse,omitempty"`
}

// DNSCacheAddressUnit is the name prefix of the unit that adds a DNS cache address. It is followed by the address and
// ".service".
const DNSCacheAddressUnit = "kubewright-dns-address-"

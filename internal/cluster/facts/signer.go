package facts

import "net/netip"

// RenewalFile holds a host's settings for certificate renewal.
const RenewalFile = "/var/lib/kubewright/renewal.json"

// Signer is the part of a control plane node's renewal settings that is based on facts reported by other hosts. It
// substitutes for these facts while a host is unreachable.
type Signer struct {
	// Grants are the certificates that the control plane signs, by host and resource ID.
	Grants map[string]map[string]Grant `json:"grants,omitempty"`
	// Sources are the addresses that each host may connect from, its node address first.
	Sources map[string][]netip.Addr `json:"sources,omitempty"`
	// CopyHolders names the workers that may download backups.
	CopyHolders []string `json:"copyHolders,omitempty"`
}

// Grant describes a certificate that a control plane signs for another host.
type Grant struct {
	// Addresses are the IP addresses in the certificate.
	Addresses []netip.Addr `json:"addresses,omitempty"`
}

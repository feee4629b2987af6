// Package vxlanfilter describes the nftables tables that restrict who may send to flannel's VXLAN port, and the public
// addresses that they allow. It knows nothing about the cluster file.
package vxlanfilter

import (
	"fmt"
	"net/netip"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/resource"
)

// The names of the filter's parts. Unit loads a table named Table in each IP family of the Pod network. PeersUnit keeps
// the set named Set filled with the public addresses of nodes.
const (
	Unit      = "kubewright-vxlan.service"
	PeersUnit = "kubewright-vxlan-peers.service"
	Table     = "kubewright_vxlan"
	Set       = "nodes"
)

// PeersDir holds the files of PeersUnit. AddressesFile lists the public node addresses of the cluster file, one on each
// line, with comments after "#".
const (
	PeersDir      = facts.VXLANPeersDir
	AddressesFile = PeersDir + "/addresses"
)

// Family is an IP family, as nftables names it.
type Family string

// The IP families.
const (
	IPv4 Family = "ip"
	IPv6 Family = "ip6"
)

// FamilyOf returns the family of an address.
func FamilyOf(a netip.Addr) Family {
	if a.Is4() {
		return IPv4
	}
	return IPv6
}

// Table returns the family's table as nft commands name it: "ip kubewright_vxlan".
func (f Family) Table() string { return string(f) + " " + Table }

// Tunnel returns the name of flannel's VXLAN interface for the family.
func (f Family) Tunnel() string {
	if f == IPv4 {
		return facts.VXLANLink
	}
	return facts.VXLANLinkV6
}

// ElementsFile returns the path of the nft commands that fill the family's set. The table's rules include this file, so
// that the set is never empty after a reload.
func (f Family) ElementsFile() string { return PeersDir + "/" + string(f) + "-nodes.nft" }

// ElementsPattern returns a wildcard for ElementsFile. nft accepts an include with a wildcard if no file matches.
func (f Family) ElementsPattern() string { return PeersDir + "/" + string(f) + "-*.nft" }

// PublicPeers returns the sorted public addresses to which flannel tunnels Pod traffic from this host. flannel takes
// them from the Node objects, so they include nodes that the cluster file lacks, and the outer addresses of 1:1 NAT.
func (f Family) PublicPeers(env *resource.Env) ([]netip.Addr, error) {
	peers, err := env.Kernel.TunnelPeers(f.Tunnel())
	if err != nil {
		return nil, fmt.Errorf("listing the peers of %s: %w", f.Tunnel(), err)
	}
	return lists.Filter(peers, facts.IsPublic), nil
}

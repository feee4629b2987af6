package inventory

import (
	"maps"
	"net/netip"
	"slices"
	"sync"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// WithInternalAddresses returns a copy of the cluster in which hosts without internalAddresses, and hosts behind NAT,
// have detected ones. An unreachable host keeps the addresses recorded on the control planes, so that other hosts do
// not drop it from their configuration.
func WithInternalAddresses(c *cluster.Cluster, hosts map[string]facts.Host) *cluster.Cluster {
	spec := *c.Cluster
	spec.Hosts = slices.Clone(spec.Hosts)
	chooser := sync.OnceValue(func() addressChooser { return newAddressChooser(c, hosts) })
	inventory := sync.OnceValue(func() map[string]facts.InventoryHost { return Merged(hosts) })
	for i := range spec.Hosts {
		h := &spec.Hosts[i]
		f, reachable := hosts[h.Name]
		sshAddress, _ := netip.ParseAddr(h.Address)
		// If the SSH address is an IP address, it is the default internal address. Behind NAT, the host lacks it.
		hasDefault := slices.Equal(h.InternalAddresses, []string{h.Address})
		ownsSSHAddress := slices.Contains(f.Addresses, sshAddress.Unmap())
		switch {
		case len(h.InternalAddresses) == 0 && reachable:
			h.InternalAddresses = chooser().choose(*h)
		case len(h.InternalAddresses) == 0:
			h.InternalAddresses = recordedAddresses(hosts, *h)
		case !hasDefault || ownsSSHAddress:
			// Keep the addresses: the cluster file names them, or the default is correct.
		case !reachable:
			// The host is behind NAT if its recorded internal addresses do not include its recorded SSH address.
			// The SSH address need not match the record: a cloud machine gets a new one when it is stopped.
			record := inventory()[h.Name]
			wasBehindNAT := len(record.InternalAddresses) > 0 &&
				!slices.Contains(record.InternalAddresses, record.Address)
			if !record.Left && wasBehindNAT {
				h.InternalAddresses = slices.Clone(record.InternalAddresses)
			}
		case joinedWith(h.Address, f, inventory()[h.Name]):
			// Keep the SSH address: the host has lost it since it joined, and is not behind NAT.
		case stillBehindNAT(*h, f, inventory()[h.Name]):
			h.InternalAddresses = slices.Clone(inventory()[h.Name].InternalAddresses)
		default: // behind NAT: use one of the host's own addresses, in the IP family of the SSH address
			if a := cluster.AddressInFamily(chooser().choose(*h), sshAddress.Unmap()); a.IsValid() {
				h.InternalAddresses = []string{a.String()}
			}
		}
	}

	completed := *c
	completed.Cluster = &spec
	return &completed
}

// joinedWith reports whether a host is a member with the given internal address. If it lacks that address now, it has
// lost it and is not behind NAT. The record of a host that was never reached only repeats the cluster file.
func joinedWith(address string, f facts.Host, record facts.InventoryHost) bool {
	return f.Identity.Cluster != "" && record.Machine != "" && slices.Contains(record.InternalAddresses, address)
}

// stillBehindNAT reports whether a member is the recorded machine at the recorded SSH address. It then keeps its node
// address even while that is missing, because moving to another interface would change certificates and etcd's peers.
func stillBehindNAT(h v1alpha1.Host, f facts.Host, record facts.InventoryHost) bool {
	return f.Identity.Cluster != "" && record.Machine != "" && record.Machine == f.Identity.Machine &&
		record.Address == h.Address && len(record.InternalAddresses) > 0
}

// recordedAddresses returns the internal addresses of h from the inventory, the host list stored on control planes. It
// returns nil unless the stored name and SSH address both match the cluster file.
func recordedAddresses(hosts map[string]facts.Host, h v1alpha1.Host) []string {
	for _, name := range slices.Sorted(maps.Keys(hosts)) {
		if hosts[name].Inventory == nil {
			continue
		}
		for _, i := range hosts[name].Inventory.Hosts {
			if i.Name == h.Name && i.Address == h.Address && len(i.InternalAddresses) > 0 {
				return slices.Clone(i.InternalAddresses)
			}
		}
	}
	return nil
}

// addressChooser picks a host's internal addresses: for each IP family, the first address that no other host has.
// Behind NAT, as with Vagrant, all hosts have the same address on the interface of the default route. A host keeps an
// address that is recorded for no other host, so that the choice does not depend on which hosts are reachable.
type addressChooser struct {
	cluster  *cluster.Cluster
	hosts    map[string]facts.Host
	recorded map[string]facts.InventoryHost
	owners   addressOwners
	// timesReported and timesRecorded count the hosts that have an address now, and according to the inventory.
	timesReported map[netip.Addr]int
	timesRecorded map[string]int
}

// newAddressChooser counts how many hosts report each address, and for how many it is recorded in the inventory.
func newAddressChooser(c *cluster.Cluster, hosts map[string]facts.Host) addressChooser {
	recorded := Merged(hosts)
	chooser := addressChooser{cluster: c, hosts: hosts, recorded: recorded,
		owners: newAddressOwners(c, hosts, recorded), timesReported: map[netip.Addr]int{},
		timesRecorded: map[string]int{}}

	for _, h := range c.Hosts {
		reported := slices.SortedFunc(slices.Values(hosts[h.Name].Addresses), netip.Addr.Compare)
		for _, a := range slices.Compact(reported) { // an address can be on two interfaces
			chooser.timesReported[a]++
		}
		for _, a := range recorded[h.Name].InternalAddresses {
			chooser.timesRecorded[a]++
		}
	}
	return chooser
}

// choose returns a host's internal addresses: the first of its candidates in each IP family.
func (c addressChooser) choose(h v1alpha1.Host) []string {
	candidates := c.candidates(h)
	if c.cluster.PodsUseIPv6() { // the first address is the node address, which must be in the primary family
		secondary := func(a netip.Addr) bool { return a.Is6() != c.cluster.IPv6First() }
		inPrimaryFamily := slices.DeleteFunc(slices.Clone(candidates), secondary)
		candidates = append(inPrimaryFamily, candidates...) // the loop below skips the duplicates
	}

	var chosen []string
	hasFamily := map[bool]bool{} // by whether the family is IPv4
	for _, a := range candidates {
		if !hasFamily[a.Is4()] {
			hasFamily[a.Is4()] = true
			chosen = append(chosen, a.String())
		}
	}
	return chosen
}

// candidates returns the addresses that a host reports and may use: first those that the inventory records for it
// alone, then those that no other host reports. An address may appear twice.
func (c addressChooser) candidates(h v1alpha1.Host) []netip.Addr {
	reported := c.hosts[h.Name].Addresses
	var candidates []netip.Addr
	for _, s := range c.recorded[h.Name].InternalAddresses {
		if a, _ := netip.ParseAddr(s); c.timesRecorded[s] == 1 && slices.Contains(reported, a) {
			candidates = append(candidates, a)
		}
	}

	for _, a := range reported {
		if c.timesReported[a] == 1 && c.owners.allow(h, a) {
			candidates = append(candidates, a)
		}
	}
	return candidates
}

// addressOwners decides which of the addresses that a host reports may become its internal address. That address goes
// into the host's certificates and into configuration files on other hosts.
type addressOwners struct {
	cluster *cluster.Cluster
	ranges  []netip.Prefix // Pod and Service CIDRs
	sans    cluster.SANs
	// unreachable holds the internal addresses of the unreachable hosts.
	unreachable map[string]bool
}

func newAddressOwners(c *cluster.Cluster, hosts map[string]facts.Host,
	known map[string]facts.InventoryHost) addressOwners {
	o := addressOwners{cluster: c, sans: cluster.SANsOf(c), unreachable: map[string]bool{}}
	o.ranges = cluster.Prefixes(slices.Concat(c.Network.PodRanges, c.Network.ServiceRanges))
	for _, h := range c.Hosts {
		if _, answered := hosts[h.Name]; !answered {
			for _, a := range known[h.Name].InternalAddresses {
				o.unreachable[a] = true
			}
		}
	}
	return o
}

// allow reports whether a host may take an address that it did not have before.
func (o addressOwners) allow(h v1alpha1.Host, a netip.Addr) bool {
	// Reject IPv6 zones, which may be any text including line breaks, and IPv4-mapped addresses, which would bypass the
	// checks for their IPv4 form.
	if !a.IsGlobalUnicast() || a.Zone() != "" || a.Is4In6() {
		return false
	}
	if slices.ContainsFunc(o.ranges, func(p netip.Prefix) bool { return p.Contains(a) }) {
		return false
	}
	return o.cluster.RunsStaticPods(h) || (!o.unreachable[a.String()] && !o.sans.Reserved(a.String()))
}

// SharedAddresses returns a blocking finding for each new host that also has another host's node address, and would
// therefore connect to itself instead of to that host.
func SharedAddresses(c *cluster.Cluster, hosts map[string]facts.Host) []plan.Finding {
	hostByNodeAddress := map[string]string{}
	for _, h := range c.Hosts {
		hostByNodeAddress[cluster.NodeAddress(h)] = h.Name
	}

	var findings []plan.Finding
	for _, h := range c.Hosts {
		f := hosts[h.Name]
		for _, a := range f.Addresses {
			// A host without a cluster ID is new.
			if other := hostByNodeAddress[a.String()]; other != "" && other != h.Name && f.Identity.Cluster == "" {
				findings = append(findings, plan.Finding{Host: h.Name, Severity: plan.Error,
					Message: "duplicate IP address: this host also has " + a.String() +
						", which is the node address of " + other,
					Remedy: "Set internalAddresses of " + other + " to an address that no other host has"})
			}
		}
	}
	return findings
}

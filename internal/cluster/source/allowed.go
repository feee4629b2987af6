package source

import (
	"net/netip"
	"slices"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
)

// maxReported limits how many addresses one host can add to the settings of others.
const maxReported = 64

// Allowed returns the source addresses that each of hosts may use: its internal addresses, then the stable addresses
// that it reports. The map observed holds the facts of all reachable hosts. An unreachable host keeps the addresses
// that control plane nodes have recorded for it.
func Allowed(c *cluster.Cluster, observed map[string]facts.Host, hosts []v1alpha1.Host) Addresses {
	if len(hosts) == 0 {
		return nil
	}

	records := Recorded(c, observed)
	allowed := Addresses{}
	owners := newOwners(c, observed, records)
	for _, h := range hosts {
		recorded := records.sources(h)
		additional := recorded
		if f, reachable := observed[h.Name]; reachable {
			// A host keeps a recorded address even if another host reports it too, so a false report cannot take it
			// away.
			additional = slices.DeleteFunc(stable(f), func(a netip.Addr) bool {
				return owners.claimedByOther(a, h.Name) && !slices.Contains(recorded, a)
			})
		} else if records.unrestricted(h) {
			// No addresses have been recorded for this unreachable host yet. Omit it from the result, which lets it use
			// any address until an apply reaches it.
			continue
		}

		// Drop repeated addresses, and those that the cluster file assigns to another host, an endpoint or a CIDR.
		internal := parse(h.InternalAddresses...)
		additional = slices.DeleteFunc(additional, func(a netip.Addr) bool {
			return slices.Contains(internal, a) || owners.reserved(a, h.Name)
		})
		slices.SortFunc(additional, netip.Addr.Compare)
		additional = slices.Compact(additional)
		allowed[h.Name] = append(internal, additional[:min(len(additional), maxReported)]...)
	}
	return allowed
}

// stable returns the addresses that a host reports, except temporary ones and virtual IPs.
func stable(f facts.Host) (list []netip.Addr) {
	for _, a := range f.Addresses {
		transient := slices.ContainsFunc(f.Interfaces,
			func(i facts.Interface) bool { return slices.Contains(i.Transient, a) })
		if !transient && a.IsGlobalUnicast() {
			list = append(list, canonical(a))
		}
	}
	return list
}

// parse returns the IP addresses among texts. The result is never nil.
func parse(texts ...string) []netip.Addr {
	list := []netip.Addr{}
	for _, text := range texts {
		if a, err := netip.ParseAddr(text); err == nil {
			list = append(list, canonical(a))
		}
	}
	return list
}

// owners records which host or network each address belongs to.
type owners struct {
	// configured maps an address to the hosts that have it in the cluster file, and claimed to the hosts that report it
	// or last reported it.
	configured, claimed map[netip.Addr][]string
	// shared are addresses that move between hosts, and ranges are the Pod and Service CIDRs.
	shared []netip.Addr
	ranges []netip.Prefix
}

// newOwners indexes the addresses that the cluster file assigns, and those that hosts claim. A reachable host claims
// the addresses in its observed facts, and an unreachable one those that control plane nodes have recorded for it.
func newOwners(c *cluster.Cluster, observed map[string]facts.Host, records Records) owners {
	o := owners{configured: map[netip.Addr][]string{}, claimed: map[netip.Addr][]string{},
		shared: parse(c.Endpoint.Address, c.Registry.Address)} // these addresses can move between hosts
	o.ranges = cluster.Prefixes(slices.Concat(c.Network.PodRanges, c.Network.ServiceRanges))
	for _, h := range c.Hosts {
		for _, a := range append(parse(h.InternalAddresses...), parse(h.Address)...) {
			o.configured[a] = append(o.configured[a], h.Name)
		}
		f, reachable := observed[h.Name]
		claims := f.Addresses
		if !reachable {
			claims = records.sources(h)
		}
		for _, a := range claims {
			o.claimed[canonical(a)] = append(o.claimed[canonical(a)], h.Name)
		}
	}
	return o
}

// reserved reports whether the cluster file assigns an address to something other than host.
func (o owners) reserved(a netip.Addr, host string) bool {
	return hasOther(o.configured[a], host) || slices.Contains(o.shared, a) ||
		slices.ContainsFunc(o.ranges, func(p netip.Prefix) bool { return p.Contains(a) })
}

func (o owners) claimedByOther(a netip.Addr, host string) bool { return hasOther(o.claimed[a], host) }

func hasOther(names []string, host string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return name != host })
}

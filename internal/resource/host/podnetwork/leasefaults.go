package podnetwork

import (
	"cmp"
	"maps"
	"math"
	"net/netip"
	"slices"
	"time"

	"github.com/kubewright/kubewright/internal/base/lists"
)

const (
	// leaseGrace is the age from which a lease without a sandbox counts as leaked. Runtimes list a sandbox only after
	// they have connected and started it.
	leaseGrace = 2 * time.Minute
	// toleratedLeaks is the number of leaked leases that need no repair while enough addresses are free. A power
	// failure usually leaves a few.
	toleratedLeaks = 10
)

// lease is a file of the host-local plugin.
type lease struct {
	holder   string // the sandbox ID; empty or incomplete if the file is damaged
	modified time.Time
}

// addressUser is a running sandbox with its own IP addresses.
type addressUser struct {
	id, pod   string
	created   int64
	addresses []netip.Addr
	detached  bool // it is no longer connected to the bridge
}

// leaseSurvey holds a node's leases, and the sandboxes that the runtime listed before and after they were read.
type leaseSurvey struct {
	now     time.Time
	leases  map[netip.Addr]lease
	running []addressUser   // the sandboxes that were ready both times
	known   map[string]bool // the IDs of all sandboxes that existed at either time
}

// LeaseFaults describes how a node's address leases differ from its Pods.
type LeaseFaults struct {
	// Leaked lists the addresses whose sandboxes do not exist. It is empty if there are too few to matter.
	Leaked []netip.Addr `json:"leaked,omitempty"`
	// Exhausted is the Pod CIDR in which leaked leases leave no address free, if any.
	Exhausted netip.Prefix `json:"exhausted,omitzero"`
	// Lost lists the running Pods whose address is not leased to them.
	Lost []PodAddress `json:"lost,omitempty"`
	// Duplicates lists the running Pods whose address belongs to an older Pod.
	Duplicates []PodAddress `json:"duplicates,omitempty"`
	// Detached lists the running Pods that are no longer connected to the node's bridge.
	Detached []PodAddress `json:"detached,omitempty"`
}

// PodAddress is an address of a running Pod.
type PodAddress struct {
	Address netip.Addr `json:"address"`
	Pod     string     `json:"pod"` // "shop/web-0"
	Sandbox string     `json:"sandbox"`
	// Owner is the older Pod that has the same address, if any.
	Owner string `json:"owner,omitempty"`
}

// consistent reports whether the leases and the sandboxes match, so that no Pod CIDR can reveal a fault.
func (s leaseSurvey) consistent() bool {
	for _, l := range s.leases {
		if !s.known[l.holder] {
			return false
		}
	}
	return !slices.ContainsFunc(s.running, func(u addressUser) bool {
		return u.detached ||
			slices.ContainsFunc(u.addresses, func(a netip.Addr) bool { return s.leases[a].holder != u.id })
	})
}

// recent reports whether the sandbox of a lease may still be starting. The clock may have been set back since.
func (s leaseSurvey) recent(a netip.Addr) bool {
	return s.now.Sub(s.leases[a].modified).Abs() < leaseGrace
}

// faults compares the leases with the sandboxes, given the node's Pod CIDRs.
func (s leaseSurvey) faults(ranges []netip.Prefix) LeaseFaults {
	var faults LeaseFaults
	owners := map[netip.Addr]string{} // the oldest Pod that uses each address
	oldestFirst := slices.SortedFunc(slices.Values(s.running), func(a, b addressUser) int {
		return cmp.Or(cmp.Compare(a.created, b.created), cmp.Compare(a.id, b.id))
	})
	for _, sandbox := range oldestFirst {
		if sandbox.detached {
			faults.Detached = append(faults.Detached, PodAddress{Address: sandbox.addresses[0], Pod: sandbox.pod,
				Sandbox: sandbox.id})
		}

		for _, a := range sandbox.addresses {
			use := PodAddress{Address: a, Pod: sandbox.pod, Sandbox: sandbox.id, Owner: owners[a]}
			owners[a] = cmp.Or(use.Owner, sandbox.pod)
			switch {
			case !within(ranges, a): // PodAddresses replaces this Pod
			case use.Owner != "": // an older Pod has the same address
				faults.Duplicates = append(faults.Duplicates, use)
			case s.leases[a].holder != sandbox.id:
				faults.Lost = append(faults.Lost, use)
			}
		}
	}

	faults.Leaked, faults.Exhausted = s.leaks(ranges, owners)
	return faults
}

// leaks returns the unused leases that need to be freed. If they exhaust one of the Pod CIDRs, it returns all of them
// and that CIDR. Otherwise it returns the old ones, but only if there are many or they outnumber the free addresses of
// a CIDR. owners maps each address that is in use to its Pod.
func (s leaseSurvey) leaks(ranges []netip.Prefix, owners map[netip.Addr]string) (
	leaked []netip.Addr, exhausted netip.Prefix,
) {
	leased := slices.SortedFunc(maps.Keys(s.leases), netip.Addr.Compare)
	unused := slices.DeleteFunc(slices.Clone(leased), func(a netip.Addr) bool {
		return s.known[s.leases[a].holder] || owners[a] != ""
	})
	oldUnused := slices.DeleteFunc(slices.Clone(unused), s.recent)
	for _, r := range ranges {
		switch free := assignable(r) - countAssignable(r, leased); {
		case free <= 0 && countAssignable(r, unused) > 0:
			return unused, r
		case free < countAssignable(r, oldUnused), len(oldUnused) > toleratedLeaks:
			leaked = oldUnused
		}
	}
	return leaked, netip.Prefix{}
}

// assignable returns the number of addresses that host-local can lease in a CIDR. It reserves the first address, the
// gateway's and IPv4's broadcast address.
func assignable(r netip.Prefix) int {
	switch bits := r.Addr().BitLen() - r.Bits(); {
	case bits > 30:
		return math.MaxInt32
	case r.Addr().Is4():
		return 1<<bits - 3
	default:
		return 1<<bits - 2
	}
}

// countAssignable returns how many of the addresses host-local could have leased in a CIDR.
func countAssignable(r netip.Prefix, addresses []netip.Addr) int {
	return lists.Count(addresses, func(a netip.Addr) bool {
		return r.Contains(a) && r.Addr().Next().Less(a) && (a.Is6() || r.Contains(a.Next()))
	})
}

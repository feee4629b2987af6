package draft

import (
	"cmp"
	"fmt"

	"github.com/kubewright/kubewright/api/v1alpha1"
)

// size returns the number of machines in a host entry. An invalid range counts as one, and File reports it.
func (h Host) size() int {
	addresses, _ := v1alpha1.Addresses(h.Address)
	return max(1, len(addresses))
}

// CountMachines returns the number of machines in hosts, with ranges expanded.
func CountMachines(hosts []Host) int {
	n := 0
	for _, h := range hosts {
		n += h.size()
	}
	return n
}

// cut splits a range into its first n machines and the rest. It returns the entry unchanged if it cannot be split
// there.
func (h Host) cut(n int) []Host {
	size := h.size()
	if names, _ := v1alpha1.Names(h.Name); n <= 0 || n >= size || (h.Name != "" && len(names) != size) {
		return []Host{h}
	}
	part := func(i, j int) Host { // both ranges are valid
		p := h
		p.Name, _ = v1alpha1.PartOfNames(h.Name, i, j)
		p.Address, _ = v1alpha1.PartOfAddresses(h.Address, i, j)
		return p
	}
	return []Host{part(0, n), part(n, size)}
}

// ByMachines converts an Input whose ControlPlanes counts machines into one for File, which counts a range as one
// entry. It splits a range that spans both control plane nodes and other hosts.
func ByMachines(in Input) (Input, error) {
	machines := CountMachines(in.Hosts)
	planesToPlace, _ := Split(machines)
	planesToPlace = cmp.Or(in.ControlPlanes, planesToPlace)
	if planesToPlace < 0 || planesToPlace > machines {
		return in, tooMany(machines, planesToPlace)
	}

	// Rebuild the list, and count the entries until all control plane machines are placed.
	hosts := in.Hosts
	in.Hosts = nil
	in.ControlPlanes = 0
	for _, h := range hosts {
		for _, part := range h.cut(planesToPlace) {
			if planesToPlace > 0 {
				in.ControlPlanes++
			}
			in.Hosts = append(in.Hosts, part)
			planesToPlace -= part.size()
		}
	}
	return in, nil
}

func tooMany(hosts, planes int) error {
	return fmt.Errorf("cannot have %d control plane nodes with %d hosts", planes, hosts)
}

// byRole returns a name such as w3, or w[3-7] for a range, and the names that it expands to.
func byRole(role string, first, size int) (string, []string) {
	name := fmt.Sprintf("%s%d", role, first)
	if size > 1 {
		name = fmt.Sprintf("%s[%d-%d]", role, first, first+size-1)
	}
	names, _ := v1alpha1.Names(name) // always valid
	return name, names
}

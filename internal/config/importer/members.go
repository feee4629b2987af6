package importer

import (
	"slices"
	"strings"
)

// maxMembers is the largest number of etcd members that a cluster file allows.
const maxMembers = 7

// hosts returns the hosts that will be written.
func (c *conversion) hosts() []*field {
	return slices.DeleteFunc(slices.Clone(c.file.at("hosts").kids), func(h *field) bool { return !h.isSet() })
}

func (c *conversion) hostsWith(role string) []*field {
	return slices.DeleteFunc(c.hosts(), func(h *field) bool { return !hasRole(h, role) })
}

// hostAt returns the host with the given name or address, or nil.
func (c *conversion) hostAt(address string) *field {
	for _, h := range c.hosts() {
		if address != "" && (h.at("name").String() == address || h.at("address").String() == address ||
			h.at("internalAddresses").byName[address] != nil) {
			return h
		}
	}
	return nil
}

// fitEtcdMembers reduces the etcd members to 1, 3, 5 or 7. Other installers allow an even number, which tolerates no
// more failures than one member fewer.
func (c *conversion) fitEtcdMembers() {
	members := c.hostsWith("etcd")
	if c.file.at("etcd.external").isSet() {
		for _, h := range members {
			removeEtcdRole(h, "etcd is external, so no host runs it")
		}
		return
	}
	if len(members) == 0 {
		members = c.hostsWith("control-plane") // by default, these run etcd
	}

	largestOdd := len(members) - 1 + len(members)%2
	keepCount := min(largestOdd, maxMembers)
	if keepCount <= 0 || keepCount == len(members) {
		return
	}

	// Dedicated etcd hosts keep the role first, because they would otherwise leave the cluster.
	rank := func(h *field) int {
		switch {
		case hasRole(h, "control-plane"):
			return 1
		case hasRole(h, "worker"):
			return 2
		}
		return 0
	}

	slices.SortStableFunc(members, func(a, b *field) int { return rank(a) - rank(b) })
	for _, h := range members[:keepCount] {
		h.setAll("roles=etcd")
	}

	var dropped []string
	for _, h := range members[keepCount:] {
		dropped = append(dropped, h.at("name").String())
		removeEtcdRole(h, "etcd needs 1, 3, 5 or 7 members, so this host does not run it")
	}

	c.note("etcd runs on %d of the source's %d etcd hosts, and not on %s: it needs 1, 3, 5 or 7 members, because an "+
		"even number tolerates no more failures than one fewer. To choose other hosts, move the role etcd.",
		keepCount, len(members), strings.Join(dropped, ", "))
}

// removeEtcdRole removes the role etcd from a host, and the host itself if it has no other role.
func removeEtcdRole(h *field, reason string) {
	if h.at("roles").child("etcd").remove(reason); !h.at("roles").isSet() {
		h.discard(NotCarried, reason+"; it has no other role and was left out")
	}
}

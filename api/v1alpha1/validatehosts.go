package v1alpha1

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"net/netip"
	"slices"
	"strings"
)

// checkHosts validates the entries of hosts, and expands their ranges into v.hosts. For each host, it records the path
// of its entry in v.fields.
func (v *validation) checkHosts(c *Cluster) {
	if len(c.Hosts) == 0 {
		v.wrongOrMissing("hosts", "", "at least one host")
		v.hostsIncomplete = true
		return
	}

	taken := takenByHosts{names: map[string]string{}, addresses: map[string]string{}}
	hostsPerRole := map[Role]int{}
	for i, entry := range c.Hosts {
		field := fmt.Sprintf("hosts[%d]", i)
		v.checkRoles(field, entry.Roles)
		v.checkSSH(field+".ssh", entry.SSH)
		v.checkLabels(field+".labels", entry.Labels)
		v.checkTaints(field+".taints", entry.Taints)

		for _, host := range v.expandHost(field, entry) {
			v.checkHostIsUnique(field, host, c.SSH, taken)
			for _, r := range host.Roles {
				hostsPerRole[r]++
			}
			v.hosts = append(v.hosts, host)
			v.fields = append(v.fields, field)
		}

		v.hostsIncomplete = v.hostsIncomplete || v.hasProblem(field+".name") || v.hasProblem(field+".roles")
	}

	v.checkMembers(c)
	v.checkStandalone(c, hostsPerRole)
}

// takenByHosts holds the names and addresses of the hosts that were checked so far.
type takenByHosts struct {
	names     map[string]string // the field that defines the host, by host name
	addresses map[string]string // the host's name, by address
}

// checkHostIsUnique rejects a name or address that an earlier host has, and adds those of h to taken.
func (v *validation) checkHostIsUnique(field string, h Host, ssh SSH, taken takenByHosts) {
	if other, exists := taken.names[h.Name]; exists {
		v.reject(field+".name", "a unique name", "%s is already the name of %s", h.Name, other)
	}
	taken.names[h.Name] = field

	for subfield, address := range h.addressKeys(ssh) {
		if other, exists := taken.addresses[address]; exists && other != h.Name {
			v.reject(field+"."+subfield, "a unique address", "%s has address %s, which %s also uses", h.Name,
				strings.Fields(address)[0], other)
		}
		taken.addresses[address] = h.Name
	}
}

// addressKeys iterates over the addresses that must be unique to this host: its SSH target and its internal addresses.
// It yields the field that sets the address, and a key that no other host may have. A key is the address followed by a
// suffix, so that hosts may share an SSH address if their ports or bastions differ. defaults holds the top-level SSH
// settings.
func (h Host) addressKeys(defaults SSH) iter.Seq2[string, string] {
	return func(yield func(field, key string) bool) {
		port := cmp.Or(h.SSH.Port, defaults.Port, 22)
		bastion := cmp.Or(h.SSH.Bastion, defaults.Bastion)
		if h.Address != "" && !yield("address", fmt.Sprintf("%s port %d through %s", h.Address, port, bastion)) {
			return
		}

		internal := h.InternalAddresses
		field := "internalAddresses"
		if len(internal) == 0 && h.Address != "" {
			internal = []string{h.Address}
			field = "address"
		}

		for _, a := range internal {
			if !yield(field, a+" inside") { // the suffix keeps these keys apart from SSH targets
				return
			}
		}
	}
}

// checkStandalone checks that standalone control plane hosts are not also workers, and that the cluster has a worker.
func (v *validation) checkStandalone(c *Cluster, hostsPerRole map[Role]int) {
	if !c.ControlPlane.Standalone {
		return
	}

	lastRejected := "" // the hosts of a range share one field path, which is rejected only once
	for i, h := range v.hosts {
		hasBothRoles := slices.Contains(h.Roles, ControlPlane) && slices.Contains(h.Roles, Worker)
		if hasBothRoles && v.fields[i] != lastRejected {
			lastRejected = v.fields[i]
			v.reject(lastRejected+".roles", "control-plane without worker, or no controlPlane.standalone",
				"%s cannot be a worker, because controlPlane.standalone gives it no Node object", h.Name)
		}
	}

	if lastRejected == "" && hostsPerRole[ControlPlane] > 0 && hostsPerRole[Worker] == 0 {
		v.reject("controlPlane.standalone", "at least one host with the role worker",
			"the cluster would have no nodes, because standalone control plane hosts have no Node objects")
	}
}

// checkRoles validates the roles of the host entry at field. For another installer's name of a role, such as master,
// the problem suggests the role to use.
func (v *validation) checkRoles(field string, roles []Role) {
	field += ".roles"
	if len(roles) == 0 {
		v.wrongOrMissing(field, "", "at least one of "+oneOfWords(roleNames()))
	}

	for i, r := range roles {
		at := fmt.Sprintf("%s[%d]", field, i)
		if r == "" {
			v.wrongOrMissing(at, "", oneOfWords(roleNames()))
		}
		if intended := intendedRole(r); intended != "" && intended != r {
			v.reject(at, string(intended), "%q is invalid", r)
		} else {
			oneOf(v, at, r, Roles...)
		}
		if slices.Contains(roles[:i], r) {
			v.reject(at, "", "%s is given twice", r)
		}
	}
}

func roleNames() []string {
	var names []string
	for _, r := range Roles {
		names = append(names, string(r))
	}
	return names
}

// expandHost expands a host entry, which may be a range. It records problems and returns the hosts that it could
// expand.
func (v *validation) expandHost(field string, h Host) []Host {
	names := v.expandNameField(field+".name", h.Name)
	v.expanded += len(names)
	if v.expanded > maxRange {
		v.reject(field+".name", fmt.Sprintf("at most %d", maxRange), "this entry brings the total to %d hosts", v.expanded)
		return nil
	}

	hosts := make([]Host, len(names))
	for i, n := range names {
		hosts[i] = h
		hosts[i].Name = n
		// These fields may hold ranges. assignHostAddresses gives each host its own entry of each range.
		hosts[i].Address = ""
		hosts[i].InternalAddresses = nil
		hosts[i].KubeletSANs = nil
	}
	v.assignHostAddresses(field, h, hosts)
	return hosts
}

// assignHostAddresses expands the address ranges of the host entry at field, and gives the nth address of each range to
// the nth of hosts. hosts is empty if the entry's name is invalid; the addresses are then only validated.
func (v *validation) assignHostAddresses(field string, entry Host, hosts []Host) {
	// assignAddresses expands a range of addresses, and calls set for each host with its address. It returns the
	// addresses, even if it cannot assign them because their number differs from the number of hosts.
	assignAddresses := func(field, value string, set func(h *Host, address string)) []string {
		addresses := v.expandAddressField(field, value)
		if addresses == nil || len(hosts) == 0 {
			return addresses
		}
		if len(addresses) != len(hosts) {
			v.reject(field, fmt.Sprintf("%d, one for each name", len(hosts)), "%q expands to %d addresses", value,
				len(addresses))
			return addresses
		}

		for i, a := range addresses {
			set(&hosts[i], a)
		}
		return addresses
	}

	assignAddresses(field+".address", entry.Address, func(h *Host, a string) { h.Address = a })
	for i, value := range entry.KubeletSANs {
		assignAddresses(fmt.Sprintf("%s.kubeletSANs[%d]", field, i), value,
			func(h *Host, a string) { h.KubeletSANs = append(h.KubeletSANs, a) })
	}

	familyTaken := map[bool]bool{} // the key is true for IPv4
	for i, value := range entry.InternalAddresses {
		at := fmt.Sprintf("%s.internalAddresses[%d]", field, i)
		expanded := assignAddresses(at, value,
			func(h *Host, a string) { h.InternalAddresses = append(h.InternalAddresses, a) })
		if len(expanded) == 0 {
			continue // the value is invalid, which is already recorded
		}

		ip, err := netip.ParseAddr(expanded[0]) // the first address stands for the whole range
		switch {
		case err != nil:
			v.reject(at, "an IP address", "%q is not an IP address", value)
		case familyTaken[ip.Is4()]:
			v.reject(at, "one address per IP family", "%q is a second address of the same IP family", value)
		default:
			familyTaken[ip.Is4()] = true
		}
	}
}

// expandNameField expands the name of a host, which may be a range, and validates each result. If the value is invalid,
// it records a problem and returns nil.
func (v *validation) expandNameField(field, value string) []string {
	const want = "a lowercase DNS name of at most 63 characters, or a range such as worker[001-200]"
	if value == "" {
		v.wrongOrMissing(field, "", want)
		return nil
	}
	list, err := expand(value)
	if err != nil {
		v.reject(field, want, "%v", err)
		return nil
	}

	for _, name := range list {
		// Linux allows 64 characters in a hostname, but the Kubernetes label that holds it allows only 63.
		if len(name) > 63 || !dnsName().MatchString(name) {
			v.reject(field, want, "%q is invalid", name)
			return nil
		}
	}
	return list
}

// expandAddressField expands an address, which may be a range, and returns IP addresses in their canonical form. If the
// value is invalid, it records a problem and returns nil.
func (v *validation) expandAddressField(field, value string) []string {
	const want = "an IP address, a range such as 192.0.2.[11-13], or a DNS name"
	if value == "" {
		v.wrongOrMissing(field, "", want)
		return nil
	}

	list, err := expandAddress(value)
	if err != nil {
		v.reject(field, want, "%v", err)
		return nil
	}

	for i, address := range list {
		ip, err := netip.ParseAddr(address)
		isHostIP := err == nil && ip.Zone() == "" && !ip.IsUnspecified() && !ip.IsMulticast()
		if isHostIP {
			list[i] = ip.Unmap().String()
			continue
		}

		// Anything else must be a DNS name or a Host in ~/.ssh/config. A mistyped IP address, such as 10.0.0.256, would
		// match the pattern for those.
		if len(address) > 253 || !hostAlias().MatchString(address) || hasOnlyDigitsAndDots(address) {
			v.reject(field, cmp.Or(hostAddressHint(field, address), want), "%q is invalid", address)
			return nil
		}
	}
	return list
}

func (v *validation) checkLabels(field string, labels map[string]string) {
	for _, name := range slices.Sorted(maps.Keys(labels)) {
		at := join(field, name)
		v.checkQualified(at, name)
		v.matches(at, labels[name], labelName, "at most 63 letters, digits, -, _ and ., starting and ending with a letter or digit")
	}
}

// checkQualified validates a label or taint key, which has the form [prefix/]name.
func (v *validation) checkQualified(field, name string) {
	prefix, short, found := strings.Cut(name, "/")
	if !found {
		prefix = ""
		short = name
	}
	if (found && (len(prefix) > 253 || !dnsName().MatchString(prefix))) || !labelName().MatchString(short) {
		v.reject(field, "[prefix/]name, where prefix is a DNS name and name has at most 63 letters, digits, -, _ and .",
			"%q is invalid", name)
	}
}

// checkTaints validates taints as Kubernetes does. Two taints may share a key only if their effects differ.
func (v *validation) checkTaints(field string, taints []Taint) {
	for i, t := range taints {
		at := fmt.Sprintf("%s[%d]", field, i)
		if t.Key == "" {
			v.wrongOrMissing(at+".key", "", "[prefix/]name")
		} else {
			v.checkQualified(at+".key", t.Key)
		}
		v.matches(at+".value", t.Value, labelName, "at most 63 letters, digits, -, _ and .")
		if t.Effect == "" {
			v.wrongOrMissing(at+".effect", "", "NoSchedule, PreferNoSchedule or NoExecute")
		}

		oneOf(v, at+".effect", t.Effect, NoSchedule, PreferNoSchedule, NoExecute)
		sameKeyAndEffect := func(other Taint) bool { return other.Key == t.Key && other.Effect == t.Effect }
		if t.Key != "" && slices.ContainsFunc(taints[:i], sameKeyAndEffect) {
			v.reject(at, "", "%s with this effect is given twice", t.Key)
		}
	}
}

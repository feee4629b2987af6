package draft

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"unicode"

	"github.com/docker/go-units"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/words"
)

// Minimum resources of a control plane node, the same as in kubeadm (ControlPlaneMem and ControlPlaneNumCPU in
// cmd/kubeadm/app/constants, v1.37).
const (
	minMemory = 1700 << 20 // bytes
	minCPUs   = 2
)

// maxName is the maximum length of a host name, which is the Kubernetes limit for the label value that holds it.
const maxName = 63

// IsName reports whether s is a valid host name.
func IsName(s string) bool {
	return len(s) <= maxName && len(validation.IsDNS1123Subdomain(s)) == 0
}

// tooSmall reports whether a host is known to have fewer resources than a control plane node needs.
func (h Host) tooSmall() bool {
	return h.Found != nil && (h.Found.Memory < minMemory || h.Found.CPUs < minCPUs)
}

// EnforcesSELinux reports whether a host is known to enforce SELinux.
func (h Host) EnforcesSELinux() bool {
	return h.Found != nil && h.Found.EnforcesSELinux()
}

// orderHosts moves hosts that are too small to the end, because the first hosts become control plane nodes. If any host
// has a name, the user's order is assumed to be deliberate and is kept.
func orderHosts(hosts []Host) []Host {
	list := slices.Clone(hosts)
	if !slices.ContainsFunc(list, func(h Host) bool { return h.Name != "" }) {
		slices.SortStableFunc(list, func(a, b Host) int {
			switch {
			case a.tooSmall() == b.tooSmall():
				return 0
			case a.tooSmall():
				return 1
			}
			return -1
		})
	}
	return list
}

// assignNames names the hosts that have no name. It uses the machine's own host name if that is unique, and otherwise a
// name based on the role.
func assignNames(hosts []Host, controlPlanes int) {
	taken := map[string]bool{}
	hostnameCount := map[string]int{}
	for _, h := range hosts {
		names, _ := v1alpha1.Names(h.Name) // Parse reports invalid names
		for _, name := range names {
			taken[name] = true
		}
		hostnameCount[h.hostname()]++
	}

	for i := range hosts {
		hostname := hosts[i].hostname()
		isUnique := hostname != "" && hostnameCount[hostname] == 1 && !taken[hostname]
		if hosts[i].Name == "" && isUnique {
			hosts[i].Name = hostname
			taken[hostname] = true
		}
	}

	controlPlanes = min(controlPlanes, len(hosts))
	nameByRole(hosts[:controlPlanes], "cp", taken)
	nameByRole(hosts[controlPlanes:], "w", taken)
}

// nameByRole gives each unnamed host the prefix and its position as a name, or the next number whose name is not taken.
// It adds the new names to taken.
func nameByRole(hosts []Host, prefix string, taken map[string]bool) {
	position := 1
	for i, h := range hosts {
		for number := position; hosts[i].Name == ""; number++ {
			pattern, names := byRole(prefix, number, h.size())
			if slices.ContainsFunc(names, func(name string) bool { return taken[name] }) {
				continue
			}
			hosts[i].Name = pattern
			for _, name := range names {
				taken[name] = true
			}
		}
		position += h.size()
	}
}

// hostname returns the machine's own host name. It returns "" if the host was not inspected, or its name is invalid or
// "localhost".
func (h Host) hostname() string {
	if h.Found == nil {
		return ""
	}
	name := strings.ToLower(h.Found.Hostname)
	if first, _, _ := strings.Cut(name, "."); first == "localhost" || !IsName(name) {
		return ""
	}
	return name
}

// internalAddresses returns, for each host, the internal address to write to the file, or "" if none is needed. One is
// needed if the given address is not on the host, as with NAT, or if the host is given by name and has several
// addresses. It chooses the IPv4 address on the default route, because Pods use IPv4 by default.
func internalAddresses(hosts []Host) []string {
	list := make([]string, len(hosts))
	hostsByAddress := map[string]int{}
	for i, h := range hosts {
		if h.Found == nil {
			continue
		}
		ipv4 := slices.DeleteFunc(slices.Clone(h.Found.Addresses), func(a netip.Addr) bool { return !a.Is4() })
		given, err := netip.ParseAddr(h.Address)
		givenIsOnHost := err == nil && slices.Contains(h.Found.Addresses, given.Unmap())
		nameIsUnambiguous := err != nil && len(ipv4) == 1
		if len(ipv4) == 0 || givenIsOnHost || nameIsUnambiguous {
			continue
		}
		list[i] = ipv4[0].String()
		hostsByAddress[list[i]]++
	}

	for i, a := range list {
		if hostsByAddress[a] > 1 { // a duplicate means that each host is behind its own NAT router
			list[i] = ""
		}
	}
	return list
}

// remarks returns the comment lines that describe a host. internal is the internal address written to the file, if any.
// moved is true if the host was listed first but is too small to be a control plane node.
func (h Host) remarks(internal string, controlPlane, moved bool) []string {
	var list []string
	if f := h.Found; f != nil {
		list = append(list, fmt.Sprintf("%s, Linux %s, %s, %s, %s of memory.",
			cmp.Or(f.OS.Name, "Unknown distribution"), f.Kernel, f.Arch, words.Count(f.CPUs, "CPU"),
			units.BytesSize(float64(f.Memory))))
		given, err := netip.ParseAddr(h.Address)
		givenAsIP := err == nil
		switch hostAddresses := f.AddressList(); {
		case givenAsIP && !slices.Contains(f.Addresses, given.Unmap()) && internal == "":
			list = append(list,
				fmt.Sprintf(
					"Set internalAddresses: %s is not assigned to this host, which has %s, so it is unknown "+
						"how other hosts can reach it.", h.Address, hostAddresses))
		case givenAsIP && internal != "":
			list = append(list, fmt.Sprintf("%s is not assigned to this host, which has %s.", h.Address, hostAddresses))
		case internal != "":
			list = append(list, fmt.Sprintf("This host has several addresses: %s.", hostAddresses))
		}
	}

	requirement := fmt.Sprintf("a control plane node needs %d CPUs and %s of memory", minCPUs,
		units.BytesSize(minMemory))
	switch {
	case controlPlane && h.tooSmall():
		list = append(list, "This host is too small: "+requirement+".")
	case moved:
		list = append(list, "This host was listed first, but is too small for the control plane: "+requirement+".")
	}

	if warning := h.Warning(); warning != "" {
		list = append(list, warning)
	}
	for i := range list {
		list[i] = oneLine(list[i])
	}
	return list
}

// Warning returns a sentence that explains why the host cannot be added to a cluster, or "" if no reason is known.
func (h Host) Warning() string {
	switch f := h.Found; {
	case h.Unreachable != "":
		return oneLine("Unreachable: " + h.Unreachable)
	case f == nil: // not inspected
	case f.Identity.Cluster != "":
		return oneLine(fmt.Sprintf("This host already belongs to cluster %s (%s); a new cluster needs fresh hosts.",
			f.Identity.ClusterName, f.Identity.Cluster))
	case len(f.Carries) > 0:
		return oneLine(fmt.Sprintf("This host already runs %s; a new cluster needs fresh hosts.", strings.Join(f.Carries, ", ")))
	}
	return ""
}

// oneLine makes text from a host safe for a one-line comment by collapsing whitespace and non-printable characters.
func oneLine(s string) string {
	return strings.Join(strings.FieldsFunc(s, func(r rune) bool { return unicode.IsSpace(r) || !unicode.IsPrint(r) }),
		" ")
}

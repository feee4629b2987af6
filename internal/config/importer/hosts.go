package importer

import (
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

var notInName = lazyRegexp(`[^a-z0-9.-]+`)

// dnsName converts a name into one that is valid in Kubernetes.
func dnsName(name string) string {
	return strings.Trim(notInName().ReplaceAllString(strings.ToLower(name), "-"), "-.")
}

func isIP(text string) bool { _, err := netip.ParseAddr(text); return err == nil }

// nodeName converts text to lower case and replaces underscores with hyphens. It returns "" if the result is still not
// a valid name, or if text is an IP address.
func nodeName(text string) string {
	if name := dnsName(text); !isIP(text) && name == strings.ReplaceAll(strings.ToLower(text), "_", "-") {
		return name
	}
	return ""
}

const renamedHosts = "Host names were changed to valid Node names: lower case, with hyphens for underscores."

// hostName sets the name of the host h from a source key, converted to a valid Node name.
func hostName(h *field, n *node) {
	switch text, ok := n.text(); {
	case !ok: // text has recorded the reason
	case nodeName(text) == "":
		n.refuse("not a valid host name, so the host is named after its address or role")
	default:
		h.at("name").set(nodeName(text), n)
		if nodeName(text) != text {
			h.at("name").note = renamedHosts
		}
	}
}

func internalAddresses(h *field, n *node) {
	for _, item := range n.items() {
		if text, _ := item.text(); isIP(text) {
			h.at("internalAddresses").take(item)
		} else {
			item.refuse("expected an IP address; set the host's internalAddresses")
		}
	}
}

// taints converts taints that are given as objects or as strings such as key=value:NoSchedule.
func taints(h *field, n *node) {
	for _, item := range n.items() {
		taint := h.at("taints").next()
		if item.kind == mapping {
			apply(taint, item, rule{"key", to("key")}, rule{"value", to("value")}, rule{"effect", to("effect")})
		} else if text, ok := item.text(); ok && text != "" {
			pair, effect, _ := strings.Cut(text, ":")
			key, value, _ := strings.Cut(pair, "=")
			taint.at("key").set(key, item)
			taint.at("effect").set(effect, item)
			if value != "" {
				taint.at("value").set(value, item)
			}
		}
	}
}

// bastion sets ssh.bastion from an address, a user and a port. Any of them may be nil.
func bastion(f *field, address, user, port *node) {
	text, _ := address.text()
	if text == "" {
		return
	}

	from := []*node{address}
	if isIP(text) && strings.Contains(text, ":") {
		text = "[" + text + "]"
	}
	if name, _ := user.text(); name != "" {
		text = name + "@" + text
		from = append(from, user)
	}
	if number, _ := port.text(); number != "" {
		text = text + ":" + number
		from = append(from, port)
	}
	f.at("ssh.bastion").set(text, from...)
}

func bastionSection(f *field, n *node) {
	bastion(f, n.get("address"), n.get("user"), n.get("port"))
	apply(f, n, rule{"ssh_* keyPath", notCarried(bastionKey)})
}

// roleGroup maps a group of hosts in the source to a role in the cluster file.
type roleGroup struct{ group, role string }

func hasRole(h *field, role string) bool { return h.at("roles").child(role).isSet() }

// chooseClusterWide chooses the cluster-wide value of a per-host setting. perHost holds each host's definition, or nil.
// The setting must be defined for all hosts of at least one role, and the most common value wins. chooseClusterWide
// returns the definitions that have the winning value and calls lose for the others.
func (c *conversion) chooseClusterWide(hosts []*field, perHost []*node, lose func(n *node, why string)) []*node {
	var definitions []*node // hosts may share one
	values := map[*node]string{}
	votes := map[string]int{}
	for _, n := range perHost {
		if n == nil {
			continue
		}
		if _, known := values[n]; !known {
			values[n] = n.fingerprint()
			definitions = append(definitions, n)
		}
		votes[values[n]]++
	}

	winner := slices.MaxFunc(definitions, func(a, b *node) int { return votes[values[a]] - votes[values[b]] })
	coverage := coverageOf(hosts, perHost)
	return slices.DeleteFunc(definitions, func(n *node) bool {
		if !coverage.coversAnyRole() {
			lose(n, "set for only some hosts, but this setting is cluster-wide in the cluster file")
			return true
		}
		if values[n] != values[winner] {
			lose(n, "other hosts have a different value, but this setting is cluster-wide in the cluster file")
			return true
		}

		if coverage.missesAffectedHosts(n.name) {
			c.note("%s is set only for hosts with some roles; the imported value applies to all hosts.", n.name)
		}
		return false
	})
}

// roleCoverage records for which roles a per-host setting is defined.
type roleCoverage struct {
	exists     map[string]bool // a host has the role
	incomplete map[string]bool // a host with the role lacks the setting
}

// coverageOf returns which roles exist, and which of them have a host that lacks a setting. perHost[i] is the
// definition of that setting for hosts[i], or nil.
func coverageOf(hosts []*field, perHost []*node) roleCoverage {
	coverage := roleCoverage{exists: map[string]bool{}, incomplete: map[string]bool{}}
	for i, n := range perHost {
		for _, role := range hosts[i].at("roles").kids {
			if !role.isSet() {
				continue
			}
			coverage.exists[role.name] = true
			if n == nil {
				coverage.incomplete[role.name] = true
			}
		}
	}
	return coverage
}

// coversAnyRole reports whether all hosts of at least one role have the setting.
func (r roleCoverage) coversAnyRole() bool {
	return slices.ContainsFunc([]string{"control-plane", "worker", "etcd"},
		func(role string) bool { return r.exists[role] && !r.incomplete[role] })
}

// missesAffectedHosts reports whether a host lacks a setting that would affect it, judging by the setting's name.
func (r roleCoverage) missesAffectedHosts(setting string) bool {
	affectsControlPlane := !strings.HasPrefix(setting, "etcd")
	affectsWorkers := strings.Contains(setting, "kubelet")
	return (affectsControlPlane && r.incomplete["control-plane"]) || (affectsWorkers && r.incomplete["worker"])
}

// fingerprint returns a string that is equal for nodes with equal content.
func (n *node) fingerprint() string {
	if n == nil {
		return ""
	}
	parts := []string{strconv.Quote(n.name), strconv.Quote(n.raw)}
	for _, k := range n.kids {
		parts = append(parts, k.fingerprint())
	}
	return "(" + strings.Join(parts, " ") + ")"
}

// hostsFromFlags adds the hosts from --control-plane and --worker to the cluster file.
func (c *conversion) hostsFromFlags() {
	for i, given := range slices.Concat(c.ControlPlanes, c.Workers) {
		h := c.file.at("hosts").child(given.Address)
		h.at("address").set(given.Address)
		if given.Name != "" {
			h.at("name").set(given.Name)
		}
		if given.User != "" {
			h.at("ssh.user").set(given.User)
		}
		if given.Port != 0 {
			h.at("ssh.port").set(strconv.Itoa(given.Port))
		}

		if i < len(c.ControlPlanes) {
			h.setAll("roles=control-plane")
		} else {
			h.setAll("roles=worker")
		}
	}
}

// finishHosts names the hosts that have no name, and moves SSH settings that all hosts share to the top level.
func (c *conversion) finishHosts() {
	hosts := c.hosts()
	for _, h := range hosts {
		address := h.at("address")
		internal := h.at("internalAddresses").kids
		// An internal address that only repeats the host's address need not be written.
		if len(internal) == 1 && internal[0].value == address.value {
			address.absorb(internal[0])
		}
		// --user overrides a user from the source, but not one that --control-plane or --worker gave this host.
		if c.User != "" && len(h.at("ssh.user").from) > 0 {
			h.at("ssh.user").remove("overridden on the command line")
		}
	}
	nameUnnamedHosts(hosts)

	if c.User != "" {
		c.file.at("ssh.user").set(c.User)
	}
	for _, path := range []string{"ssh.user", "ssh.port", "ssh.key", "ssh.bastion"} {
		c.moveToTopLevel(hosts, path)
	}

	for _, section := range append(hosts, c.file) {
		key := section.at("ssh.key")
		isRelative := strings.IndexAny(key.String(), "/~") != 0
		if isRelative { // the note is shown only if the key is set
			key.note = "An SSH key path is relative. Kubewright resolves it relative to the cluster file."
		}
	}
}

// nameUnnamedHosts names each host without a name after its address if that is a valid name, or else after its role.
func nameUnnamedHosts(hosts []*field) {
	taken := map[string]bool{}
	for _, h := range hosts {
		taken[h.at("name").String()] = true
	}

	lastNumber := map[string]int{} // by prefix
	for _, h := range hosts {
		name := h.at("name")
		if fromAddress := nodeName(h.at("address").String()); !name.isSet() && fromAddress != "" {
			name.set(fromAddress)
		}

		for !name.isSet() {
			prefix := namePrefix(h)
			lastNumber[prefix]++
			if candidate := prefix + strconv.Itoa(lastNumber[prefix]); !taken[candidate] {
				name.set(candidate)
				name.note = "Hosts without a name were named after their role. The name becomes the machine's host " +
					"name and its Node name, so change it now if it matters."
			}
		}
	}
}

// namePrefix returns the prefix for a host that is named after its role.
func namePrefix(h *field) string {
	switch {
	case hasRole(h, "control-plane"):
		return "cp"
	case hasRole(h, "etcd"):
		return "etcd"
	}
	return "worker"
}

// moveToTopLevel moves the hosts' setting at path to the top level, if all hosts have the same value and the top level
// has no other.
func (c *conversion) moveToTopLevel(hosts []*field, path string) {
	top := c.file.at(path)
	differs := func(h *field) bool {
		value := h.at(path).value
		return value != hosts[0].at(path).value || (top.isSet() && value != top.value)
	}
	if slices.ContainsFunc(hosts, differs) {
		return
	}

	for _, h := range hosts {
		if setting := h.at(path); setting.isSet() {
			top.absorb(setting)
		}
	}
}

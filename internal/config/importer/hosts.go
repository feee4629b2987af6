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

func hostName(h *field, n *node) {
	switch text, ok := n.text(); {
	case !ok:
	case nodeName(text) == "":
		n.refuse("not a valid host name, so the host is named after its address or role")
	default:
		if h.at("name").set(nodeName(text), n); nodeName(text) != text {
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
		t := h.at("taints").next()
		if item.kind == mapping {
			apply(t, item, rule{"key", to("key")}, rule{"value", to("value")}, rule{"effect", to("effect")})
		} else if text, ok := item.text(); ok && text != "" {
			pair, effect, _ := strings.Cut(text, ":")
			key, value, _ := strings.Cut(pair, "=")
			t.at("key").set(key, item)
			t.at("effect").set(effect, item)
			if value != "" {
				t.at("value").set(value, item)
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

func hasRole(h *field, role string) bool { return h.at("roles").child(role).isSet() }

// shared chooses the cluster-wide value of a per-host setting. of holds each host's definition, or nil. The setting
// must be defined for all hosts of at least one role, and the most common value wins. shared returns the definitions
// that have the winning value and calls lose for the others.
func (c *conversion) shared(hosts []*field, of []*node, lose func(n *node, why string)) []*node {
	var all []*node
	values := map[*node]string{}
	votes := map[string]int{}
	has := map[string]bool{}
	lacks := map[string]bool{}
	for i, n := range of {
		for _, role := range hosts[i].at("roles").kids {
			if role.isSet() {
				has[role.name] = true
				lacks[role.name] = lacks[role.name] || n == nil
			}
		}

		if _, seen := values[n]; n != nil && !seen {
			values[n] = n.fingerprint()
			all = append(all, n)
		}
		if n != nil {
			votes[values[n]]++
		}
	}

	whole := slices.ContainsFunc([]string{"control-plane", "worker", "etcd"},
		func(role string) bool { return has[role] && !lacks[role] })
	winner := slices.MaxFunc(all, func(a, b *node) int { return votes[values[a]] - votes[values[b]] })
	return slices.DeleteFunc(all, func(n *node) bool {
		switch {
		case !whole:
			lose(n, "set for only some hosts, but this setting is cluster-wide in the cluster file")
		case values[n] != values[winner]:
			lose(n, "other hosts have a different value, but this setting is cluster-wide in the cluster file")
		default:
			if (lacks["control-plane"] && !strings.HasPrefix(n.name, "etcd")) ||
				(lacks["worker"] && strings.Contains(n.name, "kubelet")) {
				c.note("%s is set only for hosts with some roles; the imported value applies to all hosts.", n.name)
			}
			return false
		}
		return true
	})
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

func (c *conversion) hostsFromFlags() {
	for i, given := range slices.Concat(c.ControlPlanes, c.Workers) {
		h := c.file.at("hosts").child(given.Address)
		if h.at("address").set(given.Address); given.Name != "" {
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
	taken := map[string]bool{}
	numbers := map[string]int{}
	for _, h := range hosts {
		taken[h.at("name").String()] = true
	}

	for _, h := range hosts {
		name := h.at("name")
		address := h.at("address")
		internal := h.at("internalAddresses")
		if len(internal.kids) == 1 && internal.kids[0].value == address.value {
			address.absorb(internal.kids[0])
		}
		if c.User != "" && len(h.at("ssh.user").from) > 0 { // keep a user that a flag set for this host
			h.at("ssh.user").remove("overridden on the command line")
		}
		if !name.isSet() && nodeName(address.String()) != "" {
			name.set(nodeName(address.String()))
		}

		for !name.isSet() {
			role := "worker"
			if hasRole(h, "control-plane") {
				role = "cp"
			} else if hasRole(h, "etcd") {
				role = "etcd"
			}
			numbers[role]++
			if !taken[role+strconv.Itoa(numbers[role])] {
				name.set(role + strconv.Itoa(numbers[role]))
				name.note = "Hosts without a name were named after their role. The name becomes the machine's host " +
					"name and its Node name, so change it now if it matters."
			}
		}
	}

	if c.User != "" {
		c.file.at("ssh.user").set(c.User)
	}

	for _, path := range []string{"ssh.user", "ssh.port", "ssh.key", "ssh.bastion"} {
		all := c.file.at(path)
		same := !slices.ContainsFunc(hosts, func(h *field) bool {
			return h.at(path).value != hosts[0].at(path).value || (all.isSet() && h.at(path).value != all.value)
		})
		for _, h := range append(hosts, c.file) {
			f := h.at(path)
			if same && h != c.file && f.isSet() {
				all.absorb(f)
			}
			if path == "ssh.key" && strings.IndexAny(f.String(), "/~") != 0 {
				f.note = "An SSH key path is relative. Kubewright resolves it relative to the cluster file."
			}
		}
	}
}

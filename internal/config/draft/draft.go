// Package draft generates initial cluster files. A file is either short, with common settings and comments on what
// users may want to change, or lists every available field. The package only formats its input, which may include facts
// gathered from hosts, and does no I/O.
package draft

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/api/v1alpha1/schema"
	"github.com/kubewright/kubewright/internal/base/quorum"
	"github.com/kubewright/kubewright/internal/cluster/facts"
)

// Host is a machine, or a range of machines, to list in the file. A host without a name gets its own host name, if it
// was inspected, or otherwise a name based on its role.
type Host struct {
	Name, Address string
	// User and Port are the SSH settings of this host, if they differ from the common ones.
	User string
	Port int
	// Argument is the command-line argument that the host came from, for use in messages. It may be empty.
	Argument string
	// Found holds the facts gathered from the host. It is nil if the host was not inspected or is unreachable.
	Found *facts.Host
	// Unreachable is the reason why the host could not be reached. It is empty if the host was reached or not
	// inspected.
	Unreachable string
}

// Input describes the cluster to generate a file for.
type Input struct {
	Name string
	// Version is the Kubernetes version. It may be empty.
	Version string
	// User and Key are the SSH settings for all hosts. They may be empty.
	User, Key string
	Hosts     []Host
	// ControlPlanes is the number of Hosts entries that are control plane nodes, counting a range as one entry. If it
	// is 0, Split decides.
	ControlPlanes int
	// EtcdHosts is the number of entries after the control plane nodes that are dedicated etcd hosts. If it is 0, etcd
	// runs on the control plane nodes.
	EtcdHosts int
	// Network and Kubelet are written to the file's sections of the same name. They may be empty.
	Network v1alpha1.Network
	Kubelet v1alpha1.Kubelet
	// Full appends all other fields as comments, each with its description and default.
	Full bool
	// Examples appends the optional add-ons, a manifest and a chart as comments. Full takes precedence.
	Examples bool

	// networkChart is empty unless SetNetwork selected a chart.
	networkChart NetworkChart
}

// Split returns the number of control plane nodes for a cluster with the given number of hosts, and whether they are
// also workers. With three or more hosts there are three control plane nodes, so that one can fail. They are also
// workers if no other hosts remain.
func Split(hosts int) (controlPlanes int, alsoWorkers bool) {
	switch {
	case hosts >= 4:
		return 3, false
	case hosts == 3:
		return 3, true
	default:
		return 1, hosts == 1
	}
}

// File generates a cluster file. For inspected hosts it adds a comment that describes them, and internalAddresses where
// necessary. The result is validated, and invalid input is reported as a v1alpha1.InvalidError.
func File(in Input) (string, error) {
	if len(in.Hosts) == 0 {
		return "", errors.New("a cluster needs at least one host")
	}

	planes, workers := Split(len(in.Hosts))
	if in.ControlPlanes != 0 {
		planes = in.ControlPlanes
		workers = in.ControlPlanes == len(in.Hosts)
	}
	if planes < 0 || planes > len(in.Hosts) {
		return "", tooMany(len(in.Hosts), planes)
	}

	hosts := orderHosts(in.Hosts)
	assignNames(hosts, planes)
	inside := internalAddresses(hosts)
	var b strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	line("# Kubewright cluster file. \"kubewright explain\" describes all fields,")
	line("# \"kubewright validate\" checks this file, \"kubewright plan\" previews changes.")
	line("apiVersion: %s\nkind: %s", v1alpha1.APIVersion, v1alpha1.Kind)
	line("# endpoint.name defaults to api.NAME.internal and is fixed at creation.")
	line("name: %s", quoted(in.Name))
	if in.Version != "" {
		line("# To upgrade, change this version and apply.")
		line("kubernetesVersion: %s", in.Version)
	}

	common := commonLogin(in)
	if common != (v1alpha1.SSH{}) {
		line("ssh: %s", login(common))
	} else {
		line("# SSH logins use the settings in ~/.ssh/config, or the user root. Any user with")
		line("# sudo rights also works.")
		line("#ssh: {user: root, key: ~/.ssh/id_ed25519}")
	}

	line("hosts:")
	switch n := CountMachines(hosts[:planes]); {
	case in.EtcdHosts > 0:
		line("# With etcd on other hosts, %d control plane nodes tolerate the loss of %d.", n, n-1)
	case n == 1:
		line("# One control plane node: while it is down, the cluster cannot be changed.")
		line("# Three control plane nodes tolerate the loss of one.")
	case n == 2:
		line("# Two control plane nodes are worse than one: losing either breaks etcd quorum.")
	default:
		line("# %d control plane nodes tolerate the loss of %d.", n, quorum.Tolerance(n))
	}

	if workers {
		line("# The control plane also runs your workloads, as there are no other hosts.")
	}

	for i, h := range hosts {
		carriesEtcd := i >= planes && i < planes+in.EtcdHosts
		switch {
		case carriesEtcd && i == planes:
			n := CountMachines(hosts[planes : planes+in.EtcdHosts])
			line("# %d etcd members tolerate the loss of %d.", n, quorum.Tolerance(n))
		case i == planes && CountMachines(hosts) == len(hosts):
			line("# Ranges work too: {name: \"w[4-9]\", address: \"198.51.100.[4-9]\", roles: [worker]}")
		}

		moved := i >= planes && slices.ContainsFunc(in.Hosts[:planes],
			func(o Host) bool { return o.Address == h.Address })
		for _, r := range h.remarks(inside[i], i < planes, moved) {
			line("# %s", r)
		}

		roles := "worker"
		more := ""
		switch {
		case i < planes && workers:
			roles = "control-plane, worker"
		case i < planes:
			roles = "control-plane"
		case carriesEtcd:
			roles = "etcd"
		}

		if inside[i] != "" {
			more = ", internalAddresses: [" + quoted(inside[i]) + "]"
		}
		if own := h.ownLogin(common); own != (v1alpha1.SSH{}) {
			more += ", ssh: " + login(own)
		}
		line("- {name: %s, address: %s%s, roles: [%s]}", quoted(h.Name), quoted(h.Address), more, roles)
	}

	if len(in.Network.PodRanges) == 0 && usesIPv6(hosts, inside) {
		line("# IPv6 hosts get IPv6 Pod and Service CIDRs. These are fixed at creation.")
		in.Network.PodRanges = []string{"fd00:10:244::/56"}
		in.Network.ServiceRanges = []string{"fd00:10:96::/112"}
	}

	settings, err := toJSONObject(struct {
		Network v1alpha1.Network `json:"network"`
		Kubelet v1alpha1.Kubelet `json:"kubelet"`
	}{in.Network, in.Kubelet})
	if err != nil {
		return "", err
	}

	present := []string{"apiVersion", "kind", "name", "hosts", "kubernetesVersion", "ssh"}
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		if text := InLine(settings[name]); text != "" {
			line("%s: %s", name, text)
			present = append(present, name)
		}
	}

	c, err := v1alpha1.Parse("cluster.yaml", []byte(b.String()))
	if err != nil {
		return "", err
	}

	if in.networkChart != "" {
		section, err := in.networkChart.Section(c)
		if err != nil {
			return "", err
		}
		b.WriteString(section)
		present = append(present, "charts")
	}

	if in.Full {
		rest, err := remainingFields(c, present)
		if err != nil {
			return "", err
		}
		b.WriteString("\n" + rest)
	} else if in.Examples {
		b.WriteString("\n" + examples(c))
		if in.networkChart == "" {
			b.WriteString(chartExample)
		}
	}
	return b.String(), nil
}

// usesIPv6 reports whether the hosts communicate over IPv6, judging by the first host with a known IP address.
func usesIPv6(hosts []Host, inside []string) bool {
	for i, h := range hosts {
		addresses, _ := v1alpha1.Addresses(cmp.Or(inside[i], h.Address)) // Parse reports invalid addresses
		for _, address := range addresses {
			if a, err := netip.ParseAddr(address); err == nil {
				return a.Unmap().Is6()
			}
		}
		if h.Found != nil && len(h.Found.Addresses) > 0 {
			return !slices.ContainsFunc(h.Found.Addresses, netip.Addr.Is4)
		}
	}
	return false
}

// toJSONObject converts a section of the file to its generic JSON representation.
func toJSONObject(v any) (fields map[string]any, err error) {
	content, err := json.Marshal(v)
	if err == nil {
		err = json.Unmarshal(content, &fields)
	}
	return fields, err
}

// InLine formats a JSON value as single-line YAML, omitting empty objects. It returns "" if nothing remains.
func InLine(v any) string {
	var parts []string
	switch v := v.(type) {
	case map[string]any:
		for _, name := range slices.Sorted(maps.Keys(v)) {
			if text := InLine(v[name]); text != "" {
				parts = append(parts, name+": "+text)
			}
		}
		if len(parts) == 0 {
			return ""
		}
		return "{" + strings.Join(parts, ", ") + "}"
	case []any:
		for _, item := range v {
			parts = append(parts, InLine(item))
		}
		return "[" + strings.Join(parts, ", ") + "]"
	case string:
		return quoted(v)
	}
	text, _ := json.Marshal(v) // a number or a boolean
	return string(text)
}

// quoted formats a string for single-line YAML, adding quotes only where they are needed.
func quoted(s string) string {
	b, err := yaml.Marshal(s)
	// these need quotes inside { }
	if err != nil || strings.ContainsAny(s, ",[]{}?\n") || strings.HasPrefix(s, ":") {
		return fmt.Sprintf("%q", s)
	}
	return strings.TrimSpace(string(b))
}

// remainingFields formats all top-level fields that are not in present as comments, with their defaults.
func remainingFields(c *v1alpha1.Cluster, present []string) (string, error) {
	s, err := schema.Read(v1alpha1.Schema())
	if err != nil {
		return "", err
	}
	values, err := toJSONObject(c)
	if err != nil {
		return "", err
	}

	var b strings.Builder
	w := writer{b: &b, schema: s}
	for _, name := range slices.Sorted(maps.Keys(s.Properties)) {
		if !slices.Contains(present, name) {
			b.WriteString("\n")
			w.field("", name, s.Properties[name], values[name])
		}
	}
	return strings.TrimPrefix(b.String(), "\n"), nil
}

// writer writes fields as comments. Removing the leading # from a field and its parents activates the field.
type writer struct {
	b      *strings.Builder
	schema *schema.Node
}

func (w writer) field(indent, name string, n *schema.Node, value any) {
	fmt.Fprintf(w.b, "#%s# %s\n", indent, n.Description)
	if def := w.schema.Follow(n); def != n {
		fmt.Fprintf(w.b, "#%s%s:\n", indent, name)
		fields, _ := value.(map[string]any)
		for _, sub := range slices.Sorted(maps.Keys(def.Properties)) {
			w.field(indent+"  ", sub, def.Properties[sub], fields[sub])
		}
		return
	}

	if value == nil {
		value = empty(n)
	}
	text, err := json.Marshal(value) // JSON is valid YAML
	if err != nil || value == nil {
		text = nil
	}
	fmt.Fprintln(w.b, strings.TrimSpace(fmt.Sprintf("#%s%s: %s", indent, name, text)))
}

// empty returns the value to show for a field that has no default.
func empty(n *schema.Node) any {
	switch n.Type {
	case "array":
		return []any{}
	case "object":
		return map[string]any{}
	case "boolean":
		return false
	case "string":
		return ""
	}
	return nil
}

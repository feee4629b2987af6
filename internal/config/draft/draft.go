// Package draft generates initial cluster files. A file is either short, with common settings and comments on what
// users may want to change, or lists every available field. The package only formats its input, which may include facts
// gathered from hosts, and does no I/O.
package draft

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/api/v1alpha1/schema"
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
	layout, err := newHostLayout(in)
	if err != nil {
		return "", err
	}

	var out fileBuilder
	out.header(in)
	out.commonSSH(layout.commonSSH)
	out.hosts(layout)

	if len(in.Network.PodRanges) == 0 && usesIPv6(layout.hosts, layout.internal) {
		out.line("# IPv6 hosts get IPv6 Pod and Service CIDRs. These are fixed at creation.")
		in.Network.PodRanges = []string{"fd00:10:244::/56"}
		in.Network.ServiceRanges = []string{"fd00:10:96::/112"}
	}
	if in.wantsEncryption(layout) {
		out.line("# The hosts have public addresses, so WireGuard encrypts Pod traffic.")
		in.Network.Flannel.Backend = v1alpha1.WireGuard
	}
	sections, err := out.settings(in)
	if err != nil {
		return "", err
	}
	if slices.ContainsFunc(in.Hosts, Host.EnforcesSELinux) {
		out.selinux()
		sections = append(sections, "hostPreparation")
	}

	c, err := v1alpha1.Parse("cluster.yaml", []byte(out.String()))
	if err != nil {
		return "", err
	}

	present := append([]string{"apiVersion", "kind", "name", "hosts", "kubernetesVersion", "ssh"}, sections...)
	if err := out.optionalSections(in, c, present); err != nil {
		return "", err
	}
	return out.String(), nil
}

// fileBuilder accumulates the text of a cluster file.
type fileBuilder struct{ strings.Builder }

func (b *fileBuilder) line(format string, args ...any) { fmt.Fprintf(b, format+"\n", args...) }

// header writes the opening comment, the cluster's name and its version.
func (b *fileBuilder) header(in Input) {
	b.line("# Kubewright cluster file. \"kubewright explain\" describes all fields,")
	b.line("# \"kubewright validate\" checks this file, \"kubewright plan\" previews changes.")
	b.line("apiVersion: %s\nkind: %s", v1alpha1.APIVersion, v1alpha1.Kind)
	b.line("# endpoint.name defaults to api.NAME.internal and is fixed at creation.")
	b.line("name: %s", quoted(in.Name))
	if in.Version != "" {
		b.line("# To upgrade, change this version and apply.")
		b.line("kubernetesVersion: %s", in.Version)
	}
}

// commonSSH writes the SSH settings of all hosts, or an example if there are none.
func (b *fileBuilder) commonSSH(ssh v1alpha1.SSH) {
	if ssh != (v1alpha1.SSH{}) {
		b.line("ssh: %s", login(ssh))
		return
	}
	b.line("# SSH logins use the settings in ~/.ssh/config, or the user root. Any user with")
	b.line("# sudo rights also works.")
	b.line("#ssh: {user: root, key: ~/.ssh/id_ed25519}")
}

// settings writes the network and kubelet sections unless they are empty, and returns the names of those it wrote.
func (b *fileBuilder) settings(in Input) (written []string, err error) {
	sections, err := toJSONObject(struct {
		Network v1alpha1.Network `json:"network"`
		Kubelet v1alpha1.Kubelet `json:"kubelet"`
	}{in.Network, in.Kubelet})
	if err != nil {
		return nil, err
	}

	for _, name := range slices.Sorted(maps.Keys(sections)) {
		if text := InLine(sections[name]); text != "" {
			b.line("%s: %s", name, text)
			written = append(written, name)
		}
	}
	return written, nil
}

// selinux writes the decision that hosts with enforcing SELinux need. Permissive is the mode that is not experimental.
func (b *fileBuilder) selinux() {
	b.line("# Some hosts enforce SELinux. permissive stops that for all of their services.")
	b.line("# To keep it, write leave, or enforcing, which also confines containers.")
	b.line("hostPreparation: {selinux: %s}", v1alpha1.Permissive)
}

// optionalSections writes the network plugin's chart, followed by the comments that in.Full or in.Examples ask for. c
// is the cluster that the text so far describes, and present lists its top-level fields.
func (b *fileBuilder) optionalSections(in Input, c *v1alpha1.Cluster, present []string) error {
	if in.networkChart != "" {
		section, err := in.networkChart.Section(c)
		if err != nil {
			return err
		}
		b.WriteString(section)
		present = append(present, "charts")
	}

	switch {
	case in.Full:
		rest, err := remainingFields(c, present)
		if err != nil {
			return err
		}
		b.WriteString("\n" + rest)
	case in.Examples:
		b.WriteString("\n" + examples(c))
		if in.networkChart == "" {
			b.WriteString(chartExample)
		}
	}
	return nil
}

// usesIPv6 reports whether the hosts communicate over IPv6, judging by the first host with a known IP address.
func usesIPv6(hosts []Host, internal []string) bool {
	for i, h := range hosts {
		addresses, _ := v1alpha1.Addresses(cmp.Or(internal[i], h.Address)) // Parse reports invalid addresses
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
	shown := *c
	if shown.Network.Policy == nil { // defaulting leaves it unset, and false would opt out
		shown.Network.Policy = new(c.Network.Plugin != v1alpha1.NoPlugin)
	}
	values, err := toJSONObject(&shown)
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

// field writes a field as a comment: its description from the schema node n, and then its value or, for a section, its
// nested fields.
func (w writer) field(indent, name string, n *schema.Node, value any) {
	fmt.Fprintf(w.b, "#%s# %s\n", indent, n.Description)
	if section := w.schema.Follow(n); section != n { // n refers to the schema of a section
		fmt.Fprintf(w.b, "#%s%s:\n", indent, name)
		fields, _ := value.(map[string]any)
		for _, childName := range slices.Sorted(maps.Keys(section.Properties)) {
			w.field(indent+"  ", childName, section.Properties[childName], fields[childName])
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

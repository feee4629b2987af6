// Package draft writes first cluster files: short ones that are right for most, with a word on what somebody may want
// to change, or with all that could be said. It makes text of what it is given, which may be what was found on hosts,
// and looks at nothing.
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
	"github.com/kubewright/kubewright/internal/facts"
)

// Host is a machine that a file is to name, or a range of them. Without a name it gets the one that it calls itself, if
// it was looked at, or one by its role.
type Host struct {
	Name, Address string
	// User and Port are how it is logged in to, if not as all others are; may be empty.
	User string
	Port int
	// Argument is what a command line said of it, for messages; may be empty.
	Argument string
	// Found is what it is; nil if it was not looked at, or did not answer.
	Found *facts.Host
	// Unreachable is why it did not answer; empty if it did, or was not looked at.
	Unreachable string
}

// Input is what is known of a cluster that is to be.
type Input struct {
	Name string
	// Version of Kubernetes; may be empty.
	Version string
	// User and Key are how hosts are logged in to; may be empty.
	User, Key string
	Hosts     []Host
	// ControlPlanes is how many of the hosts are, a range counted as one; 0 leaves it to Split.
	ControlPlanes int
	// EtcdHosts is how many after them carry etcd and nothing else; by default control planes carry it.
	EtcdHosts int
	// Network and Kubelet are what the file says of them; may be empty.
	Network v1alpha1.Network
	Kubelet v1alpha1.Kubelet
	// Full adds all other fields, each with what is written of it and its default, as comments.
	Full bool
}

// Split says how many of so many hosts are control planes, and whether these are workers, too: three, of which one may
// fail, as soon as there are three hosts; and with fewer than four hosts nobody else can carry what users run.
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

// File writes a cluster file: of hosts that were looked at with what they are, and how others reach them where that has
// to be said. It is checked to be one; a mistake in what it was given is an error that says so (v1alpha1.InvalidError).
func File(in Input) (string, error) {
	if len(in.Hosts) == 0 {
		return "", errors.New("a cluster needs hosts")
	}
	planes, workers := Split(len(in.Hosts))
	if in.ControlPlanes != 0 {
		planes, workers = in.ControlPlanes, in.ControlPlanes == len(in.Hosts)
	}
	if planes < 0 || planes > len(in.Hosts) {
		return "", tooMany(len(in.Hosts), planes)
	}
	hosts := arranged(in.Hosts)
	named(hosts, planes)
	inside := inside(hosts)
	var b strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	line("# A cluster file of Kubewright. \"kubewright explain\" says what else there is,")
	line("# \"kubewright validate\" what is wrong, \"kubewright plan\" what would be done.")
	line("apiVersion: %s\nkind: %s", v1alpha1.APIVersion, v1alpha1.Kind)
	line("# endpoint.name, which is fixed at creation, is api.NAME.internal by default.")
	line("name: %s", quoted(in.Name))
	if in.Version != "" {
		line("# Another version is an upgrade.")
		line("kubernetesVersion: %s", in.Version)
	}
	common := commonLogin(in)
	if common != (v1alpha1.SSH{}) {
		line("ssh: %s", login(common))
	} else {
		line("# Hosts are logged in to as ~/.ssh/config says, or as root. Any user who may use")
		line("# sudo will do.")
		line("#ssh: {user: root, key: ~/.ssh/id_ed25519}")
	}
	line("hosts:")
	switch n := Machines(hosts[:planes]); {
	case in.EtcdHosts > 0:
		line("# They carry no etcd: of %d control planes, %d may fail.", n, n-1)
	case n == 1:
		line("# One control plane: when it is down, nothing can be changed in the cluster.")
		line("# With three, one may fail.")
	case n == 2:
		line("# Two control planes are worse than one: neither may fail.")
	default:
		line("# Of %d control planes, %d may fail.", n, (n-1)/2)
	}
	if workers {
		line("# They carry what you run, too: there is nobody else to.")
	}
	for i, h := range hosts {
		carriesEtcd := i >= planes && i < planes+in.EtcdHosts
		switch {
		case carriesEtcd && i == planes:
			n := Machines(hosts[planes : planes+in.EtcdHosts])
			line("# Of %d members of etcd, %d may fail.", n, (n-1)/2)
		case i == planes && Machines(hosts) == len(hosts):
			line("# Ranges will do: {name: \"w[4-9]\", address: \"198.51.100.[4-9]\", roles: [worker]}")
		}
		moved := i >= planes && slices.ContainsFunc(in.Hosts[:planes],
			func(o Host) bool { return o.Address == h.Address })
		for _, r := range h.remarks(inside[i], i < planes, moved) {
			line("# %s", r)
		}
		roles, more := "worker", ""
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
	if len(in.Network.PodRanges) == 0 && ofIPv6(hosts, inside) {
		line("# Hosts have IPv6 addresses, so Pods and Services do. Fixed at creation.")
		in.Network.PodRanges, in.Network.ServiceRanges = []string{"fd00:10:244::/56"}, []string{"fd00:10:96::/112"}
	}
	settings, err := object(struct {
		Network v1alpha1.Network `json:"network"`
		Kubelet v1alpha1.Kubelet `json:"kubelet"`
	}{in.Network, in.Kubelet})
	if err != nil {
		return "", err
	}
	said := []string{"apiVersion", "kind", "name", "hosts", "kubernetesVersion", "ssh"}
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		if text := InLine(settings[name]); text != "" {
			line("%s: %s", name, text)
			said = append(said, name)
		}
	}
	c, err := v1alpha1.Parse("cluster.yaml", []byte(b.String()))
	if err != nil {
		return "", err
	}
	if in.Full {
		rest, err := everything(c, said)
		if err != nil {
			return "", err
		}
		b.WriteString("\n" + rest)
	}
	return b.String(), nil
}

// ofIPv6 says whether hosts reach each other by IPv6, going by the first that has an IP address.
func ofIPv6(hosts []Host, inside []string) bool {
	for i, h := range hosts {
		addresses, _ := v1alpha1.Addresses(cmp.Or(inside[i], h.Address)) // what is wrong with them, Parse says
		for _, address := range addresses {
			if a, err := netip.ParseAddr(address); err == nil {
				return a.Unmap().Is6()
			}
		}
	}
	return false
}

// object is a part of the file as JSON has it.
func object(v any) (fields map[string]any, err error) {
	content, err := json.Marshal(v)
	if err == nil {
		err = json.Unmarshal(content, &fields)
	}
	return fields, err
}

// InLine is a value of JSON as YAML has it in a line, without objects that say nothing; empty if that is all.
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
	text, _ := json.Marshal(v) // a number, or true or false
	return string(text)
}

// quoted is a text as YAML has it in a line: plain where that is the same.
func quoted(s string) string {
	b, err := yaml.Marshal(s)
	if err != nil || strings.ContainsAny(s, ",[]{}?\n") || strings.HasPrefix(s, ":") { // plain only outside of { }
		return fmt.Sprintf("%q", s)
	}
	return strings.TrimSpace(string(b))
}

// everything are all fields of a cluster but those that are said already, as comments, with its defaults.
func everything(c *v1alpha1.Cluster, said []string) (string, error) {
	s, err := schema.Read(v1alpha1.Schema())
	if err != nil {
		return "", err
	}
	values, err := object(c)
	if err != nil {
		return "", err
	}
	var b strings.Builder
	w := writer{b: &b, schema: s}
	for _, name := range slices.Sorted(maps.Keys(s.Properties)) {
		if !slices.Contains(said, name) {
			b.WriteString("\n")
			w.field("", name, s.Properties[name], values[name])
		}
	}
	return strings.TrimPrefix(b.String(), "\n"), nil
}

// writer writes fields as comments: taking the # away from a field, and from those that it stands in, makes it one.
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
	text, err := json.Marshal(value) // which is YAML
	if err != nil || value == nil {
		text = nil
	}
	fmt.Fprintln(w.b, strings.TrimSpace(fmt.Sprintf("#%s%s: %s", indent, name, text)))
}

// empty is the value of a field that nothing is said of.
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

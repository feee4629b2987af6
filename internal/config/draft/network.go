package draft

import (
	"cmp"
	"embed"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"text/template"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster/facts"
)

// NetworkChart names a network plugin that is installed from its upstream Helm chart.
type NetworkChart string

// The NetworkChart values. Each has a template in the directory networks.
const (
	Cilium         NetworkChart = "cilium"
	CalicoOperator NetworkChart = "calico-operator"
)

// Networks lists the names that SetNetwork accepts, for help texts and messages.
const Networks = "flannel, cilium, calico, calico-operator, routed or none"

//go:embed networks
var networkTemplates embed.FS

// SetNetwork selects a built-in network plugin or a NetworkChart by name. An empty name selects the default.
func (in *Input) SetNetwork(name string) error {
	switch plugin := v1alpha1.Plugin(name); plugin {
	case "", v1alpha1.Flannel, v1alpha1.Calico, v1alpha1.Routed, v1alpha1.NoPlugin:
		in.Network.Plugin = plugin
		in.networkChart = ""
	case v1alpha1.Plugin(Cilium), v1alpha1.Plugin(CalicoOperator):
		in.Network.Plugin = v1alpha1.NoPlugin
		in.networkChart = NetworkChart(name)
	default:
		return fmt.Errorf("%q is invalid; expected %s", name, Networks)
	}
	return nil
}

// Section returns the charts section that installs the plugin. The cluster must come from v1alpha1.Parse, so that it
// has its defaults and its strings need no escaping.
func (n NetworkChart) Section(c *v1alpha1.Cluster) (string, error) {
	data := struct {
		*v1alpha1.Cluster
		IPv4, IPv6            bool
		Nodes, TimeoutMinutes int
	}{Cluster: c}
	for _, cidr := range c.Network.PodRanges {
		if strings.Contains(cidr, ":") {
			data.IPv6 = true
		} else {
			data.IPv4 = true
		}
	}

	for _, h := range c.Hosts {
		if slices.Contains(h.Roles, v1alpha1.Worker) ||
			(slices.Contains(h.Roles, v1alpha1.ControlPlane) && !c.ControlPlane.Standalone) {
			data.Nodes++
		}
	}

	// The agents restart one at a time. Allow a minute for each, up to the field's limit.
	data.TimeoutMinutes = min(max(10, data.Nodes), 120)
	section, err := template.ParseFS(networkTemplates, "networks/"+string(n)+".tmpl")
	if err != nil {
		return "", err
	}
	var b strings.Builder
	err = section.Execute(&b, data)
	return b.String(), err
}

// wantsEncryption reports whether flannel should use WireGuard: Pod traffic would use a public address, and the kernel
// of every host is known to support it.
func (in Input) wantsEncryption(layout hostLayout) bool {
	if cmp.Or(in.Network.Plugin, v1alpha1.Flannel) != v1alpha1.Flannel ||
		in.Network.Flannel != (v1alpha1.FlannelOptions{}) {
		return false
	}

	anyPublic := false
	for i, h := range layout.hosts {
		if h.Found == nil || !h.Found.WireGuard || h.Found.FIPS { // FIPS mode forbids WireGuard's ciphers
			return false
		}
		candidates := h.Found.Addresses // a host that is given by name uses one of these
		if address, err := netip.ParseAddr(cmp.Or(layout.internal[i], h.Address)); err == nil {
			candidates = []netip.Addr{address.Unmap()}
		}
		anyPublic = anyPublic || slices.ContainsFunc(candidates, facts.IsPublic)
	}
	return anyPublic
}

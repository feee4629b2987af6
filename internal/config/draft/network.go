package draft

import (
	"embed"
	"fmt"
	"slices"
	"strings"
	"text/template"

	"github.com/kubewright/kubewright/api/v1alpha1"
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

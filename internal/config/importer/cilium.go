package importer

import (
	"slices"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/config/draft"
)

// ciliumValues is the reason why a setting of Cilium is not carried over.
const ciliumValues = "set this in the values of the chart cilium"

// choseCilium reports whether the source names Cilium as its network plugin.
func (c *conversion) choseCilium() bool {
	return slices.ContainsFunc(c.file.at("network.plugin").from, func(n *node) bool {
		return strings.EqualFold(n.peek(), string(draft.Cilium))
	})
}

// addCilium appends Cilium's chart to the cluster file. It runs last, because the values depend on the settings that
// passed validation, and on their defaults.
func (c *conversion) addCilium(output *written) error {
	cluster, parseErr := v1alpha1.Parse(c.Output, []byte(output.text))
	if parseErr != nil {
		c.note("Cilium's chart was not added, because the cluster file has errors. Correct them in the source and " +
			"import again, or copy the charts section that \"kubewright init --network cilium\" writes.")
		return nil
	}
	section, err := draft.Cilium.Section(cluster)
	output.text += section
	c.note("Cilium is installed from its own chart, with VXLAN; check its version and values. It needs a bundle " +
		"from \"kubewright bundle pull --with helm\".")
	return err
}

package dns

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// omittedPlugins returns the upstream plugins that CoreDNS lacks in a built bundle (distro/coredns/main.go).
func omittedPlugins() []string {
	return strings.Fields("azure clouddns dnstap geoip grpc grpc_server https3 nomad proxyproto quic route53 trace")
}

// checkPlugins returns findings about plugins that CoreDNS lacks. A pulled image is the upstream image and has all
// plugins. If only another platform's image is built, the findings concern only the nodes of that platform.
func checkPlugins(in component.Context) (list []plan.Finding) {
	if !in.Bundle.Pulled() {
		return missingPlugins(in.Cluster, in.Bundle.Request())
	}
	for _, h := range in.Reachable(in.Cluster.Nodes()) {
		if b := in.BundleOf(h); !b.Pulled() {
			for _, f := range missingPlugins(in.Cluster, b.Request()) {
				f.Host = h.Name
				list = append(list, f)
			}
		}
	}
	return list
}

// missingPlugins returns a blocking finding for each use of a plugin that a built image lacks, because CoreDNS would
// fail to start. The request describes the built bundle.
func missingPlugins(c *cluster.Cluster, pull bundle.Request) []plan.Finding {
	pull.Build = false
	problems := slices.Concat(missingPluginsIn("corefile", string(c.Corefile), 0, pull),
		missingPluginsIn("extraLines", c.Addons.CoreDNS.ExtraLines, 1, pull))
	for i, z := range c.Addons.CoreDNS.Zones {
		problems = append(problems, missingPluginsIn(fmt.Sprintf("zones[%d].extraLines", i), z.ExtraLines, 1, pull)...)
	}
	return problems
}

// missingPluginsIn returns a blocking finding for each line in one field of addons.coreDNS that uses a plugin which the
// built image lacks. depth is the number of braces that are open before the first line. pull describes the bundle with
// the upstream image, for the remedy.
func missingPluginsIn(field, corefile string, depth int, pull bundle.Request) (problems []plan.Finding) {
	for i, line := range strings.Split(corefile, "\n") {
		line, _, _ = strings.Cut(line, "#")
		for position, word := range strings.Fields(line) {
			switch {
			case word == "{":
				depth++
			case word == "}":
				depth--
			case position == 0 && depth == 1 && slices.Contains(omittedPlugins(), word):
				// A plugin's name is the first word of a line directly inside a server block.
				problems = append(problems, plan.Finding{Severity: plan.Error,
					Message: fmt.Sprintf("addons.coreDNS.%s, line %d: CoreDNS in this bundle does not include "+
						"the plugin %s", field, i+1, word),
					Remedy: "Remove the plugin, or use the upstream CoreDNS image from " + pull.String()})
			}
		}
	}
	return problems
}

package dns

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// omittedPlugins returns the upstream plugins that CoreDNS lacks in a built bundle (distro/coredns/main.go).
func omittedPlugins() []string {
	return strings.Fields("azure clouddns dnstap geoip grpc grpc_server https3 nomad proxyproto quic route53 trace")
}

// missingPlugins returns a blocking finding for each use of a plugin that the image lacks, because CoreDNS would fail
// to start. A pulled image is the upstream image and has all plugins.
func missingPlugins(corefile string, b *bundle.Bundle) []plan.Finding {
	if b.Pulled() {
		return nil
	}
	pull := b.Request()
	pull.Build = false
	var problems []plan.Finding
	depth := 0
	for i, line := range strings.Split(corefile, "\n") {
		line, _, _ = strings.Cut(line, "#")
		for n, word := range strings.Fields(line) {
			switch {
			case word == "{":
				depth++
			case word == "}":
				depth--
			case n == 0 && depth == 1 && slices.Contains(omittedPlugins(), word):
				problems = append(problems, plan.Finding{Blocks: true,
					Message: fmt.Sprintf("addons.coreDNS.corefile, line %d: CoreDNS in this bundle does not include "+
						"the plugin %s", i+1, word),
					Remedy: "Remove the plugin, or use the upstream CoreDNS image from " + pull.String()})
			}
		}
	}
	return problems
}

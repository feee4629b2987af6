package dns

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/plan"
)

// leftOut are upstream's plugins that a built bundle lacks (distro/coredns/main.go).
func leftOut() []string {
	return strings.Fields("azure clouddns dnstap geoip grpc grpc_server https3 nomad proxyproto quic route53 trace")
}

// missingPlugins refuses a Corefile with which CoreDNS would not start. A pulled image is upstream's, and has all.
func missingPlugins(corefile string, image bundle.Part) []plan.Finding {
	if image.Verified != "" {
		return nil
	}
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
			case n == 0 && depth == 1 && slices.Contains(leftOut(), word):
				problems = append(problems, plan.Finding{Blocks: true,
					Message: fmt.Sprintf("addons.coreDNS.corefile, line %d: the CoreDNS of this bundle lacks the "+
						"plugin %s", i+1, word),
					Remedy: `Remove it, or take upstream's CoreDNS by "kubewright bundle pull"`})
			}
		}
	}
	return problems
}

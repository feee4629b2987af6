package dns

import (
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// corefile returns the user's Corefile if there is one. Otherwise it returns the Corefile of kubeadm v1.37.1, which
// forwards external names to the upstream name servers, if any, with the user's extra lines and zones.
func corefile(in component.Context) (string, []plan.Finding) {
	if len(in.Cluster.Corefile) > 0 {
		return string(in.Cluster.Corefile), nil
	}

	servers, problems := upstream(in)
	problems = append(problems, checkUpstreamFamily(in, servers)...)
	forward := ""
	loop := ""
	if servers != "" {
		forward = `    forward . ` + servers + ` {
       max_concurrent 1000
    }
`
		loop = "    loop\n" // detects forwarding loops
	}

	domain := in.Cluster.Network.DNSDomain
	settings := in.Cluster.Addons.CoreDNS
	// Extra lines precede forward, because the first forward plugin that matches a name wins.
	return `.:53 {
    errors
    health {
       lameduck 5s
    }
    ready
    kubernetes ` + domain + ` in-addr.arpa ip6.arpa {
       pods insecure
       fallthrough in-addr.arpa ip6.arpa
       ttl 30
    }
    prometheus :9153
` + indented(settings.ExtraLines) + forward + `    cache 30 {
       disable success ` + domain + `
       disable denial ` + domain + `
    }
` + loop + `    reload
    loadbalance
}
` + zoneBlocks(settings.Zones), problems
}

// zoneBlocks returns a server block for each zone.
func zoneBlocks(zones []v1alpha1.DNSZone) string {
	var b strings.Builder
	for _, z := range zones {
		b.WriteString(z.Name + ":53 {\n    errors\n    prometheus :9153\n" + indented(z.ExtraLines))
		if len(z.Upstream) > 0 {
			b.WriteString("    forward . " + strings.Join(z.Upstream, " ") + "\n")
		}
		b.WriteString("    cache 30\n}\n")
	}
	return b.String()
}

// indented formats lines for a server block.
func indented(lines string) string {
	var b strings.Builder
	for line := range strings.Lines(lines) {
		b.WriteString(strings.TrimRight("    "+line, " \t\r\n") + "\n")
	}
	return b.String()
}

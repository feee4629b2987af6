package dns

import (
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/engine/plan"
)

// corefile returns the user's Corefile if there is one. Otherwise it returns the Corefile of kubeadm v1.37.1, which
// forwards external names to the upstream name servers, if any. CoreDNS reloads that Corefile when it changes.
func corefile(in component.Context) (string, []plan.Finding) {
	if len(in.Cluster.Corefile) > 0 {
		return string(in.Cluster.Corefile), nil
	}
	servers, problems := upstream(in)
	problems = append(problems, checkUpstreamFamily(in, servers)...)
	forward, loop := "", ""
	if servers != "" {
		forward = `    forward . ` + servers + ` {
       max_concurrent 1000
    }
`
		loop = "    loop\n" // detects forwarding loops
	}
	domain := in.Cluster.Network.DNSDomain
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
` + forward + `    cache 30 {
       disable success ` + domain + `
       disable denial ` + domain + `
    }
` + loop + `    reload
    loadbalance
}
`, problems
}

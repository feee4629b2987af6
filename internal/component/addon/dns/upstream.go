package dns

import (
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/plan"
)

// maxUpstreams is how many the plugin forward takes.
const maxUpstreams = 15

// upstream is who is asked for names outside of the cluster, as the plugin forward takes it: the user's name servers,
// or what the Pod inherits from its node. CoreDNS v1.14 exits if that is nobody, or loopback. So if any node is like
// that, the servers that nodes know are named; nobody, if they know none.
func upstream(in component.Context) (string, []plan.Finding) {
	if servers := in.Cluster.Addons.CoreDNS.Upstream; len(servers) > 0 {
		return strings.Join(servers, " "), nil
	}
	inherits := true
	var known []string
	for _, h := range in.Answered(in.Cluster.Nodes()) {
		f := in.Hosts[h.Name]
		fit := len(f.DNS.Servers) > 0 && !f.DNS.Loops()
		if in.Cluster.Kubelet.Config["resolvConf"] != nil { // what the user's file holds is unknown
			fit = len(f.NameServers) > 0
		}
		inherits, known = inherits && fit, append(known, f.DNS.Reachable()...)
	}
	if inherits {
		return "/etc/resolv.conf", nil
	}
	if len(known) == 0 {
		return "", []plan.Finding{{Message: "no host has a name server that Pods can reach, and " +
			"addons.coreDNS.upstream says none, so that Pods find names of the cluster alone"}}
	}
	slices.Sort(known)
	known = slices.Compact(known)
	return strings.Join(known[:min(len(known), maxUpstreams)], " "), nil
}

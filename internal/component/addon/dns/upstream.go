package dns

import (
	"maps"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/plan"
)

// maxUpstreams is how many the plugin forward takes.
const maxUpstreams = 15

// upstream is who is asked for names outside of the cluster, as the plugin forward takes it: the user's name servers,
// or what the Pod inherits from its node. CoreDNS v1.14 exits if that is nobody, or loopback. So if any node is like
// that, the servers are named that most other nodes ask, or else most resolvers on loopback; nobody, if there are none.
// A control plane's servers come before those of workers that are equally fit: a worker could name its own server.
// Lists are never mixed: a public server would deny the site's own names.
func upstream(in component.Context) (string, []plan.Finding) {
	if servers := in.Cluster.Addons.CoreDNS.Upstream; len(servers) > 0 {
		return strings.Join(servers, " "), nil
	}
	inherits, resolves := true, false
	type class struct{ fit, trusted bool }
	nodes := map[class]map[string]int{} // by their servers
	for _, h := range in.Answered(in.Cluster.Nodes()) {
		f := in.Hosts[h.Name]
		fit := len(f.DNS.Servers) > 0 && !f.DNS.Loops()
		if in.Cluster.Kubelet.Config["resolvConf"] != nil { // what the user's file holds is unknown
			fit = len(f.NameServers) > 0
		}
		inherits, resolves = inherits && fit, resolves || f.DNS.Loops()
		if servers := f.DNS.Reachable(); len(servers) > 0 {
			k := class{fit, in.Cluster.Carries(h)}
			if nodes[k] == nil {
				nodes[k] = map[string]int{}
			}
			nodes[k][strings.Join(servers[:min(len(servers), maxUpstreams)], " ")]++
		}
	}
	if inherits {
		return "/etc/resolv.conf", nil
	}
	var known map[string]int
	for _, k := range []class{{true, true}, {true, false}, {false, true}, {false, false}} {
		if known = nodes[k]; len(known) > 0 {
			break
		}
	}
	if len(known) == 0 {
		none := plan.Finding{Message: "no host has a name server that Pods can reach, and " +
			"addons.coreDNS.upstream says none, so that Pods find names of the cluster alone"}
		if resolves { // hosts find other names, so users expect Pods to
			none.Remedy = "Name servers in addons.coreDNS.upstream, by addresses that are not loopback"
		}
		return "", []plan.Finding{none}
	}
	return slices.MaxFunc(slices.Sorted(maps.Keys(known)), func(a, b string) int { return known[a] - known[b] }), nil
}

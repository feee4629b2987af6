package status

import (
	"net/netip"
	"slices"

	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component/addon/nodelocaldns"
	"github.com/kubewright/kubewright/internal/resource/probe/measure"
)

// DNSCacheTarget is the kind of Pod network probe that queries the DNS cache on the Pod's own node.
const DNSCacheTarget TargetKind = "dns-cache"

const dnsCacheRemedy = "Pods fall back to the cluster DNS, immediately if the query is refused and otherwise after " +
	"a timeout. Run \"systemctl restart " + nodelocaldns.Unit + "\" on the host to restart the cache, and make sure " +
	"that its firewall lets Pods reach port 53"

// dnsCacheTargets returns a probe target that sends the cluster DNS query to the node's DNS cache, if the node's Pods
// are configured to use that cache.
func (v *statusData) dnsCacheTargets(node string, ask measure.Target) []target {
	a := v.cluster.DNSCacheAddress()
	if !slices.Contains(v.hosts[node].DNSCache, facts.DNSCacheAddress{Address: a, InUse: true}) {
		return nil
	}
	ask.At = netip.AddrPortFrom(a, dnsPort)
	return []target{{Target: ask, kind: DNSCacheTarget, name: "DNS cache"}}
}

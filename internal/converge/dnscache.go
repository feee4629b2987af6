package converge

import (
	"net/netip"
	"slices"

	"github.com/kubewright/kubewright/internal/component/addon/nodelocaldns"
	"github.com/kubewright/kubewright/internal/facts"
	"github.com/kubewright/kubewright/internal/measure"
)

// DNSCacheTarget is the DNS cache of a Pod's own node.
const DNSCacheTarget TargetKind = "dns-cache"

const dnsCacheRemedy = "They fall back to the cluster's DNS: at once if they are refused, or else after a timeout. " +
	"\"systemctl restart " + nodelocaldns.Unit + "\" on the host restarts the cache; its firewall has to let Pods " +
	"reach port 53"

// dnsCacheTargets put the question for the cluster's DNS to the cache of a node, if its Pods are told of one.
func (v *seen) dnsCacheTargets(node string, ask measure.Target) []target {
	a := v.cluster.DNSCacheAddress()
	if !slices.Contains(v.hosts[node].DNSCache, facts.DNSCacheAddress{Address: a, InUse: true}) {
		return nil
	}
	ask.At = netip.AddrPortFrom(a, dnsPort)
	return []target{{ask, DNSCacheTarget, "DNS cache", ""}}
}

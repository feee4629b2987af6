package status

import (
	"github.com/kubewright/kubewright/internal/component/hostprep"
)

// addForwardingFindings reports the nodes that do not forward the packets of Pods, even if they run no Pod yet.
func (v *statusData) addForwardingFindings(f *findingList) {
	for _, h := range v.cluster.Hosts {
		if finding, off := hostprep.ForwardingOff(v.cluster, h, v.hosts[h.Name]); off {
			f.list = append(f.list, finding)
		}
	}
}

// withoutForwarding returns the node at either end of a failed probe that has IP forwarding turned off, or "".
func (v *statusData) withoutForwarding(node string, m MissedTarget) string {
	if !m.Address.Addr().Is4() || m.Kind == DNSCacheTarget {
		return ""
	}
	for _, name := range []string{node, m.Node} {
		if v.hosts[name].KernelConfig.NoForwarding {
			return name
		}
	}
	return ""
}

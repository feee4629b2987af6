package status

import (
	"github.com/kubewright/kubewright/internal/component/hostprep"
)

// addForwardingFindings reports the nodes that do not forward the packets of Pods, even if they run no Pod yet.
func (c *checker) addForwardingFindings() {
	for _, h := range c.cluster.Hosts {
		if finding, off := hostprep.ForwardingOff(c.cluster, h, c.hosts[h.Name]); off {
			c.add(finding)
		}
	}
}

// withoutForwarding returns the node at either end of a failed probe that does not forward the probe's IP family,
// followed by the kernel parameter in parentheses. It returns "" if both nodes forward.
func (v *statusData) withoutForwarding(node string, m MissedTarget) string {
	if m.Kind == DNSCacheTarget {
		return ""
	}
	for _, name := range []string{node, m.Node} {
		switch k, to := v.hosts[name].KernelConfig, m.Address.Addr(); {
		case to.Is4() && k.NoForwarding:
			return name + " (net.ipv4.ip_forward)"
		case to.Is6() && k.NoIPv6Forwarding:
			return name + " (net.ipv6.conf.all.forwarding)"
		}
	}
	return ""
}

package cluster

import (
	"cmp"

	"k8s.io/apimachinery/pkg/util/net"
)

// NodePortRange returns the ports of NodePort Services. API servers do not start with a range that is not valid.
func (c *Cluster) NodePortRange() (ports *net.PortRange, valid bool) {
	ports, err := net.ParsePortRange(cmp.Or(c.Cluster.APIServer.ExtraArgs["service-node-port-range"], "30000-32767"))
	return ports, err == nil
}

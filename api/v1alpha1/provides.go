package v1alpha1

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
)

// Capability is a part of the cluster that a manifest or chart installs, and without which ordinary Pods cannot run.
type Capability string

// The Capability values.
const (
	ProvidesNetwork         Capability = "network"
	ProvidesCloudController Capability = "cloud-controller"
)

// Provided reports whether a manifest or chart provides a capability.
func (c *Cluster) Provided(capability Capability) bool {
	return slices.ContainsFunc(c.Manifests, func(m Manifest) bool { return m.Provides == capability }) ||
		slices.ContainsFunc(c.Charts, func(h Chart) bool { return h.Provides == capability })
}

// PortRange is a parsed item of the ports of a manifest or chart.
type PortRange struct {
	Protocol    string
	First, Last int
}

// maxPorts limits the ports of one manifest or chart.
const maxPorts = 32

var entryPort = lazyRegexp(`^([1-9][0-9]{0,4})(?:-([1-9][0-9]{0,4}))?/(tcp|udp)$`)

// ParsePortRange parses a port such as 8472/udp, or a range such as 9962-9964/tcp.
func ParsePortRange(text string) (r PortRange, valid bool) {
	m := entryPort().FindStringSubmatch(text)
	if m == nil {
		return r, false
	}
	r.Protocol = m[3]
	r.First, _ = strconv.Atoi(m[1]) // the pattern matches only short numbers
	r.Last, _ = strconv.Atoi(cmp.Or(m[2], m[1]))
	return r, r.First <= r.Last && r.Last <= 65535
}

func (v *validation) checkEntryPorts(field string, ports []string) {
	v.checkCount(field, len(ports), maxPorts)
	for i, port := range ports {
		if _, valid := ParsePortRange(port); !valid {
			v.wrongOrMissing(fmt.Sprintf("%s[%d]", field, i), port,
				"a port from 1 to 65535 and its protocol, such as 8472/udp or 9962-9964/tcp")
		}
	}
}

// checkProvides requires the settings that leave a capability to the entry. They are not implied, because deleting the
// entry would then install another network plugin, or restart all kubelets.
func (v *validation) checkProvides(c *Cluster, field string, provides Capability) {
	oneOf(v, field, provides, ProvidesNetwork, ProvidesCloudController)
	switch {
	case provides == ProvidesNetwork && c.Network.Plugin != NoPlugin:
		v.reject(field, "network.plugin: none as well", "the cluster already has the network plugin %s",
			cmp.Or(c.Network.Plugin, Flannel))
	case provides == ProvidesCloudController && c.CloudProvider == "":
		v.reject(field, "cloudProvider: external as well", "the kubelets would not use a cloud controller manager")
	}
}

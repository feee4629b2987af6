package network

import (
	_ "embed"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/cluster/facts"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/files"
	"github.com/kubewright/kubewright/internal/resource/host/podnetwork"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kube/workload"
)

//go:embed flannel.yaml
var flannelManifest string

// flannel returns the plugin for flannel. Its host-gw backend needs no port and adds no overhead.
func flannel(c *cluster.Cluster) plugin {
	p := plugin{
		objects: flannelObjects, configuration: flannelConflist, files: flannelFiles, syncPodCIDR: flannelSubnet,
		rollouts: flannelRollouts, nodeSteps: flannelNodeSteps, problems: flannelFindings,
		hint: "check that flannel is running on both nodes", nodePods: "-n kube-flannel -l app=flannel",
	}

	f := c.Network.Flannel
	switch f.Backend {
	case v1alpha1.HostGW:
		return p
	case v1alpha1.VXLAN:
		p.overhead4 = vxlanOverheadIPv4
		p.overhead6 = vxlanOverheadIPv4 + 20 // the outer IPv6 header is 20 bytes longer
		p.vxlan4 = facts.VXLANLink
		p.vxlan6 = facts.VXLANLinkV6
	case v1alpha1.WireGuard:
		p.overhead4 = wireGuardOverhead
		p.overhead6 = wireGuardOverhead
	}
	p.ports = []component.Port{tunnelPort(f.Port)}
	p.hint += fmt.Sprintf(" and that UDP port %d is open between them", f.Port)
	return p
}

func tunnelPort(number int) component.Port {
	return component.Port{Protocol: "udp", Number: number, Process: component.Kernel, Open: true}
}

// flannelObjects returns flannel's API objects, filled in with its configuration and the bundle's image.
func flannelObjects(in component.Context) ([]kubeapi.Object, error) {
	image, err := image(in.Bundle, "flannel")
	if err != nil {
		return nil, err
	}
	encoded, err := json.MarshalIndent(flannelConfiguration(in.Cluster), "", "  ")
	if err != nil {
		return nil, fmt.Errorf("cannot encode the flannel configuration: %w", err)
	}

	configuration := string(encoded) + "\n"
	key := wireGuardKeyAccess(in.Cluster)
	return kubeapi.ObjectsOf(in.API, owner, flannelManifest, map[string]any{
		"rollingUpdate":  flannelUpdates(in),
		"keyVariable":    key.variable,
		"keyMount":       key.mount,
		"keyVolume":      key.volume,
		"configuration":  configuration,
		"digest":         resource.DigestOf([]byte(configuration)),
		"seLinuxOptions": component.HostFilesAccess(in.Cluster),
		"image":          image,
		"arguments":      flannelArguments(in.Cluster),
		"endpoint":       in.Cluster.Endpoint.Name,
		"port":           strconv.Itoa(in.Cluster.Cluster.APIServer.Port),
	})
}

// flannelUpdates returns how flannel's Pods are replaced.
//
// A flanneld with WireGuard deletes its interface when it exits, unless a successor has replaced it. So each new Pod
// starts beside the old one. Otherwise the node would be cut off in between, and forever if the creation of the new Pod
// needs a webhook there. Nodes with different backends ignore each other, so all nodes leave WireGuard together.
func flannelUpdates(in component.Context) appsv1.RollingUpdateDaemonSet {
	none := new(intstr.FromInt32(0))
	tenth := new(intstr.FromString("10%"))
	switch {
	case in.Cluster.EncryptsPodTraffic():
		return appsv1.RollingUpdateDaemonSet{MaxUnavailable: none, MaxSurge: tenth}
	case len(nodesWithWireGuard(in.Cluster, in.Hosts)) > 0:
		return appsv1.RollingUpdateDaemonSet{MaxUnavailable: none, MaxSurge: new(intstr.FromString("100%"))}
	}
	return appsv1.RollingUpdateDaemonSet{MaxUnavailable: tenth}
}

// flannelArguments returns flanneld's flags, which select the node's first address (LookupExtIface in pkg/ipmatch). A
// second address comes from an annotation; see podnetwork.FlannelAddress.
func flannelArguments(c *cluster.Cluster) []string {
	arguments := []string{"--kube-subnet-mgr"}
	switch v4, v6 := families(c.Network); {
	case v4 && v6 && c.IPv6First():
		// With --iface, flanneld would take the interface's first IPv4 address, and host-gw would exit if the
		// annotation names a different one.
		arguments = append(arguments, "--public-ipv6=$(HOST_IP)")
	case !v4 && c.Network.Flannel.Backend == v1alpha1.HostGW:
		// host-gw exits unless --public-ip equals --iface, even without IPv4 (New in pkg/backend/hostgw).
		arguments = append(arguments, "--iface=$(HOST_IP)", "--public-ip=$(HOST_IP)")
	default:
		arguments = append(arguments, "--iface=$(HOST_IP)")
	}

	if *c.Network.Masquerade {
		arguments = append(arguments, "--ip-masq")
	}
	return arguments
}

func flannelRollouts(_ *cluster.Cluster, api kubeapi.API) []workload.Rollout {
	return []workload.Rollout{{API: api, Kind: "DaemonSet", Namespace: "kube-flannel", Name: "kube-flannel-ds"}}
}

// flannelConfig is the content of net-conf.json (pkg/subnet/config.go of flannel v0.28.4).
type flannelConfig struct {
	Network        string         `json:",omitempty"`
	IPv6Network    string         `json:",omitempty"`
	EnableIPv4     bool           // defaults to true if omitted
	EnableIPv6     bool           `json:",omitempty"`
	EnableNFTables bool           // if false, flannel uses iptables
	Backend        flannelBackend // Documentation/backends.md
}

type flannelBackend struct {
	Type          string
	Port          int  `json:",omitempty"`
	DirectRouting bool `json:",omitempty"`
	// Mode and the listen ports belong to WireGuard.
	Mode         string `json:",omitempty"`
	ListenPort   int    `json:",omitempty"`
	ListenPortV6 int    `json:",omitempty"`
	// MTU is the MTU of the host interfaces. flannel subtracts the overhead from it.
	MTU int `json:",omitempty"`
}

// vxlanOverheadIPv4 is the number of bytes that VXLAN adds over IPv4. flannel reserves as many in both IP families
// (pkg/backend/vxlan/device.go).
const vxlanOverheadIPv4 = 50

// flannelConfiguration returns flannel's net-conf.json for the cluster's network settings.
func flannelConfiguration(c *cluster.Cluster) flannelConfig {
	network := c.Network
	// Use the same backend as kube-proxy, so that one tool shows all rules.
	config := flannelConfig{EnableNFTables: c.ProxyMode() == v1alpha1.NFTables,
		Backend: flannelBackend{Type: network.Flannel.Backend}}
	for _, cidr := range network.PodRanges {
		if strings.Contains(cidr, ":") {
			config.EnableIPv6 = true
			config.IPv6Network = cidr
		} else {
			config.EnableIPv4 = true
			config.Network = cidr
		}
	}

	if c.EncryptsPodTraffic() {
		config.Backend = wireGuardBackend(c)
	}
	if network.Flannel.Backend == v1alpha1.VXLAN {
		config.Backend.Port = network.Flannel.Port
		config.Backend.DirectRouting = network.Flannel.DirectRouting
		if network.MTU > 0 {
			config.Backend.MTU = network.MTU + vxlanOverheadIPv4 // flannel subtracts the overhead again
		}
	}
	return config
}

// flannelConflist is the upstream name of flannel's CNI configuration file.
const flannelConflist = "10-flannel.conflist"

// flannelSubnet returns a resource that makes flannel pick up the new Pod CIDR of a re-registered node.
func flannelSubnet(in component.Context, h v1alpha1.Host) resource.Resource {
	return podnetwork.FlannelSubnet{Node: h.Name, API: asKubelet(in, h)}
}

// flannelFiles returns flannel's CNI configuration and its runtime directory. The flannel CNI plugin reads
// /run/flannel/subnet.env, which flanneld writes, and delegates to the bridge plugin. ipMasq is false so that only
// flanneld masquerades: by default the bridge plugin would masquerade whenever flanneld does not. A re-registered node
// gets a new Pod CIDR, so its bridge needs a new address (forceAddress).
//
// The MTU is the one that flanneld detects, unless the cluster file sets it or VXLAN runs over IPv6. flanneld always
// subtracts the overhead of IPv4, which is 20 bytes too little for IPv6.
//
// With CNI 1.1.0 the runtime calls STATUS, so a node is not Ready until flanneld has a subnet. The plugins in all
// bundles support STATUS. Older runtimes, which ignore cniVersions, use 1.0.0.
func flannelFiles(in component.Context, h v1alpha1.Host) []resource.Resource {
	mtuField := ""
	mtuConfigured := in.Cluster.Network.MTU > 0
	vxlanOverIPv6 := usesVXLAN(in.Cluster) && PodOverhead(in.Cluster) > vxlanOverheadIPv4
	if mtu := podMTU(in, h); mtu > 0 && (mtuConfigured || vxlanOverIPv6) {
		mtuField = fmt.Sprintf(",\n        \"mtu\": %d", mtu)
	}

	directory := files.Directory{Path: "/run/flannel", Purge: true}
	return []resource.Resource{directory, conflist(in, h, flannelConflist, `{
  "cniVersion": "1.0.0",
  "cniVersions": ["1.0.0", "1.1.0"],
  "name": "`+cniNetwork+`",
  "plugins": [
    {
      "type": "flannel",
      "delegate": {
        "hairpinMode": true,
        "isDefaultGateway": true,
        "forceAddress": true,
        "ipMasq": false`+mtuField+`
      }
    },
    {
      "type": "portmap",
      "capabilities": {
        "portMappings": true
      }
    }
  ]
}
`)}
}

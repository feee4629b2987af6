package network

import (
	_ "embed"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/files"
	"github.com/kubewright/kubewright/internal/resource/kubeapi"
	"github.com/kubewright/kubewright/internal/resource/kubenode"
	"github.com/kubewright/kubewright/internal/resource/workload"
)

//go:embed flannel.yaml
var flannelManifest string

func flannel(c *cluster.Cluster) plugin {
	p := plugin{
		objects: flannelObjects, configuration: flannelConflist, files: flannelFiles, syncPodCIDR: flannelSubnet,
		rollouts: flannelRollouts, hint: "check that flannel is running on both nodes",
	}
	if f := c.Network.Flannel; f.Backend == v1alpha1.VXLAN {
		p.ports = []component.Port{{Protocol: "udp", Number: f.Port, Process: component.Kernel, Open: true}}
		p.overhead4, p.overhead6 = overhead, overhead+20 // the outer IPv6 header is 20 bytes longer
		p.hint += fmt.Sprintf(" and that UDP port %d is open between them", f.Port)
	}
	return p
}

func flannelObjects(in component.Context) ([]kubeapi.Object, error) {
	image, err := image(in.Bundle, "flannel")
	if err != nil {
		return nil, err
	}
	b, err := json.MarshalIndent(flannelConfiguration(in.Cluster), "", "  ")
	if err != nil {
		return nil, fmt.Errorf("cannot encode the flannel configuration: %w", err)
	}
	configuration := string(b) + "\n"
	return kubeapi.ObjectsOf(in.API, owner, flannelManifest, map[string]any{
		"configuration":  configuration,
		"digest":         resource.DigestOf([]byte(configuration)),
		"seLinuxOptions": component.HostFilesAccess(in.Cluster),
		"image":          image,
		"arguments":      flannelArguments(in.Cluster),
		"endpoint":       in.Cluster.Endpoint.Name,
		"port":           strconv.Itoa(in.Cluster.Cluster.APIServer.Port),
	})
}

func flannelArguments(c *cluster.Cluster) []string {
	arguments := []string{"--kube-subnet-mgr", "--iface=$(HOST_IP)"}
	if ranges := c.Network.PodRanges; len(ranges) == 2 && strings.Contains(ranges[0], ":") {
		// In a dual-stack cluster, --iface applies only to IPv4 (LookupExtIface in pkg/ipmatch).
		arguments = append(arguments, "--public-ipv6=$(HOST_IP)")
	}
	if *c.Network.Masquerade {
		arguments = append(arguments, "--ip-masq")
	}
	return arguments
}

func flannelRollouts(c *cluster.Cluster, api kubeapi.API) []workload.Rollout {
	return []workload.Rollout{{API: api, Kind: "DaemonSet", Namespace: "kube-flannel", Name: "kube-flannel-ds",
		Rounds: workload.RoundsOf(len(c.Nodes()))}}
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
	// MTU is the MTU of the host interfaces. flannel subtracts the overhead from it.
	MTU int `json:",omitempty"`
}

// overhead is the number of bytes that flannel reserves for VXLAN (pkg/backend/vxlan/device.go).
const overhead = 50

func flannelConfiguration(c *cluster.Cluster) flannelConfig {
	n := c.Network
	// Use the same backend as kube-proxy, so that one tool shows all rules.
	config := flannelConfig{EnableNFTables: c.ProxyMode() == v1alpha1.NFTables,
		Backend: flannelBackend{Type: n.Flannel.Backend}}
	for _, r := range n.PodRanges {
		if strings.Contains(r, ":") {
			config.EnableIPv6, config.IPv6Network = true, r
		} else {
			config.EnableIPv4, config.Network = true, r
		}
	}
	if n.Flannel.Backend == v1alpha1.VXLAN {
		config.Backend.Port, config.Backend.DirectRouting = n.Flannel.Port, n.Flannel.DirectRouting
		if n.MTU > 0 {
			config.Backend.MTU = n.MTU + overhead
		}
	}
	return config
}

// flannelConflist is the upstream name of flannel's CNI configuration file.
const flannelConflist = "10-flannel.conflist"

// flannelSubnet returns a resource that makes flannel pick up the new Pod CIDR of a re-registered node.
func flannelSubnet(in component.Context, h v1alpha1.Host) resource.Resource {
	return kubenode.FlannelSubnet{Node: h.Name, API: asKubelet(in, h)}
}

// flannelFiles returns flannel's CNI configuration and its runtime directory. The flannel CNI plugin reads
// /run/flannel/subnet.env, which flanneld writes, and delegates to the bridge plugin. ipMasq is false so that only
// flanneld masquerades: by default the bridge plugin would masquerade whenever flanneld does not. The MTU is the one
// that flanneld detects, unless the cluster file sets it. A re-registered node gets a new Pod CIDR, so its bridge needs
// a new address (forceAddress).
//
// With CNI 1.1.0 the runtime calls STATUS, so a node is not Ready until flanneld has a subnet. The plugins in all
// bundles support STATUS. Older runtimes, which ignore cniVersions, use 1.0.0.
func flannelFiles(in component.Context, _ v1alpha1.Host) []resource.Resource {
	mtu := ""
	if n := in.Cluster.Network; n.MTU > 0 {
		mtu = fmt.Sprintf(",\n        \"mtu\": %d", n.MTU)
	}
	directory := files.Directory{Path: "/run/flannel", Purge: true}
	return []resource.Resource{directory, files.NewFile(configurations+flannelConflist, `{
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
        "ipMasq": false`+mtu+`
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

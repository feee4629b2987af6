package metallb

import (
	_ "embed"
	"encoding/base64"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/cluster"
	"github.com/kubewright/kubewright/internal/component"
	"github.com/kubewright/kubewright/internal/component/shared/addons"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/bgp"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
)

var (
	//go:embed bgppassword.yaml
	passwordManifest string
	//go:embed bgppeer.yaml
	peerManifest string
	//go:embed bgpadvertisement.yaml
	advertisementManifest string
)

// bgpGuards returns the check that Calico does not use the routers, if there are any.
func bgpGuards(in component.Context) []resource.Resource {
	routers := lists.Map(in.Cluster.Addons.LoadBalancer.BGPPeers, v1alpha1.BGPPeer.Router)
	if len(routers) == 0 {
		return nil
	}
	return []resource.Resource{bgp.RoutersUnused{API: in.API, Routers: routers}}
}

// bgpParts returns the objects for BGP, or none without peers. Speakers follow them without a restart. The layer 2
// advertisement stays, so that adding a router cuts off no client in the nodes' subnet.
func bgpParts(c *cluster.Cluster) []addons.Part {
	var parts []addons.Part
	var names []string
	for _, peer := range c.Addons.LoadBalancer.BGPPeers {
		name := bgp.PeerName(peer.Router())
		names = append(names, name)
		values := map[string]any{"name": name, "address": peer.Address, "routerASN": peer.RouterASN,
			"clusterASN": peer.ClusterASN, "holdTime": peer.Hold().String(), "nodeSelectors": nodeSelectors(peer),
			"passwordSecret": nil}

		if peer.PasswordFile != "" {
			values["passwordSecret"] = map[string]string{"name": name, "namespace": addons.MetalLB().Namespace}
			parts = append(parts, passwordPart(c, peer))
		}
		parts = append(parts, addons.Part{Manifest: peerManifest, Values: values})
	}

	if len(names) == 0 {
		return nil
	}
	return append(parts, addons.Part{Manifest: advertisementManifest,
		Values: map[string]any{"peers": names, "withdrawnLabel": kubenode.WithdrawnLabel}})
}

// passwordPart returns the Secret of a peer. If the password was not read, as in a restore on another workstation, the
// Secret keeps its value.
func passwordPart(c *cluster.Cluster, peer v1alpha1.BGPPeer) addons.Part {
	password, read := c.BGPPasswords[peer.Address]
	part := addons.Part{Manifest: passwordManifest, Values: map[string]any{"name": bgp.PeerName(peer.Router()),
		"password": base64.StdEncoding.EncodeToString([]byte(password))}}
	if !read {
		part.Ignored = []string{"/data/password"}
	}
	return part
}

// nodeSelectors returns the selectors of the nodes that connect to a router, or nil for all nodes.
func nodeSelectors(peer v1alpha1.BGPPeer) []metav1.LabelSelector {
	switch {
	case peer.Pool != "":
		return []metav1.LabelSelector{{MatchLabels: map[string]string{v1alpha1.PoolLabel: peer.Pool}}}
	case peer.Zone != "":
		return []metav1.LabelSelector{{MatchLabels: map[string]string{v1alpha1.ZoneLabel: peer.Zone}}}
	}
	return nil
}

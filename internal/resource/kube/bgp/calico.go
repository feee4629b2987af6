package bgp

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// CalicoPeer is a BGPPeer object of Calico that names a router.
type CalicoPeer struct {
	Name   string     `json:"name"`
	Router netip.Addr `json:"router"`
}

// Conflict explains why MetalLB cannot peer with the same router.
func (p CalicoPeer) Conflict() string {
	return fmt.Sprintf("Calico already peers with %s (its BGPPeer %s), and a router accepts only one BGP session "+
		"from each node address", p.Router, p.Name)
}

// CalicoRemedy is the advice for a Conflict.
const CalicoRemedy = "Remove the router from addons.loadBalancer.bgpPeers, and let Calico announce the addresses " +
	"with serviceLoadBalancerIPs in its BGPConfiguration"

// listCalicoPeers returns none for a cluster without Calico.
func listCalicoPeers(ctx context.Context, c *kube.Client) ([]CalicoPeer, error) {
	type object struct {
		metav1.ObjectMeta `json:"metadata"`
		Spec              struct {
			PeerIP string `json:"peerIP"`
		} `json:"spec"`
	}
	var peers []CalicoPeer
	kind := kube.Ref{APIVersion: "crd.projectcalico.org/v1", Kind: "BGPPeer"}
	err := c.Visit(ctx, kind, kube.Query{}, func(o *object) {
		if router, err := netip.ParseAddr(o.Spec.PeerIP); err == nil {
			peers = append(peers, CalicoPeer{Name: o.Name, Router: router})
		} else if withPort, err := netip.ParseAddrPort(o.Spec.PeerIP); err == nil {
			peers = append(peers, CalicoPeer{Name: o.Name, Router: withPort.Addr()})
		}
	})
	if err != nil && !kube.IsNotFound(err) {
		return nil, kubeapi.MarkTransient(fmt.Errorf("listing Calico's BGPPeer objects: %w", err))
	}
	return peers, nil
}

// RoutersUnused blocks its step if Calico peers with one of the routers. MetalLB's session would then never be
// established, or would displace the one that carries the routes to Pods. It changes nothing.
type RoutersUnused struct {
	kubeapi.API `json:"api"`
	Routers     []netip.Addr `json:"routers"`
}

// ID is the same on every host.
func (RoutersUnused) ID() resource.ID { return resource.ID{Kind: "bgp-routers", Name: "cluster"} }

// Observe sets Blocked for the first conflict. A cluster that is being created has none.
func (r RoutersUnused) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	o := resource.Observed{State: resource.Present}
	if r.API.New {
		return o, nil
	}
	c, err := r.API.Open(ctx, env)
	if err != nil {
		return resource.Observed{}, err
	}
	peers, err := listCalicoPeers(ctx, c)
	if err != nil {
		return resource.Observed{}, err
	}

	if i := slices.IndexFunc(peers, func(p CalicoPeer) bool { return slices.Contains(r.Routers, p.Router) }); i >= 0 {
		o.Blocked = peers[i].Conflict() + ". " + CalicoRemedy
	}
	return o, nil
}

// Diff reports no changes.
func (RoutersUnused) Diff(resource.Observed) []resource.Change { return nil }

// Apply does nothing.
func (RoutersUnused) Apply(context.Context, *resource.Env, resource.Observed) error { return nil }

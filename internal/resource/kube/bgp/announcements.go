// Package bgp reads which nodes MetalLB wants to announce a Service over BGP, withdraws the routes of a node, and finds
// the routers that Calico uses. It uses only the Kubernetes API, which knows nothing about sessions; see package
// bgpsession.
package bgp

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// namespace holds the objects of the MetalLB add-on.
const namespace = "metallb-system"

// PeerName returns the name of the BGPPeer object for a router.
func PeerName(router netip.Addr) string { return "router-" + router.String() }

// Announcement is a speaker's record that it sends the addresses of a Service to some peers, whenever its sessions with
// them are established. The record outlives a node that has failed.
type Announcement struct {
	Node      string `json:"node"`
	Namespace string `json:"serviceNamespace"`
	Name      string `json:"serviceName"`
	// Peers holds the names of BGPPeer objects.
	Peers []string `json:"peers"`
}

// Announcements holds the announcements by Service: "default/web".
type Announcements map[string][]Announcement

// ListAnnouncements returns the announcements of all nodes. There are none before MetalLB is installed.
func ListAnnouncements(ctx context.Context, c *kube.Client) (Announcements, error) {
	return listAnnouncements(ctx, c, kube.Query{})
}

func listAnnouncements(ctx context.Context, c *kube.Client, selected kube.Query) (Announcements, error) {
	type object struct {
		Status Announcement `json:"status"`
	}
	all := Announcements{}
	kind := kube.Ref{APIVersion: "metallb.io/v1beta1", Kind: "ServiceBGPStatus", Namespace: namespace}
	err := c.Visit(ctx, kind, selected, func(o *object) {
		if a := o.Status; a.Node != "" { // a speaker sets the status after it has created the object
			service := a.Namespace + "/" + a.Name
			all[service] = append(all[service], a)
		}
	})
	if err != nil && !kube.IsNotFound(err) {
		return nil, kubeapi.MarkTransient(fmt.Errorf("listing MetalLB's ServiceBGPStatus objects: %w", err))
	}
	return all, nil
}

// Report reads the addresses of LoadBalancer Services, and who announces them. Its result is a State.
type Report struct {
	API kubeapi.API `json:"api"`
}

// State is the result of a Report.
type State struct {
	Addresses []Address `json:"addresses,omitempty"`
	// CalicoPeers lists the routers with which Calico peers.
	CalicoPeers []CalicoPeer `json:"calicoPeers,omitempty"`
}

// Address is an address of a LoadBalancer Service.
type Address struct {
	IP netip.Addr `json:"ip"`
	// Service includes the namespace: "default/web".
	Service       string         `json:"service"`
	Announcements []Announcement `json:"announcements,omitempty"`
	// NoEndpoints is true if there is no announcement, and the Service has no ready endpoint.
	NoEndpoints bool `json:"noEndpoints,omitempty"`
}

// ID is the same on every host.
func (Report) ID() resource.ID { return resource.ID{Kind: "bgp-announcements", Name: "cluster"} }

// Look skips Services with a loadBalancerClass, which belong to another implementation.
func (r Report) Look(ctx context.Context, env *resource.Env) (State, error) {
	c, err := r.API.Open(ctx, env)
	if err != nil {
		return State{}, err
	}
	addresses, err := listAddresses(ctx, c)
	if err != nil {
		return State{}, err
	}
	announcements, err := ListAnnouncements(ctx, c)
	if err != nil {
		return State{}, err
	}

	for i, a := range addresses {
		addresses[i].Announcements = announcements[a.Service]
	}
	if err := markWithoutEndpoints(ctx, c, addresses); err != nil {
		return State{}, err
	}

	calicoPeers, err := listCalicoPeers(ctx, c)
	return State{Addresses: addresses, CalicoPeers: calicoPeers}, err
}

func listAddresses(ctx context.Context, c *kube.Client) ([]Address, error) {
	var addresses []Address
	selected := kube.Query{Fields: "spec.type=LoadBalancer"}
	if err := c.Visit(ctx, kube.Ref{APIVersion: "v1", Kind: "Service"}, selected, func(s *corev1.Service) {
		if s.Spec.LoadBalancerClass != nil || s.DeletionTimestamp != nil {
			return
		}
		for _, ingress := range s.Status.LoadBalancer.Ingress {
			if ip, err := netip.ParseAddr(ingress.IP); err == nil {
				addresses = append(addresses, Address{IP: ip, Service: kube.NameOf(s)})
			}
		}
	}); err != nil {
		return nil, fmt.Errorf("listing LoadBalancer Services: %w", err)
	}
	return addresses, nil
}

// markWithoutEndpoints sets NoEndpoints. It makes no request if all addresses have announcements.
func markWithoutEndpoints(ctx context.Context, c *kube.Client, addresses []Address) error {
	unannounced := func(a Address) bool { return len(a.Announcements) == 0 }
	if !slices.ContainsFunc(addresses, unannounced) {
		return nil
	}

	served := map[string]bool{}
	isReady := func(e discoveryv1.Endpoint) bool { return e.Conditions.Ready == nil || *e.Conditions.Ready }
	kind := kube.Ref{APIVersion: "discovery.k8s.io/v1", Kind: "EndpointSlice"}
	if err := c.Visit(ctx, kind, kube.Query{}, func(s *discoveryv1.EndpointSlice) {
		if slices.ContainsFunc(s.Endpoints, isReady) {
			served[s.Namespace+"/"+s.Labels[discoveryv1.LabelServiceName]] = true
		}
	}); err != nil {
		return fmt.Errorf("listing EndpointSlices: %w", err)
	}

	for i, a := range addresses {
		addresses[i].NoEndpoints = unannounced(a) && !served[a.Service]
	}
	return nil
}

package kubenode

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubeapi"
)

// LiveNodesReport finds out which of the nodes that SSH cannot reach are alive. Its result is a LiveNodes.
type LiveNodesReport struct {
	API kubeapi.API `json:"api"`
	// SSHPorts holds the SSH port of each node to examine.
	SSHPorts map[string]int `json:"sshPorts"`
}

// LiveNodes holds the nodes whose kubelets have just renewed their Leases, by name.
type LiveNodes map[string]LiveNode

// LiveNode describes a node that is alive.
type LiveNode struct {
	// PortUser is a Pod or a Service that receives the connections to the SSH port, or nil if the API shows none.
	PortUser *kube.Ref `json:"portUser,omitempty"`
}

const (
	// RenewalWait is the time within which a kubelet renews its Lease. By default, it does that every 10 s.
	RenewalWait = 15 * time.Second
	renewalPoll = 500 * time.Millisecond
)

// ID is the same on every host.
func (LiveNodesReport) ID() resource.ID { return resource.ID{Kind: "live-nodes", Name: "cluster"} }

// Look watches the Leases of all nodes concurrently.
func (r LiveNodesReport) Look(ctx context.Context, env *resource.Env) (LiveNodes, error) {
	c, err := r.API.Open(ctx, env)
	if err != nil {
		return nil, err
	}

	live := LiveNodes{}
	var mu sync.Mutex
	var group errgroup.Group
	for node, port := range r.SSHPorts {
		group.Go(func() error {
			if renews, err := renewsLease(ctx, c, node, env.Kernel.Now); !renews {
				return err
			}
			user, _ := findPortUser(ctx, c, node, int32(port)) // the node is alive, even if the search fails
			mu.Lock()
			defer mu.Unlock()
			live[node] = LiveNode{PortUser: user}
			return nil
		})
	}
	return live, group.Wait()
}

// renewsLease reports whether a kubelet renews its Lease now. A recent renewal is no proof, because the host may have
// died since then. It returns false as soon as the next renewal is overdue.
func renewsLease(ctx context.Context, c *kube.Client, node string, now func() time.Time) (bool, error) {
	ref := kube.Ref{APIVersion: "coordination.k8s.io/v1", Kind: "Lease", Namespace: corev1.NamespaceNodeLease,
		Name: node}
	var first time.Time
	for start := time.Now(); time.Since(start) < RenewalWait; {
		lease, err := c.Read[coordinationv1.Lease](ctx, ref)
		switch {
		case kube.IsNotFound(err):
			return false, nil
		case err != nil:
			return false, fmt.Errorf("reading %s: %w", ref, err)
		case lease.Spec.RenewTime == nil || now().Sub(lease.Spec.RenewTime.Time) > RenewalWait:
			return false, nil
		case first.IsZero():
			first = lease.Spec.RenewTime.Time
		case !first.Equal(lease.Spec.RenewTime.Time):
			return true, nil
		}

		if err := resource.Sleep(ctx, renewalPoll); err != nil {
			return false, err
		}
	}
	return false, nil
}

// findPortUser returns a Pod or a Service that receives the connections to a TCP port of a node, or nil.
func findPortUser(ctx context.Context, c *kube.Client, name string, port int32) (*kube.Ref, error) {
	pods, err := c.PodsOn(ctx, name)
	if err != nil {
		return nil, err
	}
	if i := slices.IndexFunc(pods, func(p *corev1.Pod) bool { return usesHostPort(p, port) }); i >= 0 {
		return new(kube.PodRef(pods[i].Namespace, pods[i].Name)), nil
	}

	node, err := c.Node(ctx, name, kube.Cached)
	if err != nil {
		return nil, err
	}
	var user *kube.Ref
	err = c.Visit(ctx, kube.Ref{APIVersion: "v1", Kind: "Service"}, kube.Query{}, func(s *corev1.Service) {
		if user == nil && capturesPort(s, node, port) {
			user = &kube.Ref{APIVersion: "v1", Kind: "Service", Namespace: s.Namespace, Name: s.Name}
		}
	})
	return user, err
}

func isTCP(p corev1.Protocol) bool { return p == "" || p == corev1.ProtocolTCP }

// usesHostPort reports whether a Pod that has not finished has the given TCP host port.
func usesHostPort(p *corev1.Pod, port int32) bool {
	if p.Status.Phase == corev1.PodSucceeded || p.Status.Phase == corev1.PodFailed {
		return false
	}
	matches := func(p corev1.ContainerPort) bool { return p.HostPort == port && isTCP(p.Protocol) }
	return slices.ContainsFunc(slices.Concat(p.Spec.InitContainers, p.Spec.Containers),
		func(c corev1.Container) bool { return slices.ContainsFunc(c.Ports, matches) })
}

// capturesPort reports whether a Service has a TCP port as its node port, or on one of the node's addresses.
func capturesPort(s *corev1.Service, node *corev1.Node, port int32) bool {
	addresses := slices.Clone(s.Spec.ExternalIPs)
	for _, ingress := range s.Status.LoadBalancer.Ingress {
		addresses = append(addresses, ingress.IP)
	}
	onNode := slices.ContainsFunc(node.Status.Addresses,
		func(a corev1.NodeAddress) bool { return slices.Contains(addresses, a.Address) })

	return slices.ContainsFunc(s.Spec.Ports, func(p corev1.ServicePort) bool {
		return isTCP(p.Protocol) && (p.NodePort == port || (onNode && p.Port == port))
	})
}

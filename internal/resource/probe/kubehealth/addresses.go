package kubehealth

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource"
)

// SharedAddress is an IP address that several Pods use.
type SharedAddress struct {
	Address string      `json:"address"`
	Pods    []PodOnNode `json:"pods"`
}

// PodOnNode identifies a Pod and its node.
type PodOnNode struct {
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
	Node      string `json:"node"`
}

const (
	// statusLag is the time within which a kubelet reports that a Pod has lost its address.
	statusLag = 3 * time.Second
	// maxSharedAddresses is the number of shared addresses that are confirmed and reported.
	maxSharedAddresses = 50
)

// addressUsers holds the Pods that use each address.
type addressUsers map[string][]PodOnNode

// add records a Pod's addresses. A Pod's status keeps its address after the Pod has finished or lost its sandbox, so
// those Pods do not count.
func (users addressUsers) add(p *corev1.Pod) {
	finished := p.Status.Phase == corev1.PodSucceeded || p.Status.Phase == corev1.PodFailed
	if p.Spec.HostNetwork || p.DeletionTimestamp != nil || finished || lacksSandbox(p) {
		return
	}
	for _, ip := range p.Status.PodIPs {
		users[ip.IP] = append(users[ip.IP], PodOnNode{Namespace: p.Namespace, Name: p.Name, Node: p.Spec.NodeName})
	}
}

// shared returns the addresses of more than one Pod.
func (users addressUsers) shared() []SharedAddress {
	var shared []SharedAddress
	for _, address := range slices.Sorted(maps.Keys(users)) {
		if len(users[address]) > 1 && len(shared) < maxSharedAddresses {
			pods := slices.SortedFunc(slices.Values(users[address]), func(a, b PodOnNode) int {
				return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name))
			})
			shared = append(shared, SharedAddress{Address: address, Pods: pods})
		}
	}
	return shared
}

// confirmShared reads the Pods again a moment later, and returns the addresses that they still share. After a reboot, a
// new sandbox can get an address that another Pod's status still shows.
func confirmShared(ctx context.Context, c *kube.Client, suspected []SharedAddress) ([]SharedAddress, error) {
	if len(suspected) == 0 {
		return nil, nil
	}
	if err := resource.Sleep(ctx, statusLag); err != nil {
		return nil, err
	}

	suspects := map[PodOnNode]bool{}
	for _, s := range suspected {
		for _, p := range s.Pods {
			suspects[p] = true
		}
	}

	var mu sync.Mutex
	users := addressUsers{}
	var g errgroup.Group
	g.SetLimit(maxRequests)
	for p := range suspects {
		g.Go(func() error {
			ref := coreRef("Pod", p.Namespace, p.Name)
			switch pod, err := c.Read[corev1.Pod](ctx, ref); {
			case err == nil:
				mu.Lock()
				defer mu.Unlock()
				users.add(pod)
			case !kube.IsNotFound(err):
				return fmt.Errorf("reading %s: %w", ref, err)
			}
			return nil
		})
	}

	if err := g.Wait(); err != nil {
		return nil, err
	}
	return users.shared(), nil
}

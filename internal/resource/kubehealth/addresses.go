package kubehealth

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/internal/client/kube"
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

// sharedAddresses returns the addresses of more than one Pod. A Pod's status keeps its address after the Pod has
// finished or lost its sandbox, so those Pods do not count.
func sharedAddresses(pods []*corev1.Pod) []SharedAddress {
	users := map[string][]PodOnNode{}
	for _, p := range pods {
		finished := p.Status.Phase == corev1.PodSucceeded || p.Status.Phase == corev1.PodFailed
		if p.Spec.HostNetwork || p.DeletionTimestamp != nil || finished || lacksSandbox(p) {
			continue
		}
		for _, ip := range p.Status.PodIPs {
			if pod := (PodOnNode{p.Namespace, p.Name, p.Spec.NodeName}); !slices.Contains(users[ip.IP], pod) {
				users[ip.IP] = append(users[ip.IP], pod)
			}
		}
	}
	var shared []SharedAddress
	for _, address := range slices.Sorted(maps.Keys(users)) {
		if len(users[address]) > 1 && len(shared) < maxSharedAddresses {
			shared = append(shared, SharedAddress{address, users[address]})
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
	if err := pause(ctx, statusLag); err != nil {
		return nil, err
	}
	var pods []*corev1.Pod
	for _, s := range suspected {
		for _, p := range s.Pods {
			ref := coreRef("Pod", p.Namespace, p.Name)
			switch pod, err := kube.Read[corev1.Pod](ctx, c, ref); {
			case err == nil:
				pods = append(pods, pod)
			case !kube.IsNotFound(err):
				return nil, fmt.Errorf("reading %s: %w", ref, err)
			}
		}
	}
	return sharedAddresses(pods), nil
}

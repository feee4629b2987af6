package container

import (
	"cmp"
	"context"
	"errors"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/measure"
	"github.com/kubewright/kubewright/internal/resource"
)

// PodReachReport tries targets from the network of a Pod on the machine, as its containers would. It finds a
// PodReachFound.
type PodReachReport struct {
	// Restricted are namespaces whose Pods may be kept from targets on purpose: none of them is taken.
	Restricted []string         `json:"restricted,omitempty"`
	Targets    []measure.Target `json:"targets"`
}

// PodReachFound is what a Pod reaches.
type PodReachFound struct {
	// Namespace and Pod are whose network it was tried from; empty if no Pod has one of its own.
	Namespace string `json:"namespace,omitempty"`
	Pod       string `json:"pod,omitempty"`
	// Reached are the targets, in their order.
	Reached []measure.Reached `json:"reached,omitempty"`
}

// maxReachPods are how many Pods of a machine are tried: the network of one may be special, such as that of a VPN.
const maxReachPods = 2

// ID is the same everywhere.
func (r PodReachReport) ID() resource.ID { return resource.ID{Kind: "pod-reach", Name: "machine"} }

// Look tries from the cluster's own Pods first, then from the oldest. If one does not reach everything, another one is
// tried, and the one counts that reaches more.
func (r PodReachReport) Look(ctx context.Context, env *resource.Env) (any, error) {
	pods, err := env.CRI.Pods(ctx, nil)
	if err != nil {
		return nil, err
	}
	pods = slices.DeleteFunc(slices.Clone(pods), func(p *cri.PodSandbox) bool {
		return p.GetState() != cri.PodSandboxState_SANDBOX_READY ||
			slices.Contains(r.Restricted, p.GetMetadata().GetNamespace())
	})
	slices.SortStableFunc(pods, func(a, b *cri.PodSandbox) int {
		others := func(p *cri.PodSandbox) int {
			// Nobody keeps those from the cluster's network.
			if p.GetMetadata().GetNamespace() == metav1.NamespaceSystem {
				return 0
			}
			return 1
		}
		return cmp.Or(cmp.Compare(others(a), others(b)), cmp.Compare(a.GetCreatedAt(), b.GetCreatedAt()))
	})
	var best PodReachFound
	var failed []error
	fewest, tried := len(r.Targets)+1, 0
	for _, p := range pods {
		network, err := env.CRI.Network(ctx, p.GetId())
		var reached []measure.Reached
		if err == nil && network != "" {
			reached, err = env.Measure.Reach(ctx, network, r.Targets)
		}
		switch {
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case err != nil: // it may have ended meanwhile
			failed = append(failed, err)
			continue
		case network == "":
			continue
		}
		missed := 0
		for _, t := range reached {
			if t.Obstacle != "" {
				missed++
			}
		}
		if missed < fewest {
			of := p.GetMetadata()
			fewest, best = missed, PodReachFound{Namespace: of.GetNamespace(), Pod: of.GetName(), Reached: reached}
		}
		if tried++; fewest == 0 || tried == maxReachPods {
			break
		}
	}
	if best.Pod == "" && len(failed) > 0 {
		return nil, errors.Join(failed...)
	}
	return best, nil
}

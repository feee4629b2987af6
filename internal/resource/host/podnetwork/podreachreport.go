package podnetwork

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/probe/measure"
	"github.com/kubewright/kubewright/internal/resource/probe/testpod"
)

// PodReachReport probes targets from the network namespace of a Pod on the machine, as the Pod's containers would. Its
// result is a PodReachFound.
type PodReachReport struct {
	// Restricted lists namespaces whose Pods may be blocked from the targets on purpose. Their Pods are never used.
	Restricted []string         `json:"restricted,omitempty"`
	Targets    []measure.Target `json:"targets"`
	// HostTargets are probed from the host's own network.
	HostTargets []measure.Target `json:"hostTargets,omitempty"`
}

// PodReachFound describes which targets a Pod can reach.
type PodReachFound struct {
	// Namespace and Pod identify the Pod that the probes ran from. They are empty if no Pod has its own network
	// namespace.
	Namespace string `json:"namespace,omitempty"`
	Pod       string `json:"pod,omitempty"`
	// Reached holds one result per target, in the same order.
	Reached []measure.Reached `json:"reached,omitempty"`
	// HostReached holds one result per host target, in the same order.
	HostReached []measure.Reached `json:"hostReached,omitempty"`
}

// maxReachPods is the number of Pods tried per machine. One Pod is not enough, because it may have special networking,
// such as a VPN.
const maxReachPods = 2

// ID returns the same ID on every host.
func (r PodReachReport) ID() resource.ID { return resource.ID{Kind: "pod-reach", Name: "machine"} }

// Look probes from a Pod and from the host at the same time.
func (r PodReachReport) Look(ctx context.Context, env *resource.Env) (PodReachFound, error) {
	var fromHost []measure.Reached
	var hostErr error
	var probing sync.WaitGroup
	if len(r.HostTargets) > 0 {
		const hostNamespace = ""
		probing.Go(func() { fromHost, hostErr = env.Measure.Reach(ctx, hostNamespace, r.HostTargets) })
	}

	result, err := r.probeFromPod(ctx, env)
	probing.Wait()
	if err := cmp.Or(err, hostErr); err != nil {
		return PodReachFound{}, err
	}
	result.HostReached = fromHost
	return result, nil
}

// probeFromPod probes the targets from the network namespace of a running Pod, preferably the oldest in kube-system. If
// that Pod cannot reach every target, it tries up to maxReachPods Pods in all, and returns the best result.
func (r PodReachReport) probeFromPod(ctx context.Context, env *resource.Env) (PodReachFound, error) {
	pods, err := env.CRI.Pods(ctx, anyLabels)
	if err != nil {
		return PodReachFound{}, err
	}

	var best PodReachFound
	var errs []error
	fewestMissed := len(r.Targets) + 1
	tried := 0
	for _, p := range r.probeCandidates(pods) {
		networkNamespace, err := env.CRI.Network(ctx, p.GetId())
		var reached []measure.Reached
		if err == nil && networkNamespace != "" {
			reached, err = env.Measure.Reach(ctx, networkNamespace, r.Targets)
		}

		missed := lists.Count(reached, func(t measure.Reached) bool { return t.Obstacle != "" })
		switch {
		case ctx.Err() != nil:
			return PodReachFound{}, ctx.Err()
		case (err != nil || missed > 0) && hasStopped(ctx, env, p): // its network was removed during the probe
			continue
		case err != nil:
			errs = append(errs, err)
			continue
		case networkNamespace == "": // the Pod has no network namespace of its own
			continue
		}

		if missed < fewestMissed {
			metadata := p.GetMetadata()
			fewestMissed = missed
			best = PodReachFound{Namespace: metadata.GetNamespace(), Pod: metadata.GetName(), Reached: reached}
		}

		tried++
		if fewestMissed == 0 || tried == maxReachPods {
			break
		}
	}

	if best.Pod == "" && len(errs) > 0 {
		return PodReachFound{}, errors.Join(errs...)
	}
	return best, nil
}

// hasStopped reports whether a sandbox is known to run no longer.
func hasStopped(ctx context.Context, env *resource.Env, pod *cri.PodSandbox) bool {
	current, err := env.CRI.Pods(ctx, pod.GetLabels())
	return err == nil && !slices.ContainsFunc(current, func(p *cri.PodSandbox) bool {
		return p.GetId() == pod.GetId() && p.GetState() == cri.PodSandboxState_SANDBOX_READY
	})
}

// probeCandidates returns the running Pods that can be probed from, without test Pods and those in restricted
// namespaces. Pods in kube-system come first, and older Pods before newer ones.
func (r PodReachReport) probeCandidates(pods []*cri.PodSandbox) []*cri.PodSandbox {
	candidates := slices.DeleteFunc(slices.Clone(pods), func(p *cri.PodSandbox) bool {
		return p.GetState() != cri.PodSandboxState_SANDBOX_READY || p.GetLabels()[testpod.Label] != "" ||
			slices.Contains(r.Restricted, p.GetMetadata().GetNamespace())
	})

	rank := func(p *cri.PodSandbox) int {
		// kube-system Pods are unlikely to be cut off from the cluster network.
		if p.GetMetadata().GetNamespace() == metav1.NamespaceSystem {
			return 0
		}
		return 1
	}
	slices.SortStableFunc(candidates, func(a, b *cri.PodSandbox) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a.GetCreatedAt(), b.GetCreatedAt()))
	})
	return candidates
}

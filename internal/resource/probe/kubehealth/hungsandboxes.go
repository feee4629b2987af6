package kubehealth

import (
	"context"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/kubewright/kubewright/internal/client/kube"
)

const (
	// sandboxHang is how long a Pod must have waited for its sandbox while nothing else started on its node. A kubelet
	// reports a runtime or a network plugin that hangs only after 4 minutes.
	sandboxHang = 2 * time.Minute
	// maxSuspectsPerNode keeps one node from using up the maxRequests Pods whose events are read.
	maxSuspectsPerNode = 4
)

// sandboxFailureReasons returns the reasons of the events in which a kubelet reports that it cannot create a sandbox.
func sandboxFailureReasons() []string {
	return []string{"FailedCreatePodSandBox", "FailedCreatePodContainer", "FailedToMakePodDataDirectories"}
}

// isLocalVolume reports whether a volume needs no storage system. Other volumes can delay a Pod without any event.
func isLocalVolume(v corev1.Volume) bool {
	return v.Projected != nil || v.ConfigMap != nil || v.Secret != nil || v.DownwardAPI != nil || v.EmptyDir != nil ||
		v.HostPath != nil
}

// mayHang reports whether a new Pod has waited too long for its sandbox, and needs no storage system or device.
func (a startAnalysis) mayHang(p *corev1.Pod) bool {
	if p.Status.Phase != corev1.PodPending || !lacksSandbox(p) || len(p.Spec.ResourceClaims) > 0 ||
		slices.ContainsFunc(p.Spec.Volumes, func(v corev1.Volume) bool { return !isLocalVolume(v) }) {
		return false
	}
	waiting := later(p.CreationTimestamp.Time, sandboxMissingSince(p))
	progress := later(a.lastSandbox[p.Spec.NodeName], a.lastHostPod[p.Spec.NodeName])
	return a.now.Sub(later(waiting, progress)) > sandboxHang
}

// findHung examines a sample of the Pods that have waited too long for a sandbox. It maps the UID of each sampled Pod
// to whether the Pod hangs, which means that none of its events explains the wait.
func (a startAnalysis) findHung(ctx context.Context, c *kube.Client, pods []*corev1.Pod) (map[types.UID]bool, error) {
	var suspects []*corev1.Pod
	onNode := map[string]int{}
	for _, p := range pods {
		node := p.Spec.NodeName
		sampleHasRoom := len(suspects) < maxRequests && onNode[node] < maxSuspectsPerNode
		// A Pod for which judgeSandbox has a verdict is failing, not hanging.
		if sampleHasRoom && a.mayHang(p) && a.judgeSandbox(p).stage == "" {
			suspects = append(suspects, p)
			onNode[node]++
		}
	}

	explained := make([]bool, len(suspects))
	var g errgroup.Group
	for i, p := range suspects {
		g.Go(func() error {
			q := kube.Query{Fields: "involvedObject.uid=" + string(p.UID)}
			events := kube.Ref{APIVersion: "v1", Kind: "Event", Namespace: p.Namespace}
			return c.Visit(ctx, events, q, func(e *corev1.Event) {
				explained[i] = explained[i] || a.explainsWait(e)
			})
		})
	}

	if err := g.Wait(); err != nil {
		return nil, fmt.Errorf("listing the events of Pods without a sandbox: %w", err)
	}
	hung := map[types.UID]bool{}
	for i, p := range suspects {
		hung[p.UID] = !explained[i]
	}
	return hung, nil
}

// explainsWait reports whether an event shows that the kubelet waits for something other than the sandbox, such as a
// ConfigMap. Some kubelets report a sandbox only after the images are pulled, and a pull has one event however long it
// takes.
func (a startAnalysis) explainsWait(e *corev1.Event) bool {
	return e.Source.Component == "kubelet" && !slices.Contains(sandboxFailureReasons(), e.Reason) &&
		(e.Reason == "Pulling" || a.now.Sub(e.LastTimestamp.Time) <= sandboxEventAge)
}

// judgeHung describes a Pod that findHung returned.
func (a startAnalysis) judgeHung(p *corev1.Pod) verdict {
	message := "it has been in ContainerCreating for over 2 minutes, and the kubelet reports no error"
	if f, failed := a.sandboxes[p.UID]; failed {
		message = f.message
	}
	return a.sandboxVerdict(p, sandboxMissingSince(p), message)
}

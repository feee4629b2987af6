package kubehealth

import (
	"context"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster/condition"
)

// CreationTime is how long a scheduled Pod may wait for a container before it is reported, whatever the cause.
const CreationTime = 30 * time.Second

// judgeCreation returns a verdict for a pending Pod that has waited at least CreationTime for its next container to be
// created. The verdict is empty for any other Pod, for a static Pod, and for a Pod that waits because of a crash or a
// failed pull.
func (a startAnalysis) judgeCreation(p *corev1.Pod) verdict {
	_, static := p.Annotations[corev1.MirrorPodAnnotationKey]
	// The wait starts at the Pod's last progress: creation, scheduling, initialization or a finished init container.
	since := later(p.CreationTimestamp.Time, kube.PodCondition(p, corev1.PodScheduled).LastTransitionTime.Time)
	initialized := kube.PodCondition(p, corev1.PodInitialized)
	since = later(since, initialized.LastTransitionTime.Time)
	for _, c := range p.Status.InitContainerStatuses {
		if done := c.State.Terminated; done != nil {
			since = later(since, done.FinishedAt.Time)
		} else if c.State.Running != nil && initialized.Status != corev1.ConditionTrue {
			return verdict{} // an init container may run for any length of time
		}
	}

	if static || p.Status.Phase != corev1.PodPending || a.now.Sub(since) < CreationTime {
		return verdict{}
	}
	if p.Status.StartTime == nil { // the kubelet has not reported on the Pod
		return verdict{stage: Creating, message: "Pending"}
	}
	if waiting := kube.FirstWaiting(p); waiting.Is(condition.Starting, condition.ContainerFailed, condition.NotReady) {
		return verdict{stage: Creating, message: waiting.Message}
	}
	return verdict{}
}

// explainCreations appends Kubernetes' events to the messages of the first maxRequests failures at the stage Creating.
// It modifies failures in place.
func explainCreations(ctx context.Context, c *kube.Client, now time.Time, failures []StartFailure) {
	var requests sync.WaitGroup
	requestsLeft := maxRequests
	for i, f := range failures {
		if f.Stage == Creating && requestsLeft > 0 {
			requestsLeft--
			requests.Go(func() {
				failures[i].Message = c.Explain(ctx, f.Message, now, kube.PodRef(f.Namespace, f.Name))
			})
		}
	}
	requests.Wait()
}

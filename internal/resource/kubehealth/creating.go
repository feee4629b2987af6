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

// judgeCreation describes a Pod whose next container is overdue. It ignores crashes and failed pulls.
func (a startAnalysis) judgeCreation(p *corev1.Pod) verdict {
	_, static := p.Annotations[corev1.MirrorPodAnnotationKey]
	since := later(p.CreationTimestamp.Time, kube.PodCondition(p, corev1.PodScheduled).LastTransitionTime.Time)
	initialized := kube.PodCondition(p, corev1.PodInitialized)
	since = later(since, initialized.LastTransitionTime.Time)
	for _, c := range p.Status.InitContainerStatuses {
		if done := c.State.Terminated; done != nil {
			since = later(since, done.FinishedAt.Time)
		} else if c.State.Running != nil && initialized.Status != corev1.ConditionTrue {
			return verdict{}
		}
	}

	if static || p.Status.Phase != corev1.PodPending || a.now.Sub(since) < CreationTime {
		return verdict{}
	}
	if p.Status.StartTime == nil {
		return verdict{stage: Creating, message: "Pending"}
	}
	if w := kube.FirstWaiting(p); w.Is(condition.Starting, condition.ContainerFailed, condition.NotReady) {
		return verdict{stage: Creating, message: w.Message}
	}
	return verdict{}
}

// explainCreations adds Kubernetes' events to the first failures at the stage Creating.
func explainCreations(ctx context.Context, c *kube.Client, now time.Time, failures []StartFailure) {
	var requests sync.WaitGroup
	left := maxRequests
	for i, f := range failures {
		if f.Stage == Creating && left > 0 {
			left--
			requests.Go(func() {
				failures[i].Message = c.Explain(ctx, f.Message, now, kube.PodRef(f.Namespace, f.Name))
			})
		}
	}
	requests.Wait()
}

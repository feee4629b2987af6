package kube

import (
	"cmp"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/internal/cluster/condition"
)

// waitingReasons classifies the reasons that the kubelet gives for a waiting container.
var waitingReasons = map[string]condition.Reason{
	"": condition.Starting, "ContainerCreating": condition.Starting, "PodInitializing": condition.Starting,
	"ErrImagePull": condition.ImagePullFailed, "ImagePullBackOff": condition.ImagePullFailed,
	"ErrImageNeverPull": condition.ImageNotPullable, "InvalidImageName": condition.ImageNotPullable,
	"CreateContainerError": condition.ContainerFailed, "RunContainerError": condition.ContainerFailed,
	"ImageInspectError": condition.ImageUnreadable, "CrashLoopBackOff": condition.Crashed,
}

// Waiting returns the reason why a container is waiting, in the kubelet's words, or no fault if it is not waiting.
func Waiting(c corev1.ContainerStatus) condition.Condition {
	w := c.State.Waiting
	if w == nil {
		return condition.Condition{}
	}
	message := cmp.Or(w.Reason, "Waiting")
	if w.Message != "" {
		message += ": " + w.Message
	}
	return condition.New(cmp.Or(waitingReasons[w.Reason], condition.NotReady), c.Name, message)
}

// FirstWaiting returns the result of Waiting for a Pod's first waiting container, including init containers.
func FirstWaiting(p *corev1.Pod) condition.Condition {
	for _, c := range slices.Concat(p.Status.InitContainerStatuses, p.Status.ContainerStatuses) {
		if w := Waiting(c); w.Failed() {
			return w
		}
	}
	return condition.Condition{}
}

// The kubelet resets the crash backoff of a container that has run for crashLoopTime.
const crashLoopTime = 10 * time.Minute

// IsStable reports whether a Pod is ready, is meant to keep running, and is not just between two crashes. Static Pods
// are left to the probes of their steps.
func IsStable(pod *corev1.Pod, now time.Time) bool {
	_, static := pod.Annotations[corev1.MirrorPodAnnotationKey]
	return IsPodReady(pod) && !static && pod.Spec.RestartPolicy == corev1.RestartPolicyAlways &&
		!slices.ContainsFunc(pod.Status.ContainerStatuses, func(s corev1.ContainerStatus) bool {
			last := s.LastTerminationState.Terminated
			return last != nil && now.Sub(last.FinishedAt.Time) < crashLoopTime
		})
}

package workload

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster/condition"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/systemd"
)

// crash identifies a container that exited without a termination message in its Pod's status.
type crash struct {
	pod, container string
	restarted      bool // the container was restarted, so the crash is in its previous log
}

// podTrouble returns the most informative reason why one of the Pods is not ready: "Pod coredns-7f9c-x2x on w1:
// coredns: ImagePullBackOff: …". If a container of that Pod crashed, it also returns the container, whose log may have
// details.
func podTrouble(pods []*corev1.Pod) (trouble condition.Condition, of crash) {
	best := 0
	for _, p := range pods {
		if kube.IsPodReady(p) || p.DeletionTimestamp != nil {
			continue
		}
		why, telling, crashed := notReadyReason(p)
		if telling <= best {
			continue
		}
		best = telling
		of = crash{p.Name, crashed, false}
		trouble = condition.New(podFault(p), p.Name, podOn(p)+": "+why).WithPeers(p.Spec.NodeName)
	}
	return trouble, of
}

// podFault classifies a Pod that is not ready.
func podFault(p *corev1.Pod) condition.Reason {
	if kube.PodCondition(p, corev1.PodScheduled).Status == corev1.ConditionFalse {
		return condition.Unschedulable
	}
	return cmp.Or(kube.FirstWaiting(p).Reason, condition.NotReady)
}

// podOn names a Pod and its node.
func podOn(p *corev1.Pod) string {
	if p.Spec.NodeName != "" {
		return "Pod " + p.Name + " on " + p.Spec.NodeName
	}
	return "Pod " + p.Name
}

// restartedPod describes a Pod with a container that crashed and has since run for no longer than the restart delay, so
// that it may be crash-looping. A container that was stopped by a reboot does not count as crashed.
func restartedPod(pods []*corev1.Pod, now time.Time) (trouble condition.Condition, of crash) {
	for _, p := range pods {
		for _, c := range p.Status.ContainerStatuses {
			running := c.State.Running
			last := c.LastTerminationState.Terminated
			recent := running != nil && now.Sub(running.StartedAt.Time) <= systemd.CrashPause
			crashed := last != nil && last.Reason != "" && last.Reason != "Unknown"
			if !recent || !crashed || p.DeletionTimestamp != nil {
				continue
			}

			why, said := lastTermination(c)
			if !said {
				of = crash{p.Name, c.Name, true}
			}
			trouble = condition.Newf(condition.Crashed, p.Name, "%s: %s was restarted just now%s",
				podOn(p), c.Name, why)
			return trouble.WithPeers(p.Spec.NodeName), of
		}
	}
	return trouble, of
}

// Ranks of the reasons why a Pod is not ready, from least to most informative.
const (
	rankStarting = iota + 1
	rankUnready
	rankStuck
)

// notReadyReason explains why a Pod is not ready. It also returns the name of a container that crashed without a
// termination message, if there is one.
func notReadyReason(p *corev1.Pod) (why string, rank int, crashed string) {
	if c := kube.PodCondition(p, corev1.PodScheduled); c.Status == corev1.ConditionFalse {
		return resource.WithReason(c.Reason, c.Message), rankStuck, ""
	}

	var waiting string
	for _, c := range slices.Concat(p.Status.InitContainerStatuses, p.Status.ContainerStatuses) {
		why, rank, silent := containerTrouble(c)
		if rank == rankStuck && silent {
			crashed = c.Name
		}
		if rank == rankStuck {
			return c.Name + ": " + why, rankStuck, crashed
		}
		if waiting == "" && why != "" {
			waiting = c.Name + ": " + why
		}
	}

	if p.Status.Phase == corev1.PodFailed {
		return resource.WithReason(p.Status.Reason, p.Status.Message), rankStuck, ""
	}
	if waiting != "" {
		return waiting, rankStarting, ""
	}
	if c := kube.PodCondition(p, corev1.PodReady); c.Reason != "" {
		return resource.WithReason(c.Reason, c.Message), rankUnready, ""
	}
	if p.Spec.NodeName == "" {
		return "the scheduler has not assigned it to a node yet", rankStarting, ""
	}
	return "its kubelet has not reported a status yet", rankStarting, ""
}

// containerTrouble explains from a container's status why it is not running, and reports whether it crashed without a
// termination message.
func containerTrouble(c corev1.ContainerStatus) (why string, rank int, silent bool) {
	if w := kube.Waiting(c); w.Failed() {
		if w.Reason == condition.Starting {
			return w.Message, rankStarting, false
		}
		why, said := lastTermination(c)
		return w.Message + why, rankStuck, !said
	}

	if t := c.State.Terminated; t != nil && t.ExitCode != 0 {
		why := resource.WithReason(t.Reason, fmt.Sprintf("exited with code %d", t.ExitCode))
		if said := terminationSummary(t.Message); said != "" {
			return why + ": " + said, rankStuck, false
		}
		return why, rankStuck, true
	}
	return "", 0, false
}

// lastTermination describes a container's previous termination, if any. The boolean result is false if the container's
// log is needed for details.
func lastTermination(c corev1.ContainerStatus) (why string, said bool) {
	last := c.LastTerminationState.Terminated
	if last == nil {
		return "", true
	}
	why = fmt.Sprintf("; exited with code %d", last.ExitCode)
	if said := terminationSummary(last.Message); said != "" {
		return why + ": " + said, true
	}
	return why, false
}

// terminationSummary returns the relevant lines of a container's termination message.
func terminationSummary(message string) string {
	return strings.Join(resource.RelevantLines(strings.Split(message, "\n")), " | ")
}

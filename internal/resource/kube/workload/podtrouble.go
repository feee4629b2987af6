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
	"github.com/kubewright/kubewright/internal/resource/host/systemd"
)

// crash identifies a container that exited without a termination message in its Pod's status.
type crash struct {
	pod, container string
	restarted      bool // the container was restarted, so the crash is in its previous log
}

// podTrouble returns the most informative reason why one of the Pods is not ready: "Pod coredns-7f9c-x2x on w1:
// coredns: ImagePullBackOff: …". The second result names that Pod and, if one crashed, the container whose log may have
// details. Both are zero if every Pod is ready or being deleted.
func podTrouble(pods []*corev1.Pod) (trouble condition.Condition, logSource crash) {
	bestRank := 0
	for _, p := range pods {
		if kube.IsPodReady(p) || p.DeletionTimestamp != nil {
			continue
		}
		why, rank, crashedContainer := notReadyReason(p)
		if rank <= bestRank {
			continue
		}
		bestRank = rank
		logSource = crash{pod: p.Name, container: crashedContainer}
		trouble = condition.New(podFault(p), p.Name, podOn(p)+": "+why).WithPeers(p.Spec.NodeName)
	}
	return trouble, logSource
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
// that it may be crash-looping. A container that was stopped by a reboot does not count as crashed. The second result
// is set if only the container's log can explain the crash.
func restartedPod(pods []*corev1.Pod, now time.Time) (trouble condition.Condition, logSource crash) {
	for _, p := range pods {
		for _, c := range p.Status.ContainerStatuses {
			running := c.State.Running
			last := c.LastTerminationState.Terminated
			startedRecently := running != nil && now.Sub(running.StartedAt.Time) <= systemd.CrashPause
			crashed := last != nil && last.Reason != "" && last.Reason != "Unknown" // a reboot gives "Unknown"
			if !startedRecently || !crashed || p.DeletionTimestamp != nil {
				continue
			}

			why, explained := lastTermination(c)
			if !explained {
				logSource = crash{pod: p.Name, container: c.Name, restarted: true}
			}
			trouble = condition.Newf(condition.Crashed, p.Name, "%s: %s was restarted just now%s",
				podOn(p), c.Name, why)
			return trouble.WithPeers(p.Spec.NodeName), logSource
		}
	}
	return trouble, logSource
}

// Ranks of the reasons why a Pod is not ready, from least to most informative.
const (
	rankStarting = iota + 1
	rankUnready
	rankStuck
)

// notReadyReason explains why a Pod is not ready, and ranks the explanation: a higher rank is more informative. It also
// returns the name of a container that crashed without a termination message, if there is one.
func notReadyReason(p *corev1.Pod) (why string, rank int, crashedContainer string) {
	if c := kube.PodCondition(p, corev1.PodScheduled); c.Status == corev1.ConditionFalse {
		return resource.WithReason(c.Reason, c.Message), rankStuck, ""
	}

	var firstWaitReason string
	for _, c := range slices.Concat(p.Status.InitContainerStatuses, p.Status.ContainerStatuses) {
		why, rank, needsLog := containerTrouble(c)
		if rank == rankStuck { // the highest rank, so the other containers do not matter
			if needsLog {
				crashedContainer = c.Name
			}
			return c.Name + ": " + why, rankStuck, crashedContainer
		}
		if firstWaitReason == "" && why != "" {
			firstWaitReason = c.Name + ": " + why
		}
	}

	if p.Status.Phase == corev1.PodFailed {
		return resource.WithReason(p.Status.Reason, p.Status.Message), rankStuck, ""
	}
	if firstWaitReason != "" {
		return firstWaitReason, rankStarting, ""
	}
	if c := kube.PodCondition(p, corev1.PodReady); c.Reason != "" {
		return resource.WithReason(c.Reason, c.Message), rankUnready, ""
	}
	if p.Spec.NodeName == "" {
		return "the scheduler has not assigned it to a node yet", rankStarting, ""
	}
	return "its kubelet has not reported a status yet", rankStarting, ""
}

// containerTrouble explains from a container's status why it is not running, and ranks the explanation. The result
// needsLog is true if the container crashed without a termination message. All results are zero if it runs or has
// succeeded.
func containerTrouble(c corev1.ContainerStatus) (why string, rank int, needsLog bool) {
	if waiting := kube.Waiting(c); waiting.Failed() {
		if waiting.Reason == condition.Starting {
			return waiting.Message, rankStarting, false
		}
		why, explained := lastTermination(c)
		return waiting.Message + why, rankStuck, !explained
	}

	if terminated := c.State.Terminated; terminated != nil && terminated.ExitCode != 0 {
		why := resource.WithReason(terminated.Reason, fmt.Sprintf("exited with code %d", terminated.ExitCode))
		if summary := terminationSummary(terminated.Message); summary != "" {
			return why + ": " + summary, rankStuck, false
		}
		return why, rankStuck, true
	}
	return "", 0, false
}

// lastTermination describes a container's previous termination, if any, as a suffix for a message. The result explained
// is false if the container's log is needed for details.
func lastTermination(c corev1.ContainerStatus) (why string, explained bool) {
	last := c.LastTerminationState.Terminated
	if last == nil {
		return "", true
	}
	why = fmt.Sprintf("; exited with code %d", last.ExitCode)
	if summary := terminationSummary(last.Message); summary != "" {
		return why + ": " + summary, true
	}
	return why, false
}

// terminationSummary returns the relevant lines of a container's termination message.
func terminationSummary(message string) string {
	return strings.Join(resource.RelevantLines(strings.Split(message, "\n")), " | ")
}

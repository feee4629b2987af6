package kubeapi

import (
	"fmt"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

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
func podTrouble(pods []unstructured.Unstructured) (trouble string, of crash) {
	best := 0
	for _, p := range pods {
		if status, _, _ := condition(&p, "Ready"); status == "True" || p.GetDeletionTimestamp() != nil {
			continue
		}
		why, telling, crashed := notReadyReason(&p)
		if telling <= best {
			continue
		}
		best, of = telling, crash{p.GetName(), crashed, false}
		trouble = podOn(&p) + ": " + why
	}
	return trouble, of
}

// podOn names a Pod and its node.
func podOn(p *unstructured.Unstructured) string {
	if node, _, _ := unstructured.NestedString(p.Object, "spec", "nodeName"); node != "" {
		return "Pod " + p.GetName() + " on " + node
	}
	return "Pod " + p.GetName()
}

// restartedPod describes a Pod with a container that crashed and has since run for no longer than the restart delay, so
// that it may be crash-looping. A container that was stopped by a reboot does not count as crashed.
func restartedPod(pods []unstructured.Unstructured, now time.Time) (trouble string, of crash) {
	for _, p := range pods {
		list, _, _ := unstructured.NestedSlice(p.Object, "status", "containerStatuses")
		for _, item := range list {
			c, _ := item.(map[string]any)
			started, _, _ := unstructured.NestedString(c, "state", "running", "startedAt")
			reason, _, _ := unstructured.NestedString(c, "lastState", "terminated", "reason")
			since, err := time.Parse(time.RFC3339, started)
			crashed := reason != "" && reason != "Unknown"
			if err != nil || !crashed || p.GetDeletionTimestamp() != nil || now.Sub(since) > systemd.CrashPause {
				continue
			}
			name, _ := c["name"].(string)
			why, said := lastTermination(c)
			if !said {
				of = crash{p.GetName(), name, true}
			}
			return fmt.Sprintf("%s: %s was restarted just now%s", podOn(&p), name, why), of
		}
	}
	return "", of
}

// Ranks of the reasons why a Pod is not ready, from least to most informative.
const (
	rankStarting = iota + 1
	rankUnready
	rankStuck
)

// notReadyReason explains why a Pod is not ready. It also returns the name of a container that crashed without a
// termination message, if there is one.
func notReadyReason(p *unstructured.Unstructured) (why string, rank int, crashed string) {
	if status, reason, message := condition(p, "PodScheduled"); status == "False" {
		return resource.WithReason(reason, message), rankStuck, ""
	}
	var waiting string
	for _, field := range []string{"initContainerStatuses", "containerStatuses"} {
		list, _, _ := unstructured.NestedSlice(p.Object, "status", field)
		for _, item := range list {
			c, _ := item.(map[string]any)
			name, _ := c["name"].(string)
			why, rank, silent := containerTrouble(c)
			if rank == rankStuck && silent {
				crashed = name
			}
			if rank == rankStuck {
				return name + ": " + why, rankStuck, crashed
			}
			if waiting == "" && why != "" {
				waiting = name + ": " + why
			}
		}
	}
	if phase, _, _ := unstructured.NestedString(p.Object, "status", "phase"); phase == "Failed" {
		reason, _, _ := unstructured.NestedString(p.Object, "status", "reason")
		message, _, _ := unstructured.NestedString(p.Object, "status", "message")
		return resource.WithReason(reason, message), rankStuck, ""
	}
	if waiting != "" {
		return waiting, rankStarting, ""
	}
	if _, reason, message := condition(p, "Ready"); reason != "" {
		return resource.WithReason(reason, message), rankUnready, ""
	}
	return "its kubelet has not reported a status yet", rankStarting, ""
}

// containerTrouble explains from a container's status why it is not running, and reports whether it crashed without a
// termination message.
func containerTrouble(c map[string]any) (why string, rank int, silent bool) {
	get := func(fields ...string) string {
		s, _, _ := unstructured.NestedString(c, fields...)
		return s
	}
	if reason := get("state", "waiting", "reason"); reason == "ContainerCreating" || reason == "PodInitializing" {
		return reason, rankStarting, false
	} else if reason != "" {
		why, said := lastTermination(c)
		return resource.WithReason(reason, get("state", "waiting", "message")) + why, rankStuck, !said
	}
	if code, ok, _ := unstructured.NestedInt64(c, "state", "terminated", "exitCode"); ok && code != 0 {
		why := resource.WithReason(get("state", "terminated", "reason"), fmt.Sprintf("exited with code %d", code))
		if said := terminationSummary(get("state", "terminated", "message")); said != "" {
			return why + ": " + said, rankStuck, false
		}
		return why, rankStuck, true
	}
	return "", 0, false
}

// lastTermination describes a container's previous termination, if any. The boolean result is false if the container's
// log is needed for details.
func lastTermination(c map[string]any) (why string, said bool) {
	code, ended, _ := unstructured.NestedInt64(c, "lastState", "terminated", "exitCode")
	if !ended {
		return "", true
	}
	why = fmt.Sprintf("; exited with code %d", code)
	message, _, _ := unstructured.NestedString(c, "lastState", "terminated", "message")
	if said := terminationSummary(message); said != "" {
		return why + ": " + said, true
	}
	return why, false
}

// terminationSummary returns the relevant lines of a container's termination message.
func terminationSummary(message string) string {
	return strings.Join(resource.RelevantLines(strings.Split(message, "\n")), " | ")
}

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
	runs           bool // the container was restarted, so the crash is in its previous log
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
		why, telling, crashed := troubleOf(&p)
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
			why, said := endedBefore(c)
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
	onItsWay = iota + 1
	unready
	stuck
)

// notReadyReason explains why a Pod is not ready. It also returns the name of a container that crashed without a
// termination message, if there is one.
func troubleOf(p *unstructured.Unstructured) (why string, telling int, crashed string) {
	if status, reason, message := condition(p, "PodScheduled"); status == "False" {
		return resource.WithReason(reason, message), stuck, ""
	}
	var waiting string
	for _, field := range []string{"initContainerStatuses", "containerStatuses"} {
		list, _, _ := unstructured.NestedSlice(p.Object, "status", field)
		for _, item := range list {
			c, _ := item.(map[string]any)
			name, _ := c["name"].(string)
			why, telling, silent := containerTrouble(c)
			if telling == stuck && silent {
				crashed = name
			}
			if telling == stuck {
				return name + ": " + why, stuck, crashed
			}
			if waiting == "" && why != "" {
				waiting = name + ": " + why
			}
		}
	}
	if phase, _, _ := unstructured.NestedString(p.Object, "status", "phase"); phase == "Failed" {
		reason, _, _ := unstructured.NestedString(p.Object, "status", "reason")
		message, _, _ := unstructured.NestedString(p.Object, "status", "message")
		return resource.WithReason(reason, message), stuck, ""
	}
	if waiting != "" {
		return waiting, onItsWay, ""
	}
	if _, reason, message := condition(p, "Ready"); reason != "" {
		return resource.WithReason(reason, message), unready, ""
	}
	return "its kubelet has not reported a status yet", onItsWay, ""
}

// containerTrouble explains from a container's status why it is not running, and reports whether it crashed without a
// termination message.
func containerTrouble(c map[string]any) (why string, telling int, silent bool) {
	get := func(fields ...string) string {
		s, _, _ := unstructured.NestedString(c, fields...)
		return s
	}
	if reason := get("state", "waiting", "reason"); reason == "ContainerCreating" || reason == "PodInitializing" {
		return reason, onItsWay, false
	} else if reason != "" {
		why, said := endedBefore(c)
		return resource.WithReason(reason, get("state", "waiting", "message")) + why, stuck, !said
	}
	if code, ok, _ := unstructured.NestedInt64(c, "state", "terminated", "exitCode"); ok && code != 0 {
		why := resource.WithReason(get("state", "terminated", "reason"), fmt.Sprintf("exited with code %d", code))
		if said := lastWords(get("state", "terminated", "message")); said != "" {
			return why + ": " + said, stuck, false
		}
		return why, stuck, true
	}
	return "", 0, false
}

// lastTermination describes a container's previous termination, if any. The boolean result is false if the container's
// log is needed for details.
func endedBefore(c map[string]any) (why string, said bool) {
	code, ended, _ := unstructured.NestedInt64(c, "lastState", "terminated", "exitCode")
	if !ended {
		return "", true
	}
	why = fmt.Sprintf("; exited with code %d", code)
	message, _, _ := unstructured.NestedString(c, "lastState", "terminated", "message")
	if said := lastWords(message); said != "" {
		return why + ": " + said, true
	}
	return why, false
}

// terminationSummary returns the relevant lines of a container's termination message.
func lastWords(message string) string {
	return strings.Join(resource.Telling(strings.Split(message, "\n")), " | ")
}

package kubehealth

import (
	"cmp"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/client/kube/capacity"
	"github.com/kubewright/kubewright/internal/cluster/condition"
)

// Stage is the step at which the start of a Pod fails.
type Stage string

// The values of Stage.
const (
	// NoStatus means that the kubelet has never reported on the Pod.
	NoStatus  Stage = "status"
	Sandbox   Stage = "sandbox"
	Image     Stage = "image"
	Container Stage = "container"
	// Creating means that the Pod is overdue, and that no other stage describes the cause.
	Creating Stage = "creating"
)

// StartFailure describes the Pods on one node that are stuck at the same stage.
type StartFailure struct {
	Node  string `json:"node"`
	Stage Stage  `json:"stage"`
	// NodeAtFault is set if nothing about the Pods explains the failure. Otherwise, other Pods may still start there.
	NodeAtFault bool `json:"nodeAtFault,omitempty"`
	StuckPods
}

const (
	// sandboxRetries is how long a sandbox must have failed. The kubelet retries every 10 to 15 s, and the first
	// attempts after a boot fail until the network plugin runs.
	sandboxRetries = 20 * time.Second
	// sandboxEventAge is the age up to which a failure counts. A kubelet that has sent 25 events about a Pod sends only
	// one every 5 minutes.
	sandboxEventAge = 7 * time.Minute
	// pullRetries is how long a pull must have failed before it is compared with other nodes.
	pullRetries = 2 * time.Minute
)

// startAnalysis holds the context in which a stuck Pod is judged.
type startAnalysis struct {
	now time.Time
	// sandboxes holds the sandbox failures, by Pod.
	sandboxes map[types.UID]failure
	// hung holds the Pods whose sandbox is neither created nor reported as failing repeatedly.
	hung map[types.UID]bool
	// lastSandbox holds, by node, when a sandbox with its own network was last created.
	lastSandbox map[string]time.Time
	// lastHostPod holds, by node, when a host-network Pod such as the network plugin last became ready.
	lastHostPod map[string]time.Time
	// running holds the images of running containers.
	running map[string]bool
	// lastContainer holds, by node, when the newest running container started.
	lastContainer map[string]time.Time
	// readyOn holds some of the nodes on which each template has a ready Pod.
	readyOn map[podTemplate][]string
}

func newStartAnalysis(now time.Time) startAnalysis {
	return startAnalysis{now: now, lastSandbox: map[string]time.Time{}, lastHostPod: map[string]time.Time{},
		running: map[string]bool{}, lastContainer: map[string]time.Time{}, readyOn: map[podTemplate][]string{}}
}

// add records what a Pod proves to be working: its template, its images, and the times at which its node created its
// sandbox and started its containers. For a host-network Pod, it records the time at which the Pod became ready instead
// of the sandbox time. Only the latest times of each node are kept.
func (a startAnalysis) add(p *corev1.Pod) {
	lastByNode := a.lastSandbox
	conditionType := corev1.PodReadyToStartContainers
	if p.Spec.HostNetwork {
		lastByNode = a.lastHostPod
		conditionType = corev1.PodReady
	}
	if c := kube.PodCondition(p, conditionType); c.Status == corev1.ConditionTrue {
		lastByNode[p.Spec.NodeName] = later(lastByNode[p.Spec.NodeName], c.LastTransitionTime.Time)
	}

	for _, c := range p.Status.ContainerStatuses {
		if c.State.Running != nil {
			a.running[c.Image] = true
			a.lastContainer[p.Spec.NodeName] = later(a.lastContainer[p.Spec.NodeName], c.State.Running.StartedAt.Time)
		}
	}
	a.addReady(p)
}

// isStarting reports whether a Pod on a node lacks a status, a sandbox or a container. Only such a Pod can be stuck.
func isStarting(p *corev1.Pod) bool {
	return p.Spec.NodeName != "" && (p.Status.StartTime == nil || lacksSandbox(p) || kube.FirstWaiting(p).Failed())
}

func lacksSandbox(p *corev1.Pod) bool {
	return kube.PodCondition(p, corev1.PodReadyToStartContainers).Status == corev1.ConditionFalse
}

func sandboxMissingSince(p *corev1.Pod) time.Time {
	return kube.PodCondition(p, corev1.PodReadyToStartContainers).LastTransitionTime.Time
}

// verdict describes why one Pod is stuck. Its stage is empty if the Pod is not stuck, or only for a reason of its own.
type verdict struct {
	stage       Stage
	nodeAtFault bool
	message     string
}

// failures groups the stuck Pods by node, by the stage at which they are stuck, and by whether the node is at fault.
// The groups are sorted by node.
func (a startAnalysis) failures(pods []*corev1.Pod) []StartFailure {
	var groups []StartFailure
	groupIndex := map[StartFailure]int{}
	refusals := a.judgeRefusals(pods)
	for _, p := range pods {
		v := cmp.Or(a.judge(p), refusals[p], a.judgeCreation(p)) // a specific cause takes precedence over a mere delay
		if v.stage == "" {
			continue // not stuck
		}
		group := StartFailure{Node: p.Spec.NodeName, Stage: v.stage, NodeAtFault: v.nodeAtFault}
		if _, known := groupIndex[group]; !known {
			groupIndex[group] = len(groups)
			groups = append(groups, group)
		}
		groups[groupIndex[group]].add(p, v.message)
	}
	slices.SortStableFunc(groups, func(a, b StartFailure) int { return cmp.Compare(a.Node, b.Node) })
	return groups
}

// heldUp returns, for each node that is at fault, the workloads with a Pod that waits for the node to start it. It
// omits Pods that have started and then crashed.
func (a startAnalysis) heldUp(pods []*corev1.Pod, failures []StartFailure) (workloads map[string][]string) {
	atFault := map[string]bool{}
	for _, f := range failures {
		atFault[f.Node] = atFault[f.Node] || f.NodeAtFault
	}

	for _, p := range pods {
		node := p.Spec.NodeName
		workload := capacity.Workload(p)
		waitsForNode := p.Status.StartTime == nil || lacksSandbox(p) || runtimeError(p) != "" || a.judge(p).nodeAtFault
		if !atFault[node] || workload == "" || !waitsForNode {
			continue
		}
		if workloads == nil {
			workloads = map[string][]string{}
		}
		workloads[node] = lists.AppendNew(workloads[node], workload)
	}
	return workloads
}

// judge returns the first stage at which a Pod is stuck: the kubelet's first status, the sandbox, an image or a
// container. The verdict is empty if the Pod is not stuck, or if the cause lies in the Pod itself, such as a crash or a
// mistyped image.
func (a startAnalysis) judge(p *corev1.Pod) verdict {
	if p.Status.StartTime == nil { // the kubelet has not reported on the Pod
		bound := later(p.CreationTimestamp.Time, kube.PodCondition(p, corev1.PodScheduled).LastTransitionTime.Time)
		// A node that has just come back needs time for the Pods that were waiting for it.
		nodeLastStartedPod := later(a.lastSandbox[p.Spec.NodeName], a.lastHostPod[p.Spec.NodeName])
		since := later(bound, nodeLastStartedPod)
		if _, static := p.Annotations[corev1.MirrorPodAnnotationKey]; !static && a.now.Sub(since) > reactionTime {
			return verdict{stage: NoStatus, nodeAtFault: true}
		}
		return verdict{}
	}

	if v := a.judgeSandbox(p); v.stage != "" {
		return v
	}
	if a.hung[p.UID] {
		return a.judgeHung(p)
	}

	for _, c := range slices.Concat(p.Status.InitContainerStatuses, p.Status.ContainerStatuses) {
		if v := a.judgeContainer(p, c); v.stage != "" {
			return v
		}
	}
	return verdict{}
}

// judgeSandbox returns a verdict if the creation of a Pod's sandbox keeps failing, and an empty one otherwise. It
// compares only times from the node's own clock, except for the age of the last failure.
func (a startAnalysis) judgeSandbox(p *corev1.Pod) verdict {
	events, failed := a.sandboxes[p.UID]
	if !failed || !lacksSandbox(p) || a.now.Sub(events.last) > sandboxEventAge {
		return verdict{}
	}
	// Earlier events are about an earlier sandbox, for example before a reboot.
	failingSince := later(events.first, sandboxMissingSince(p))
	lastNodeProgress := later(a.lastSandbox[p.Spec.NodeName], a.lastHostPod[p.Spec.NodeName])
	if events.last.Sub(failingSince) < sandboxRetries || !lastNodeProgress.Before(events.last) {
		return verdict{} // the next attempt may succeed
	}
	return a.sandboxVerdict(p, failingSince, events.message)
}

// sandboxVerdict decides whether the node is at fault for a sandbox that has failed since the given time.
func (a startAnalysis) sandboxVerdict(p *corev1.Pod, first time.Time, message string) verdict {
	// Another Pod's success proves little if it came with the first failures, as when addresses run out.
	othersStart := a.lastSandbox[p.Spec.NodeName].After(first.Add(sandboxRetries))
	return verdict{stage: Sandbox, nodeAtFault: !othersStart && !hasSpecialSandbox(p, message), message: message}
}

// hasSpecialSandbox reports whether a Pod's own settings can make its sandbox fail on a healthy node.
func hasSpecialSandbox(p *corev1.Pod, message string) bool {
	_, multus := p.Annotations["k8s.v1.cni.cncf.io/networks"]
	security := cmp.Or(p.Spec.SecurityContext, &corev1.PodSecurityContext{})
	return multus ||
		p.Spec.RuntimeClassName != nil ||
		(p.Spec.HostUsers != nil && !*p.Spec.HostUsers) ||
		len(security.Sysctls) > 0 ||
		containsAny(message, "OOM-killed", "memory limit", "FQDN", "seccomp", "apparmor")
}

// judgeContainer returns a verdict if a container waits for a reason that may lie with its node: a storage fault, or a
// failing pull of an image that runs elsewhere. Otherwise the verdict is empty.
func (a startAnalysis) judgeContainer(p *corev1.Pod, c corev1.ContainerStatus) verdict {
	waiting := kube.Waiting(c)
	switch message := waiting.Message; waiting.Reason {
	case condition.ImageUnreadable:
		return verdict{stage: Image, nodeAtFault: isStorageFault(message), message: message}
	case condition.ImagePullFailed:
		if isStorageFault(message) || waiting.Is(condition.DiskError) {
			return verdict{stage: Image, nodeAtFault: true, message: message}
		}
		// If the image runs elsewhere, its name is right. The node may lack a route, a mirror or credentials.
		unreadyFor := a.now.Sub(kube.PodCondition(p, corev1.PodReady).LastTransitionTime.Time)
		if a.running[c.Image] && unreadyFor > pullRetries {
			return verdict{stage: Image, nodeAtFault: false, message: message}
		}
	case condition.ContainerFailed:
		if isStorageFault(message) {
			return verdict{stage: Container, nodeAtFault: true, message: message}
		}
	}
	return verdict{}
}

// isStorageFault reports whether a runtime's error blames the node's disk or the runtime's store.
func isStorageFault(message string) bool {
	return containsAny(message, "no space left on device", "input/output error", "disk quota exceeded",
		"structure needs cleaning", "blob not found", "layer not known", "failed to stat parent",
		"failed to create snapshot", "parent snapshot")
}

func containsAny(text string, parts ...string) bool {
	return slices.ContainsFunc(parts, func(part string) bool { return strings.Contains(text, part) })
}

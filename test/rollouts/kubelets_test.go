//go:build programs

package rollouts

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

const (
	// startTime is the time in which containers start, and lateTime the time until a late Pod is ready.
	startTime = 300 * time.Millisecond
	lateTime  = 2500 * time.Millisecond
	stopTime  = 300 * time.Millisecond
	bootTime  = 1500 * time.Millisecond

	// shutdownReason is the reason in the status of a Pod that graceful node shutdown has ended.
	shutdownReason = "Terminated"
)

// kubelets plays the kubelets of all nodes, and attaches their volumes.
type kubelets struct {
	scenario
	api client

	mu    sync.Mutex
	pods  map[types.UID]*corev1.Pod
	nodes map[string]*machine
	// admitted holds the Pods that a kubelet has begun to start.
	admitted map[types.UID]*admittedPod
	// started counts the admitted Pods by workload.
	started  map[string]int
	runBegan bool
}

type machine struct {
	down    bool
	reboots int
}

type admittedPod struct {
	fate fate
	// since is the time at which the Pod began to start, and reboots its node's count at that time.
	since   time.Time
	reboots int
	// restarted is true if the Pod has outlived a reboot.
	restarted bool
	// stopping is the time at which the kubelet noticed the Pod's deletion.
	stopping time.Time
}

func startKubelets(api client, s scenario) *kubelets {
	k := &kubelets{scenario: s, api: api, pods: map[types.UID]*corev1.Pod{}, nodes: map[string]*machine{},
		admitted: map[types.UID]*admittedPod{}, started: map[string]int{}}
	for _, name := range s.nodeNames() {
		k.nodes[name] = &machine{}
	}

	watch(api, pods, s.Name, func(pod *corev1.Pod, deleted bool) {
		k.mu.Lock()
		defer k.mu.Unlock()
		k.pods[pod.UID] = pod
		if deleted {
			delete(k.pods, pod.UID)
		}
	})
	api.background(func(ctx context.Context) {
		for ctx.Err() == nil {
			k.syncPods(ctx)
			time.Sleep(pollInterval)
		}
	})
	return k
}

func (k *kubelets) beginRun() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.runBegan = true
}

func bootID(reboots int) string { return fmt.Sprint("boot-", reboots) }

func (k *kubelets) bootID(node string) string {
	k.mu.Lock()
	defer k.mu.Unlock()
	return bootID(k.nodes[node].reboots)
}

func nodeStatus(ready corev1.ConditionStatus, reboots int) fields {
	now := metav1.Now()
	return fields{"nodeInfo": fields{"bootID": bootID(reboots)}, "conditions": []corev1.NodeCondition{
		{Type: corev1.NodeReady, Status: ready, LastHeartbeatTime: now, LastTransitionTime: now}}}
}

// reboot returns when the node is Ready again. After an abrupt stop, the API shows the old state until then.
func (k *kubelets) reboot(ctx context.Context, node string) error {
	k.mu.Lock()
	before := *k.nodes[node]
	k.mu.Unlock()
	set := func(m machine) {
		k.mu.Lock()
		defer k.mu.Unlock()
		*k.nodes[node] = m
	}
	report := func(ready corev1.ConditionStatus, reboots int) error {
		return k.api.patch(nodes, "", node, fields{"status": nodeStatus(ready, reboots)}, "status")
	}

	if !k.Abrupt {
		if err := report(corev1.ConditionFalse, before.reboots); err != nil {
			return err
		}
	}
	set(machine{down: true, reboots: before.reboots})
	time.Sleep(bootTime)

	set(machine{reboots: before.reboots + 1})
	k.syncPods(ctx)
	return report(corev1.ConditionTrue, before.reboots+1)
}

func (k *kubelets) syncPods(ctx context.Context) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, pod := range k.pods {
		err := k.syncPod(ctx, pod)
		isOutdated := apierrors.IsConflict(err) || apierrors.IsNotFound(err) // the watch brings the newer version
		if err != nil && !isOutdated && ctx.Err() == nil {
			k.api.t.Errorf("the kubelet cannot update Pod %s: %v", pod.Name, err)
		}
	}
}

func (k *kubelets) syncPod(ctx context.Context, pod *corev1.Pod) error {
	node := k.nodes[pod.Spec.NodeName]
	if node == nil {
		return nil
	}
	admitted := k.admitted[pod.UID]
	wasShutDown := admitted != nil && !k.Abrupt && (node.down || admitted.reboots != node.reboots)

	switch {
	case wasShutDown && !hasEnded(pod):
		status := endedStatus(pod)
		status.Phase = corev1.PodFailed
		status.Reason = shutdownReason
		status.Message = "Pod was terminated in response to imminent node shutdown."
		return k.report(pod, status)
	case node.down:
		return nil
	case pod.DeletionTimestamp != nil:
		return k.stop(ctx, pod, admitted)
	case hasEnded(pod):
		return nil
	case admitted == nil && k.isAttachedElsewhere(pod):
		return k.report(pod, liveStatus(pod, creating, admittedPod{}))
	case admitted == nil:
		admitted = k.admit(pod, node)
	case admitted.reboots != node.reboots:
		k.restart(pod, node, admitted)
	}
	return k.report(pod, liveStatus(pod, k.currentState(pod, admitted), *admitted))
}

func (k *kubelets) workloadOf(pod *corev1.Pod) workload { return k.workload(pod.Labels[workloadLabel]) }

func (k *kubelets) admit(pod *corev1.Pod, node *machine) *admittedPod {
	w := k.workloadOf(pod)
	admitted := &admittedPod{since: time.Now(), reboots: node.reboots}
	switch {
	case w.Health == broken, !k.runBegan && w.Health == degraded && k.started[w.Name] > 0:
		admitted.fate = crashLoops
	case k.runBegan && (w.Kind != daemonSet || node.reboots > 0):
		admitted.fate = w.NewPods
	}

	k.started[w.Name]++
	k.admitted[pod.UID] = admitted
	return admitted
}

// restart starts the containers of a Pod that was on its node during an abrupt reboot.
func (k *kubelets) restart(pod *corev1.Pod, node *machine, admitted *admittedPod) {
	admitted.since = time.Now()
	admitted.reboots = node.reboots
	admitted.restarted = true
	if w := k.workloadOf(pod); w.Kind == daemonSet {
		admitted.fate = w.NewPods
	}
}

// isAttachedElsewhere reports whether a Pod on another node still uses the Pod's ReadWriteOnce volume.
func (k *kubelets) isAttachedElsewhere(pod *corev1.Pod) bool {
	w := k.workloadOf(pod)
	return w.Placement == sharedClaim && k.hasPod(w.Name, func(other *corev1.Pod) bool {
		return other.Spec.NodeName != pod.Spec.NodeName && k.admitted[other.UID] != nil && !hasEnded(other)
	})
}

func (k *kubelets) hasPod(workload string, matches func(*corev1.Pod) bool) bool {
	for _, pod := range k.pods {
		if pod.Labels[workloadLabel] == workload && matches(pod) {
			return true
		}
	}
	return false
}

// currentState returns how far a Pod has come towards its fate. The result is readySoon for a Pod that is ready.
func (k *kubelets) currentState(pod *corev1.Pod, admitted *admittedPod) fate {
	age := time.Since(admitted.since)
	needs := k.workloadOf(pod).Needs
	switch {
	case age < startTime:
		return creating
	case !admitted.fate.becomesReady():
		return admitted.fate
	case admitted.fate == readyLate && age < lateTime, needs != "" && !k.hasPod(needs, isReady):
		return unready
	}
	return readySoon
}

// stop reports the end of a deleted Pod's containers, and then removes the Pod.
func (k *kubelets) stop(ctx context.Context, pod *corev1.Pod, admitted *admittedPod) error {
	if admitted != nil && admitted.stopping.IsZero() {
		admitted.stopping = time.Now()
	}
	switch {
	case admitted != nil && time.Since(admitted.stopping) < stopTime:
		return nil
	case !hasEnded(pod):
		return k.report(pod, endedStatus(pod))
	}
	return k.api.of(pods, pod.Namespace).Delete(ctx, pod.Name, metav1.DeleteOptions{
		GracePeriodSeconds: new(int64(0)), Preconditions: metav1.NewUIDPreconditions(string(pod.UID))})
}

// report stores a Pod's status if it differs, unless the Pod has changed meanwhile.
func (k *kubelets) report(pod *corev1.Pod, status corev1.PodStatus) error {
	if equality.Semantic.DeepEqual(pod.Status, status) {
		return nil
	}
	return k.api.patch(pods, pod.Namespace, pod.Name,
		fields{"metadata": fields{"resourceVersion": pod.ResourceVersion}, "status": status}, "status")
}

// liveStatus returns the status that a kubelet reports for a Pod in the given state.
func liveStatus(pod *corev1.Pod, state fate, admitted admittedPod) corev1.PodStatus {
	since := metav1.NewTime(admitted.since).Rfc3339Copy()
	running := corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: since}}
	exited := func(code int32, reason string) corev1.ContainerState {
		return corev1.ContainerState{
			Terminated: &corev1.ContainerStateTerminated{ExitCode: code, Reason: reason, FinishedAt: since}}
	}

	main := corev1.ContainerStatus{Name: "main", Image: "main", State: running, Ready: state == readySoon}
	if state != readySoon && state != unready {
		main.State = corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: string(state)}}
	}
	switch {
	case state == crashLoops:
		main.RestartCount = 3
		main.LastTerminationState = exited(1, "Error")
	case admitted.restarted:
		main.RestartCount = 1
		main.LastTerminationState = exited(255, "Unknown")
	}

	status := *pod.Status.DeepCopy()
	status.ContainerStatuses = []corev1.ContainerStatus{main}
	if main.State.Running != nil || main.RestartCount > 0 {
		status.Phase = corev1.PodRunning
	}
	if len(pod.Spec.InitContainers) > 0 {
		init := corev1.ContainerStatus{Name: "init", Image: "init", State: running}
		if state != initializing && state != creating {
			init.State = exited(0, "Completed")
			init.Ready = true
		}
		status.InitContainerStatuses = []corev1.ContainerStatus{init}
	}
	setReady(&status, main.Ready)
	return status
}

// endedStatus returns the status of a Pod whose containers were stopped. Servers exit with 0, and Jobs do not.
func endedStatus(pod *corev1.Pod) corev1.PodStatus {
	status := *pod.Status.DeepCopy()
	status.Phase = corev1.PodSucceeded
	exit := &corev1.ContainerStateTerminated{Reason: "Completed"}
	if pod.Spec.RestartPolicy == corev1.RestartPolicyNever {
		status.Phase = corev1.PodFailed
		exit = &corev1.ContainerStateTerminated{ExitCode: 143, Reason: "Error"}
	}

	for i := range status.ContainerStatuses {
		status.ContainerStatuses[i].Ready = false
		status.ContainerStatuses[i].State = corev1.ContainerState{Terminated: exit}
	}
	setReady(&status, false)
	return status
}

func setReady(status *corev1.PodStatus, ready bool) {
	value := corev1.ConditionFalse
	if ready {
		value = corev1.ConditionTrue
	}

	for _, name := range []corev1.PodConditionType{corev1.ContainersReady, corev1.PodReady} {
		changed := corev1.PodCondition{Type: name, Status: value, LastTransitionTime: metav1.Now()}
		i := slices.IndexFunc(status.Conditions, func(c corev1.PodCondition) bool { return c.Type == name })
		if i < 0 {
			status.Conditions = append(status.Conditions, changed)
		} else if status.Conditions[i].Status != value {
			status.Conditions[i] = changed
		}
	}
}

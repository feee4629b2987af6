package kubehealth

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kubewright/kubewright/internal/client/kube/kubetest"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
)

func putPod(a *kubetest.API, name, spec, status string) {
	a.Put(fmt.Sprintf(`{apiVersion: v1, kind: Pod, metadata: {namespace: ns, name: %s, uid: %[1]s,
		creationTimestamp: %q}, spec: {schedulerName: default-scheduler, %s}, status: {%s}}`,
		name, ago(time.Hour), spec, status))
}

func podCondition(kind, status string, age time.Duration) string {
	return fmt.Sprintf("conditions: [{type: %s, status: %q, lastTransitionTime: %q}]", kind, status, ago(age))
}

// started returns the status of a Pod that its kubelet has accepted.
func started(phase, more string) string {
	return fmt.Sprintf("phase: %s, startTime: %q, %s", phase, ago(time.Hour), more)
}

func TestStuckPods(t *testing.T) {
	const node, sandbox = "nodeName: w1", "PodReadyToStartContainers"
	noSandbox := func(a *kubetest.API, spec string, lost time.Duration) {
		putPod(a, "p", spec, started("Pending", podCondition(sandbox, "False", lost)))
		putEvent(a, "p", "FailedCreatePodSandBox", 3*time.Minute, 10*time.Second)
	}
	waiting := func(a *kubetest.API, reason, message string) {
		putPod(a, "p", node, started("Pending", fmt.Sprintf(
			"containerStatuses: [{image: web, state: {waiting: {reason: %s, message: %s}}}]", reason, message)))
	}

	const silent = "it has been in ContainerCreating for over 2 minutes, and the kubelet reports no error"
	creating := func(a *kubetest.API, spec string, age time.Duration) {
		putPod(a, "p", node+spec, started("Pending", podCondition(sandbox, "False", age)))
	}
	creatingWith := func(component, reason string, age time.Duration) func(*kubetest.API) {
		return func(a *kubetest.API) {
			creating(a, "", 30*time.Minute)
			a.Put(fmt.Sprintf(`{apiVersion: v1, kind: Event, metadata: {namespace: ns, name: e}, reason: %s,
				involvedObject: {uid: p}, source: {component: %s}, lastTimestamp: %q}`, reason, component, ago(age)))
		}
	}

	failure := func(stage Stage, nodeAtFault bool, message string) Pods {
		return Pods{StartFailures: []StartFailure{{"w1", stage, nodeAtFault, StuckPods{1, "ns", "p", message}}}}
	}
	for name, c := range map[string]struct {
		put  func(a *kubetest.API)
		want Pods
	}{
		"sandbox": {func(a *kubetest.API) { noSandbox(a, node, time.Hour) }, failure(Sandbox, true, "failed")},
		"sandbox with a RuntimeClass": {func(a *kubetest.API) { noSandbox(a, node+", runtimeClassName: x", time.Hour) },
			failure(Sandbox, false, "failed")},
		"sandbox while others start": {func(a *kubetest.API) {
			noSandbox(a, node, time.Hour)
			putPod(a, "q", node, started("Running", podCondition(sandbox, "True", time.Minute)))
		}, failure(Sandbox, false, "failed")},
		"sandbox lost a moment ago": {func(a *kubetest.API) { noSandbox(a, node, 15*time.Second) }, Pods{}},
		"network plugin has just started": {func(a *kubetest.API) {
			noSandbox(a, node, time.Hour)
			putPod(a, "q", node+", hostNetwork: true", started("Running", podCondition("Ready", "True", time.Second)))
		}, Pods{}},
		"sandbox that hangs": {creatingWith("default-scheduler", "Scheduled", time.Minute),
			failure(Sandbox, true, silent)},
		"sandbox that timed out once": {func(a *kubetest.API) {
			creating(a, ", volumes: [{name: v, projected: {}}]", 5*time.Minute)
			putEvent(a, "p", "FailedCreatePodSandBox", time.Minute, time.Minute)
		}, failure(Sandbox, true, "failed")},
		"sandbox that hangs while others start": {func(a *kubetest.API) {
			creating(a, "", time.Hour)
			putPod(a, "q", node, started("Running", podCondition(sandbox, "True", 5*time.Minute)))
		}, failure(Sandbox, false, silent)},
		"slow sandbox":      {func(a *kubetest.API) { creating(a, "", time.Minute) }, Pods{}},
		"slow pull":         {creatingWith("kubelet", "Pulling", 20*time.Minute), Pods{}},
		"missing ConfigMap": {creatingWith("kubelet", "FailedMount", time.Minute), Pods{}},
		"earlier mount failure": {creatingWith("kubelet", "FailedMount", 20*time.Minute),
			failure(Sandbox, true, silent)},
		"slow volume": {func(a *kubetest.API) {
			creating(a, ", volumes: [{name: v, persistentVolumeClaim: {claimName: c}}]", time.Hour)
		}, Pods{}},
		"missing ResourceClaim": {func(a *kubetest.API) {
			putPod(a, "p", "resourceClaims: [{name: gpu}]", "phase: Pending")
		}, Pods{}},
		"unknown delay": {func(a *kubetest.API) { waiting(a, "ContainerCreating", `""`) },
			failure(Creating, false, "ContainerCreating")},
		"missing Secret": {func(a *kubetest.API) { waiting(a, "CreateContainerConfigError", "not found") },
			failure(Creating, false, "CreateContainerConfigError: not found")},
		"long init container": {func(a *kubetest.API) {
			putPod(a, "p", node, started("Pending", "initContainerStatuses: [{state: {running: {}}}], "+
				"containerStatuses: [{state: {waiting: {reason: PodInitializing}}}]"))
		}, Pods{}},
		"mistyped image": {func(a *kubetest.API) { waiting(a, "ErrImagePull", "not found") }, Pods{}},
		"image that runs elsewhere": {func(a *kubetest.API) {
			waiting(a, "ErrImagePull", "timeout")
			putPod(a, "q", "nodeName: w2",
				started("Running", "containerStatuses: [{image: web, state: {running: {}}}]"))
		}, failure(Image, false, "ErrImagePull: timeout")},
		"full disk": {func(a *kubetest.API) { waiting(a, "ErrImagePull", "no space left on device") },
			failure(Image, true, "ErrImagePull: no space left on device")},
		"silent kubelet": {func(a *kubetest.API) { putPod(a, "p", node, "phase: Pending") },
			failure(NoStatus, true, "")},
		"silent scheduler": {func(a *kubetest.API) { putPod(a, "p", "", "phase: Pending") },
			Pods{Unscheduled: StuckPods{1, "ns", "p", ""}}},
		"busy scheduler": {func(a *kubetest.API) {
			putPod(a, "p", "", "phase: Pending")
			putPod(a, "q", node, "phase: Pending, "+podCondition("PodScheduled", "True", time.Second))
		}, Pods{}},
		"Pod that fits nowhere": {func(a *kubetest.API) {
			putPod(a, "p", "", "phase: Pending, "+podCondition("PodScheduled", "False", time.Hour))
		}, Pods{}},
	} {
		t.Run(name, func(t *testing.T) {
			a, env, api := kubeapitest.Start(t)
			c.put(a)
			equal(t, look[Pods](t, a, env, PodsReport{API: api}), c.want)
		})
	}
}

func TestSharedAddresses(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	const node, address = "nodeName: w1", "podIPs: [{ip: 10.244.1.2}]"
	putPod(a, "a", node, started("Running", address))
	putPod(a, "b", node, started("Running", address))
	putPod(a, "finished", node, started("Succeeded", address))
	putPod(a, "host", node+", hostNetwork: true", started("Running", address))
	putPod(a, "rebooted", node, started("Running", address+", "+podCondition("PodReadyToStartContainers", "False", 0)))
	a.SetFailure(func(r *http.Request) *kubetest.Failure {
		if strings.HasSuffix(r.URL.Path, "/events") {
			return &kubetest.Failure{Code: http.StatusInternalServerError, Message: "no etcd"}
		}
		return nil
	})

	equal(t, look[Pods](t, a, env, PodsReport{API: api}), Pods{
		Shared:     []SharedAddress{{"10.244.1.2", []PodOnNode{{"ns", "a", "w1"}, {"ns", "b", "w1"}}}},
		Incomplete: "listing FailedCreatePodSandBox events: no etcd",
	})
}

func TestPodSurveyKeepsOnlyStartingPods(t *testing.T) {
	s := newPodSurvey(time.Now())
	for range maxStartingPods + 2 {
		bound := corev1.PodSpec{NodeName: "w1"}
		s.add(&corev1.Pod{Spec: bound, Status: corev1.PodStatus{StartTime: &metav1.Time{}}})
		s.add(&corev1.Pod{})
		s.add(&corev1.Pod{Spec: bound})
	}
	if len(s.starting) != maxStartingPods || s.skipped != 2 {
		t.Errorf("kept %d Pods and skipped %d", len(s.starting), s.skipped)
	}
}

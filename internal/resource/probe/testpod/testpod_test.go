package testpod

import (
	"fmt"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/cluster/condition"
)

func parsePod(t *testing.T, text string) (pod *corev1.Pod) {
	t.Helper()
	if err := yaml.UnmarshalStrict([]byte(text), &pod); err != nil {
		t.Fatal(err)
	}
	return pod
}

func TestStateTellsAFullNodeFromABrokenOne(t *testing.T) {
	for status, want := range map[string]condition.Reason{
		"":                                 condition.NotStarted,
		"phase: Failed, reason: OutOfpods": condition.NodeFull,
		"phase: Failed, reason: Evicted":   condition.ContainerFailed,
		"containerStatuses: [{name: test, state: {running: {}}}]":                          "",
		"containerStatuses: [{name: test, state: {waiting: {reason: ContainerCreating}}}]": condition.Starting,
		"containerStatuses: [{name: test, state: {terminated: {reason: StartError}}}]":     condition.Crashed,
	} {
		if got := stateOf(parsePod(t, "status: {"+status+"}")); got.Reason != want {
			t.Errorf("%s: got %q, want %q", status, got.Reason, want)
		}
	}
}

func TestJobsAndCrashLoopsAreNotExpectedToStayReady(t *testing.T) {
	now := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		policy, crashed string
		want            bool
	}{{"Always", "11:00", true}, {"Always", "11:58", false}, {"Never", "11:00", false}} {
		pod := parsePod(t, fmt.Sprintf(`{spec: {restartPolicy: %s}, status: {conditions: [{type: Ready, status: "True"}],
containerStatuses: [{lastState: {terminated: {finishedAt: "2026-01-01T%s:00Z"}}}]}}`, c.policy, c.crashed))
		if got := kube.IsStable(pod, now); got != c.want {
			t.Errorf("%+v: stable is %t", c, got)
		}
	}
}

func TestLookupsFollowThePodsResolvConf(t *testing.T) {
	got := fmt.Sprint(lookups("search kube-system.svc.k8s.lan svc.k8s.lan k8s.lan\nnameserver 10.0.0.9\n",
		"kubernetes.default", false))
	if want := "[{10.0.0.9:53 kubernetes.default.svc.k8s.lan. false false}]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestOnlyASuccessorInheritsAWatch(t *testing.T) {
	pod := func(uid, phase string) *corev1.Pod {
		return parsePod(t, fmt.Sprintf(
			"{metadata: {uid: %s, ownerReferences: [{uid: web, controller: true}]}, status: {phase: %s}}", uid, phase))
	}

	broken := pod("a", "Running")
	other := pod("b", "Running")
	evicted := pod("c", "Failed")
	n := Node{Watched: []string{"a"}}
	if got := n.controllerToWatch(broken, []*corev1.Pod{broken, other}); got != "" {
		t.Errorf("%s is watched, although another of its Pods was unready before", got)
	}
	n.Controllers = []string{n.controllerToWatch(broken, []*corev1.Pod{broken, evicted})}
	if !n.watches(other) || n.watches(evicted) {
		t.Errorf("the successor is watched: %t; a terminated Pod is: %t", n.watches(other), n.watches(evicted))
	}
}

func TestPodsGetNoToken(t *testing.T) {
	if mounts := (Start{}).podSpec()["automountServiceAccountToken"]; mounts != false {
		t.Errorf("automountServiceAccountToken is %v; want false", mounts)
	}
}

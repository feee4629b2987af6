package workload_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/resource/kube/workload"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
)

// TestCrashedPod covers a crash-looping DaemonSet Pod, which is ready whenever it runs, and whose log explains the
// crash.
func TestCrashedPod(t *testing.T) {
	const all = "observedGeneration: 1, desiredNumberScheduled: 3, updatedNumberScheduled: 3, numberReady: 3"
	crashed := func(ago time.Duration, reason string) string {
		return fmt.Sprintf(
			`{apiVersion: v1, kind: Pod, metadata: {namespace: a, name: p1, labels: {app: b}}, spec: {nodeName: m1}, status: {
			conditions: [{type: Ready, status: "True"}], containerStatuses: [{
			name: x, state: {running: {startedAt: %q}}, lastState: {terminated: {exitCode: 1, reason: %s}}}]}}`,
			time.Now().Add(-ago).UTC().Format(time.RFC3339), reason)
	}

	for _, c := range []struct{ name, status, pod, why string }{
		{"restarted just now", all + ", numberAvailable: 2", crashed(time.Second, "Error"),
			"DaemonSet a/b: Pod p1 on m1: x was restarted just now; exited with code 1: unknown flag: --no-such-flag"},
		{"restarted a while ago", all + ", numberAvailable: 2", crashed(20*time.Second, "Error"), ""},
		{"stopped by a reboot", all + ", numberAvailable: 2", crashed(time.Second, "Unknown"), ""},
		{"all Pods are available", all + ", numberAvailable: 3", crashed(time.Second, "Error"), ""},
	} {
		a, env, api := kubeapitest.Start(t)
		a.Put(
			"{apiVersion: apps/v1, kind: DaemonSet, metadata: {namespace: a, name: b, generation: 1}, spec: " +
				"{selector: {matchLabels: {app: b}}}, status: {" + c.status + "}}")
		a.Put(c.pod)
		a.Put(readyPod("p2"))
		a.Put(readyPod("p3"))
		a.SetLog("a", "p1", "Global flags:\n\n  -h, --help   help\n\nError: unknown flag: --no-such-flag\n")
		why, err := workload.Rollout{API: api, Kind: "DaemonSet", Namespace: "a", Name: "b"}.Check(t.Context(), env)
		if err != nil || why.Message != c.why {
			t.Errorf("%s: got %q, %v; want %q", c.name, why, err, c.why)
		}
	}
}

func TestRollout(t *testing.T) {
	const (
		deployment = "{apiVersion: apps/v1, kind: Deployment, metadata: {namespace: a, name: b, generation: 2}, " +
			"spec: {replicas: 2, selector: {matchLabels: {app: b}}}, status: "
		daemonSet = "{apiVersion: apps/v1, kind: DaemonSet, metadata: {namespace: a, name: b, generation: 2}, spec: " +
			"{selector: {matchLabels: {app: b}}}, status: "
		pod = "{apiVersion: v1, kind: Pod, metadata: {namespace: a, name: p1, labels: {app: b}}, spec: " +
			"{nodeName: m1}, status: "
		other = "{apiVersion: v1, kind: Pod, metadata: {namespace: a, name: p0, labels: {app: c}}, status: " +
			"{phase: Failed, reason: Theirs}}"
		unreachable = kubeapitest.Node
		lost        = `{apiVersion: v1, kind: Node, metadata: {name: m2}, status: {conditions: [{type: Ready, status: Unknown, reason: NodeStatusUnknown}]}}`
		there       = "{apiVersion: v1, kind: Pod, metadata: {namespace: a, name: p1, labels: {app: b}}, spec: " +
			"{nodeName: m1}}"
		gone = "{apiVersion: v1, kind: Pod, metadata: {namespace: a, name: p2, labels: {app: b}}, spec: " +
			"{nodeName: m2}}"
	)

	for _, c := range []struct {
		name, kind string
		objects    []string
		why        string
	}{
		{"nothing", "Deployment", nil, "Deployment a/b does not exist"},
		{"change not observed", "Deployment",
			[]string{deployment + "{observedGeneration: 1, updatedReplicas: 2, availableReplicas: 2, replicas: 2}}"},
			"Deployment a/b: its controller has not observed the latest change yet"},
		{"done", "Deployment", []string{deployment +
			"{observedGeneration: 2, updatedReplicas: 2, availableReplicas: 2, replicas: 2}}",
			readyPod("p1"), readyPod("p2")}, ""},
		{"not updated", "Deployment",
			[]string{deployment + "{observedGeneration: 2, updatedReplicas: 1, availableReplicas: 2, replicas: 3}}",
				other}, "Deployment a/b: 1 of 2 Pods are up to date"},
		{"outdated Pods remain", "Deployment",
			[]string{deployment + "{observedGeneration: 2, updatedReplicas: 2, availableReplicas: 2, replicas: 3}}"},
			"Deployment a/b: 1 outdated Pods still exist"},
		{"no image", "Deployment",
			[]string{deployment + "{observedGeneration: 2, updatedReplicas: 2, replicas: 2, availableReplicas: 1}}",
				pod +
					`{containerStatuses: [{name: x, state: {waiting: {reason: ImagePullBackOff, message: "no such image"}}}]}}`},
			"Deployment a/b: 1 of 2 Pods are available; Pod p1 on m1: x: ImagePullBackOff: no such image"},
		{"crash", "Deployment", []string{deployment +
			"{observedGeneration: 2, updatedReplicas: 2, replicas: 2, availableReplicas: 1}}",
			pod +
				`{containerStatuses: [{name: x, state: {waiting: {reason: CrashLoopBackOff}}, lastState: {terminated: {exitCode: 2, message: "a\nno such flag\n"}}}]}}`},
			"Deployment a/b: 1 of 2 Pods are available; Pod p1 on m1: x: CrashLoopBackOff; exited with code 2: a | " +
				"no such flag"},
		{"exited just now", "Deployment",
			[]string{deployment + "{observedGeneration: 2, updatedReplicas: 2, replicas: 2, availableReplicas: 1}}",
				pod +
					`{containerStatuses: [{name: x, state: {terminated: {reason: Error, exitCode: 1, message: "no such address"}}}]}}`},
			"Deployment a/b: 1 of 2 Pods are available; Pod p1 on m1: x: Error: exited with code 1: no such address"},
		{"unschedulable", "Deployment", []string{deployment + "{observedGeneration: 2, updatedReplicas: 2, replicas: 2}}",
			`{apiVersion: v1, kind: Pod, metadata: {namespace: a, name: p1, labels: {app: b}}, status: {conditions: [{type: PodScheduled, status: "False", reason: Unschedulable, message: 0/3 nodes}]}}`},
			"Deployment a/b: 0 of 2 Pods are available; Pod p1: Unschedulable: 0/3 nodes"},
		{"starting", "Deployment", []string{deployment + "{observedGeneration: 2, updatedReplicas: 2, replicas: 2}}",
			pod + "{containerStatuses: [{name: x, state: {waiting: {reason: ContainerCreating}}}]}}"},
			"Deployment a/b: 0 of 2 Pods are available; Pod p1 on m1: x: ContainerCreating"},
		{"not ready", "Deployment", []string{deployment + "{observedGeneration: 2, updatedReplicas: 2, replicas: 2}}",
			pod +
				`{conditions: [{type: Ready, status: "False", reason: ContainersNotReady, message: x is not}], containerStatuses: [{name: x, state: {running: {}}}]}}`},
			"Deployment a/b: 0 of 2 Pods are available; Pod p1 on m1: ContainersNotReady: x is not"},
		{"everywhere", "DaemonSet",
			[]string{daemonSet +
				"{observedGeneration: 2, desiredNumberScheduled: 3, updatedNumberScheduled: 3, numberAvailable: 3}}",
				readyPod("p1"), readyPod("p2"), readyPod("p3")}, ""},
		{"a Pod is missing", "DaemonSet",
			[]string{daemonSet +
				"{observedGeneration: 2, desiredNumberScheduled: 3, updatedNumberScheduled: 3, numberAvailable: 2}}"},
			"DaemonSet a/b: 2 of 3 Pods are available"},
		{"missing on an unready node", "DaemonSet",
			[]string{daemonSet +
				"{observedGeneration: 2, desiredNumberScheduled: 3, updatedNumberScheduled: 3, numberAvailable: 2}}",
				unreachable, readyPod("p1"), readyPod("p2")}, ""},
		{"also missing on a ready node", "DaemonSet",
			[]string{daemonSet +
				"{observedGeneration: 2, desiredNumberScheduled: 3, updatedNumberScheduled: 3, numberAvailable: 1}}",
				unreachable}, "DaemonSet a/b: 1 of 3 Pods are available"},
		{"missing on an unreachable node", "Deployment",
			[]string{deployment + "{observedGeneration: 2, updatedReplicas: 2, replicas: 2, availableReplicas: 1}}",
				lost, readyPod("p1"), gone}, ""},
		{"no Pod is available", "Deployment",
			[]string{deployment + "{observedGeneration: 2, updatedReplicas: 2, replicas: 2}}", lost, there, gone},
			"Deployment a/b: 0 of 2 Pods are available; Pod p1 on m1: its kubelet has not reported a status yet"},
		{"all Pods on an unreachable node", "Deployment",
			[]string{deployment + "{observedGeneration: 2, updatedReplicas: 2, replicas: 2}}", lost, gone},
			"Deployment a/b: 0 of 2 Pods are available; Pod p2 on m2: its kubelet has not reported a status yet"},
		{"not scheduled", "Deployment",
			[]string{deployment + "{observedGeneration: 2, updatedReplicas: 2, replicas: 2}}",
				"{apiVersion: v1, kind: Pod, metadata: {namespace: a, name: p1, labels: {app: b}}}"},
			"Deployment a/b: 0 of 2 Pods are available; Pod p1: the scheduler has not assigned it to a node yet"},
		{"missing elsewhere", "Deployment",
			[]string{deployment + "{observedGeneration: 2, updatedReplicas: 2, replicas: 2, availableReplicas: 1}}",
				lost, there},
			"Deployment a/b: 1 of 2 Pods are available; Pod p1 on m1: its kubelet has not reported a status yet"},
		{"one replica by default", "StatefulSet",
			[]string{
				"{apiVersion: apps/v1, kind: StatefulSet, metadata: {namespace: a, name: b}, status: " +
					"{updatedReplicas: 1}}"}, "StatefulSet a/b: 0 of 1 Pods are available"},
	} {
		t.Run(c.name, func(t *testing.T) {
			a, env, api := kubeapitest.Start(t)
			for _, o := range c.objects {
				a.Put(o)
			}
			why, err := workload.Rollout{API: api, Kind: c.kind, Namespace: "a", Name: "b"}.Check(t.Context(), env)
			if err != nil || why.Message != c.why {
				t.Errorf("got %q, %v; want %q", why, err, c.why)
			}
		})
	}

	a, env, api := kubeapitest.Start(t)
	a.Put(deployment + "{observedGeneration: 2, updatedReplicas: 2, availableReplicas: 2, replicas: 2}}")
	a.Put(readyPod("p1"))
	a.Put(readyPod("p2"))
	if _, err := (workload.Rollout{API: api, Kind: "Deployment", Namespace: "a", Name: "b"}).Check(t.Context(),
		env); err != nil {
		t.Error(err)
	}

	// The API server's cache may predate the last apply.
	requests := a.Requests()
	for _, path := range []string{"/deployments/b", "/pods"} {
		uncached := func(r string) bool { return strings.Contains(r, path) && !strings.Contains(r, "resourceVersion=") }
		if !slices.ContainsFunc(requests, uncached) {
			t.Errorf("the probe succeeded without an uncached read of %s: %q", path, requests)
		}
	}

	if why, err := (workload.Rollout{API: api, Kind: "Job", Namespace: "a", Name: "b"}).Check(t.Context(),
		env); err == nil {
		t.Errorf("unsupported kind: got %q, want an error", why)
	}
}

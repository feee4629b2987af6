package drain_test

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/client/kube/kubetest"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/drain"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

var m1 = kube.NodeRef("m1")

const (
	readyNode       = `{apiVersion: v1, kind: Node, metadata: {name: m1}, status: {conditions: [{type: Ready, status: "True"}]}}`
	unreachableNode = `{apiVersion: v1, kind: Node, metadata: {name: m1}, status: {conditions: [{type: Ready, status: Unknown, reason: NodeStatusUnknown, message: it stopped}]}}`
	webBudget       = "{apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {namespace: default, name: web}, " +
		"spec: {selector: {matchLabels: {app: web}}}, status: {disruptionsAllowed: 0, desiredHealthy: 2, " +
		"currentHealthy: 2}}"
)

func podRef(name string) kube.Ref {
	return kube.Ref{APIVersion: "v1", Kind: "Pod", Namespace: "default", Name: name}
}

// testPod returns a Pod on m1 with a controller of the given kind, or none. The other arguments are appended to its
// metadata and spec.
func testPod(name, controller, metadata, spec string) string {
	owner := ""
	if controller != "" {
		owner = ", ownerReferences: [{controller: true, apiVersion: apps/v1, kind: " + controller +
			", name: x, uid: x}]"
	}
	return "{apiVersion: v1, kind: Pod, metadata: {namespace: default, name: " + name + ", uid: " + name + owner +
		metadata + "}, spec: {nodeName: m1" + spec +
		"}, status: {phase: Running, conditions: [{type: Ready, status: \"True\"}]}}"
}

func TestDrainDescribesItsChanges(t *testing.T) {
	var many []string
	for _, name := range []string{"g", "f", "e", "d", "c", "b", "a"} {
		many = append(many, testPod(name, "ReplicaSet", "", ""))
	}

	cordoned := strings.Replace(readyNode, "status:", "spec: {unschedulable: true}, status:", 1)
	for _, c := range []struct {
		name, node string
		objects    []string
		words      string
	}{
		{"no node", "", nil, ""},
		{"an empty node", readyNode, nil, "cordoned: no → yes"},
		{"an empty node that is cordoned", cordoned, nil, ""},
		{"Pods that stay", cordoned, []string{
			testPod("a", "DaemonSet", "", ""), testPod("b", "Node", ", annotations: {kubernetes.io/config.mirror: x}", ""),
			strings.Replace(testPod("c", "Job", "", ""), "Running", "Succeeded", 1),
			strings.Replace(testPod("d", "", "", ""), "m1", "m2", 1),
		}, ""},
		{"Pods", cordoned, []string{testPod("b", "ReplicaSet", "", ""), testPod("a", "StatefulSet", "", "")},
			"Pods: 2 (default/a, default/b) → moved to other nodes"},
		{"many Pods", cordoned, many,
			"Pods: 7 (default/a, default/b, default/c, default/d, default/e and 2 more) → moved to other nodes"},
		{"a Pod without a controller", cordoned, []string{testPod("job-x", "", "", ", volumes: [{emptyDir: {}}]")},
			"Pod default/job-x: present → lost: it has no controller"},
		{"data", cordoned, []string{testPod("a", "ReplicaSet", "",
			", volumes: [{name: x, secret: {}}, {name: z, emptyDir: {}}]")},
			"Pods: 1 (default/a) → moved to other nodes\ndata in emptyDir volumes: used by default/a → lost"},
		{"a budget that blocks", readyNode, []string{testPod("a", "ReplicaSet", ", labels: {app: web}", ""), webBudget},
			"cordoned: no → yes\nPods: 1 (default/a) → moved to other nodes\n" +
				"PodDisruptionBudget default/web: blocks eviction: it needs 2 healthy Pods and has 2 → wait up to 10m0s"},
		{"a budget that fails to sync", cordoned, []string{testPod("a", "ReplicaSet", ", labels: {app: web}", ""),
			strings.Replace(webBudget, "status: {",
				`status: {conditions: [{type: DisruptionAllowed, status: "False", reason: SyncFailed, message: found no controller}], `, 1)},
			"Pods: 1 (default/a) → moved to other nodes\n" +
				"PodDisruptionBudget default/web: blocks eviction: it cannot be evaluated: found no " +
				"controller → wait up to 10m0s"},
		{"budgets that do not block", cordoned, []string{testPod("a", "ReplicaSet", ", labels: {app: web}", ""),
			testPod("b", "ReplicaSet", ", labels: {app: x}", ""),
			strings.Replace(webBudget, "Allowed: 0", "Allowed: 1", 1), strings.NewReplacer("default", "other",
				"{matchLabels: {app: web}}", "{}").Replace(webBudget),
			strings.NewReplacer("name: web", "name: none", "selector: {matchLabels: {app: web}}",
				"").Replace(webBudget)},
			"Pods: 2 (default/a, default/b) → moved to other nodes"},
		{"a budget for all Pods in a namespace", cordoned, []string{testPod("a", "ReplicaSet", "", ""),
			strings.Replace(webBudget, "{matchLabels: {app: web}}", "{}", 1)},
			"Pods: 1 (default/a) → moved to other nodes\n" +
				"PodDisruptionBudget default/web: blocks eviction: it needs 2 healthy Pods and has 2 → wait up to 10m0s"},
		{"an unready Pod that the budget does not need", cordoned,
			[]string{strings.Replace(testPod("a", "ReplicaSet", ", labels: {app: web}", ""), `"True"`, `"False"`, 1),
				webBudget}, "Pods: 1 (default/a) → moved to other nodes"},
		{"an unready Pod that the budget needs", cordoned, []string{
			strings.Replace(testPod("a", "ReplicaSet", ", labels: {app: web}", ""), `"True"`, `"False"`, 1),
			strings.Replace(webBudget, "currentHealthy: 2", "currentHealthy: 1", 1),
		},
			"Pods: 1 (default/a) → moved to other nodes\n" +
				"PodDisruptionBudget default/web: blocks eviction: it needs 2 healthy Pods and has 1 → wait up to 10m0s"},
		{"an unready Pod with AlwaysAllow", cordoned, []string{
			strings.Replace(testPod("a", "ReplicaSet", ", labels: {app: web}", ""), `"True"`, `"False"`, 1),
			strings.NewReplacer("currentHealthy: 2", "currentHealthy: 1", "spec: {",
				"spec: {unhealthyPodEvictionPolicy: AlwaysAllow, ").Replace(webBudget),
		}, "Pods: 1 (default/a) → moved to other nodes"},
		{"a pending Pod", cordoned,
			[]string{strings.Replace(testPod("a", "ReplicaSet", ", labels: {app: web}", ""), "Running", "Pending", 1),
				webBudget}, "Pods: 1 (default/a) → moved to other nodes"},
		{"a Pod with two budgets", cordoned, []string{testPod("a", "ReplicaSet", ", labels: {app: web}", ""), webBudget,
			strings.Replace(webBudget, "name: web", "name: more", 1)},
			"Pods: 1 (default/a) → moved to other nodes\n" +
				"Pod default/a: has several PodDisruptionBudgets → cannot be evicted until it has only one"},
		{"an unreachable kubelet", unreachableNode, []string{testPod("a", "StatefulSet", "", "")},
			"cordoned: no → yes\nPods: 1 (default/a) → evicted (they stay Terminating while the node is down)"},
	} {
		t.Run(c.name, func(t *testing.T) {
			a, env, api := kubeapitest.Start(t)
			for _, o := range append(c.objects, c.node) {
				if o != "" {
					a.Put(o)
				}
			}

			d := drain.Drain{API: api, Node: "m1"}
			o, err := d.Observe(t.Context(), env)
			if got := resourcetest.FormatChanges(d.Diff(o)); err != nil || got != c.words {
				t.Errorf("error %v, got\n%s\nwant\n%s", err, got, c.words)
			}

			for _, change := range d.Diff(o) {
				if change.Disturbs == (change.What == "cordoned") {
					t.Errorf("%s: Disturbs = %t", change, change.Disturbs)
				}
			}
		})
	}
}

func TestDrain(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	a.Put(readyNode)
	stays := []string{"d", "mirror", "done", "elsewhere"}
	a.Put(testPod("d", "DaemonSet", "", ""))
	a.Put(testPod("mirror", "Node", ", annotations: {kubernetes.io/config.mirror: x}", ""))
	a.Put(strings.Replace(testPod("done", "Job", "", ""), "Running", "Failed", 1))
	a.Put(strings.Replace(testPod("elsewhere", "", "", ""), "m1", "m2", 1))
	for _, name := range []string{"a", "b", "c"} {
		a.Put(testPod(name, "ReplicaSet", ", labels: {app: web}", ""))
	}

	a.Put(testPod("alone", "", "", ""))
	a.Put(strings.Replace(webBudget, "Allowed: 0", "Allowed: 1", 1))
	// The first patch conflicts with a controller. The budget allows the next eviction once a replacement Pod exists.
	faster := true
	a.SetFailure(func(r *http.Request) *kubetest.Failure {
		if r.Method == http.MethodPatch && faster {
			faster = false
			return &kubetest.Failure{Code: 409, Reason: metav1.StatusReasonConflict, Message: "changed"}
		}
		return nil
	})

	var said []string
	env.Progress = func(m string) {
		said = append(said, m)
		a.Put(strings.Replace(webBudget, "Allowed: 0", "Allowed: 1", 1))
	}

	d := drain.Drain{API: api, Node: "m1"}
	if err := d.Apply(t.Context(), env, resource.Observed{}); err != nil {
		t.Fatal(err)
	}
	resourcetest.Settled(t, d, env)
	if all := strings.Join(said, "\n"); !strings.HasPrefix(all, "3 Pods are left on m1: default/") ||
		!strings.Contains(all, ": PodDisruptionBudget default/web needs 2 healthy Pods and has 2") ||
		!strings.Contains(all, "\n1 Pod is left on m1: ") {
		t.Errorf("progress:\n%s", all)
	}

	for _, name := range stays {
		if a.Object(podRef(name)) == nil {
			t.Errorf("%s is gone", name)
		}
	}

	if n := a.Object(m1); n.GetAnnotations()[kubenode.LeavingAnnotation] == "" {
		t.Errorf("the cordon lacks LeavingAnnotation: %v", n.GetAnnotations())
	}
	a.Remove(m1)
	if err := d.Apply(t.Context(), env, resource.Observed{}); err != nil {
		t.Errorf("missing node: %v", err)
	}
}

// An existing cordon belongs to the user and must be kept.
func TestDrainOfACordonedNode(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	a.Put(strings.Replace(readyNode, "status:", "spec: {unschedulable: true}, status:", 1))
	a.Put(testPod("a", "ReplicaSet", "", ""))
	d := drain.Drain{API: api, Node: "m1"}
	if err := d.Apply(t.Context(), env, resource.Observed{}); err != nil {
		t.Fatal(err)
	}
	resourcetest.Settled(t, d, env)
	if n := a.Object(m1); len(n.GetAnnotations()) > 0 {
		t.Errorf("the user's cordon was marked as a drain: %v", n.GetAnnotations())
	}
	n := kubenode.Node{API: api, Name: "m1"}
	resourcetest.Settled(t, n, env)
}

func TestPodsThatDoNotLeave(t *testing.T) {
	const again = `The node stays cordoned: run the command again to continue, or run "kubewright node uncordon m1" to cancel the drain.`
	for _, c := range []struct {
		name, node string
		objects    []string
		lines      []string
	}{
		{"why", readyNode, []string{
			testPod("budget-1", "ReplicaSet", ", labels: {app: web}", ""), testPod("budget-2", "ReplicaSet",
				", labels: {app: web}", ""), webBudget,
			testPod("budgets", "ReplicaSet", ", labels: {app: x}", ""), strings.NewReplacer("name: web", "name: x",
				"app: web", "app: x").Replace(webBudget), strings.NewReplacer("name: web", "name: z", "app: web",
				"app: x").Replace(webBudget),
			testPod("finalizer", "ReplicaSet", ", finalizers: [a.b/c]", ""), testPod("grace", "ReplicaSet", "",
				", terminationGracePeriodSeconds: 3600"),
			testPod("late", "ReplicaSet", `, deletionTimestamp: "2026-01-02T03:04:05Z", deletionGracePeriodSeconds: 30`,
				""), testPod("webhook", "ReplicaSet", "", ""),
		}, []string{
			"drain timed out after 3s: 7 Pods are still on m1:",
			"default/budget-1: PodDisruptionBudget default/web needs 2 healthy Pods and has 2",
			"default/budget-2: PodDisruptionBudget default/web needs 2 healthy Pods and has 2",
			"default/budgets: cannot be evicted because it has several PodDisruptionBudgets: default/x, default/z",
			"default/finalizer: is terminating, but blocked by the finalizer a.b/c",
			"default/grace: may take 1h0m0s to terminate (its terminationGracePeriodSeconds)",
			"default/late: is still terminating although its grace period ended at 03:04:05 UTC",
			"default/webhook: a webhook says no",
			"A PodDisruptionBudget allows an eviction only if more Pods are healthy than it requires: add " +
				"capacity on other nodes, add replicas, or relax the budget.",
			"Delete all but one of the PodDisruptionBudgets that select the same Pod.",
			"Wait for the controller that owns the finalizer, or remove the finalizer manually: " +
				"kubectl --namespace NAMESPACE edit " +
				"pod NAME.",
			"Wait longer for Pods with a long grace period.",
			`Run "journalctl -u kubelet" on the node to see why a Pod is stuck terminating.`,
		}},
		{"out of service", strings.Replace(unreachableNode, "status:",
			"spec: {taints: [{key: node.kubernetes.io/out-of-service, effect: NoExecute}]}, status:", 1),
			[]string{testPod("a", "ReplicaSet", "", ", terminationGracePeriodSeconds: 30")}, []string{
				"drain timed out after 3s: 1 Pod is still on m1:",
				"default/a: is terminating, but its kubelet is unresponsive: NodeStatusUnknown: it stopped",
				"A Pod on an unreachable host stays Terminating until the host is reachable again or its node is " +
					"removed from the cluster.",
			}},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			a, env, api := kubeapitest.Start(t)
			for _, o := range append(c.objects, c.node) {
				a.Put(o)
			}

			a.SetFailure(func(r *http.Request) *kubetest.Failure {
				if !strings.HasSuffix(r.URL.Path, "/webhook/eviction") {
					return nil
				}
				return &kubetest.Failure{Code: 403, Reason: metav1.StatusReasonForbidden, Message: "a webhook says no"}
			})

			err := (drain.Drain{API: api, Node: "m1", Timeout: 3 * time.Second}).Apply(t.Context(), env,
				resource.Observed{})
			if want := strings.Join(append(c.lines, again), "\n    "); err == nil || err.Error() != want {
				t.Errorf("got\n%v\nwant\n%s", err, want)
			}
		})
	}

	t.Run("a Pod that returns to the node", func(t *testing.T) {
		t.Parallel()
		a, env, api := kubeapitest.Start(t)
		a.Put(readyNode)
		a.Put(testPod("a", "ReplicaSet", "", ", terminationGracePeriodSeconds: 30"))
		env.Progress = func(string) {
			if a.Object(podRef("a")) != nil {
				a.Remove(podRef("a"))
				a.Put(testPod("b", "ReplicaSet", "",
					", terminationGracePeriodSeconds: 30, tolerations: [{operator: Exists}]"))
			}
		}

		err := (drain.Drain{API: api, Node: "m1", Timeout: 5 * time.Second}).Apply(t.Context(), env,
			resource.Observed{})
		if err == nil || !strings.Contains(err.Error(),
			"default/b: may take 30s to terminate (its terminationGracePeriodSeconds); it was scheduled on the "+
				"cordoned node") || !strings.Contains(err.Error(), "remove that toleration") {
			t.Errorf("Apply() = %v; want an error that blames default/b's grace period and its toleration", err)
		}
	})

	t.Run("Pods cannot be listed", func(t *testing.T) {
		t.Parallel()
		a, env, api := kubeapitest.Start(t)
		a.Put(readyNode)
		a.SetFailure(func(r *http.Request) *kubetest.Failure {
			if !strings.HasSuffix(r.URL.Path, "/pods") {
				return nil
			}
			return &kubetest.Failure{Code: 500, Reason: metav1.StatusReasonInternalError, Message: "no leader"}
		})

		err := (drain.Drain{API: api, Node: "m1", Timeout: time.Second}).Apply(t.Context(), env, resource.Observed{})
		if err == nil || !strings.Contains(err.Error(),
			"drain timed out after 1s: cannot list the remaining Pods on m1: listing the Pods on m1: no leader. The "+
				"node stays cordoned") {
			t.Errorf("Apply() = %v; "+
				"want a timeout that says that the Pods cannot be listed and the node stays cordoned", err)
		}
	})
}

// A drain waits out a brief API outage.
func TestDrainWhileTheAPIComesAndGoes(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	a.Put(readyNode)
	a.Put(testPod("a", "ReplicaSet", "", ""))
	var said []string
	env.Progress = func(m string) {
		said = append(said, m)
		a.SetFailure(nil)
	}

	a.SetFailure(func(r *http.Request) *kubetest.Failure {
		if !strings.HasSuffix(r.URL.Path, "/pods") {
			return nil
		}
		return &kubetest.Failure{Code: 500, Reason: metav1.StatusReasonInternalError, Message: "no leader"}
	})

	d := drain.Drain{API: api, Node: "m1"}
	if err := d.Apply(t.Context(), env, resource.Observed{}); err != nil {
		t.Fatal(err)
	}
	resourcetest.Settled(t, d, env)
	if len(said) == 0 || said[0] != "listing the Pods on m1: no leader" {
		t.Errorf("progress = %q", said)
	}
}

// An interrupted drain stops waiting for budgets.
func TestDrainThatIsInterrupted(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	a.Put(readyNode)
	a.Put(testPod("web-1", "ReplicaSet", ", labels: {app: web}", ""))
	a.Put(webBudget)
	interrupted := make(chan struct{})
	env.Interrupted = interrupted
	env.Progress = func(string) { close(interrupted) }
	err := (drain.Drain{API: api, Node: "m1"}).Apply(t.Context(), env, resource.Observed{})
	if !errors.Is(err, context.Canceled) ||
		!strings.Contains(err.Error(), "default/web-1: PodDisruptionBudget default/web") {
		t.Errorf("interrupted Apply() = %v; want context.Canceled, naming default/web-1 and its budget", err)
	}
}

// Without a leading controller manager, evicted Pods are not replaced and remain endpoints of their Services.
func TestDrainWaitsForAControllerManager(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	a.Put(readyNode)
	a.Put(testPod("a", "ReplicaSet", "", ""))
	d := drain.Drain{API: api, Node: "m1", Returns: true, Timeout: 50 * time.Millisecond}
	if err := d.Apply(t.Context(), env, resource.Observed{}); err == nil ||
		!strings.Contains(err.Error(), "no controller manager") || a.Object(podRef("a")) == nil {
		t.Fatalf("without a controller manager: %v; the Pod is %v", err, a.Object(podRef("a")))
	}

	env.Progress = func(string) {
		a.Put(strings.Replace(readyNode, "status:",
			"spec: {unschedulable: true, taints: [{key: node.kubernetes.io/unschedulable}]}, status:", 1))
	}
	d.Timeout = 0
	if err := d.Apply(t.Context(), env, resource.Observed{}); err != nil || a.Object(podRef("a")) != nil {
		t.Errorf("with a controller manager: %v; the Pod is %v", err, a.Object(podRef("a")))
	}
}

func TestCriticalPodsThatComeBackStay(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	a.Put(kubeapitest.Node)
	const tolerates = "tolerations: [{operator: Exists, effect: NoSchedule}]"
	for name, spec := range map[string]string{"approver": "priorityClassName: system-cluster-critical, " + tolerates,
		"dns": "priorityClassName: system-cluster-critical", "web": tolerates} {
		a.Put("{apiVersion: v1, kind: Pod, metadata: {namespace: a, name: " + name + "}, spec: {nodeName: m1, " + spec +
			"}}")
	}

	for _, returns := range []bool{false, true} {
		o, err := drain.Drain{API: api, Node: "m1", Returns: returns}.Observe(t.Context(), env)
		for pod, want := range map[string]bool{"approver": !returns, "dns": true, "web": true} {
			leaves := slices.ContainsFunc(resource.DetailsOf[drain.Details](o).Pods,
				func(p drain.PodToEvict) bool { return p.Name == "a/"+pod })
			if leaves != want || err != nil {
				t.Errorf("Returns = %t: %s is evicted = %t, %v", returns, pod, leaves, err)
			}
		}
	}
}

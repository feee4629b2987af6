package drain_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kubewright/kubewright/internal/client/kube/kubetest"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/drain"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

const (
	attachment = "{apiVersion: storage.k8s.io/v1, kind: VolumeAttachment, metadata: {name: a1}, spec: {nodeName: m1}}"
	lease      = `{apiVersion: coordination.k8s.io/v1, kind: Lease, metadata: {namespace: kube-node-lease, name: m1}, spec: {leaseDurationSeconds: 2, renewTime: "NOW"}}`
)

// deletions returns the names of the deleted objects in order, without duplicates.
func deletions(a *kubetest.API) []string {
	var paths []string
	for _, r := range a.Requests() {
		if path, ok := strings.CutPrefix(r, "DELETE "); ok {
			path, _, _ = strings.Cut(path, "?")
			path = path[strings.LastIndex(path, "/")+1:]
			if !slices.Contains(paths, path) {
				paths = append(paths, path)
			}
		}
	}
	return paths
}

func TestNodeAbsent(t *testing.T) {
	for _, c := range []struct {
		name    string
		objects []string
		words   string
		ready   string
		deleted []string
	}{
		{"nothing", nil, "", "", nil},
		{"a node", []string{readyNode}, "registered: yes → no", "yes", []string{"m1"}},
		{"a node, Pods and volumes", []string{unreachableNode, testPod("ds", "DaemonSet", "", ""),
			testPod("web", "StatefulSet", "", ", terminationGracePeriodSeconds: 30"), attachment},
			"registered: yes → no", "no", []string{"m1", "ds", "web", "a1"}},
		{"leftovers of a deleted node", []string{testPod("going", "StatefulSet",
			", deletionTimestamp: \"2026-01-01T00:00:00Z\", deletionGracePeriodSeconds: 30",
			", terminationGracePeriodSeconds: 30"), attachment},
			"pods of a deleted node: 1 → none\nvolumes of a deleted node: 1 → none", "",
			[]string{"going", "a1"}},
		{"objects held by finalizers", []string{unreachableNode,
			testPod("held", "StatefulSet", ", finalizers: [a.b/c]", ""),
			strings.Replace(attachment, "name: a1", "name: a1, finalizers: [a.b/driver]", 1)},
			"registered: yes → no", "no", []string{"m1", "held", "a1"}},
		{"objects of another node", []string{strings.Replace(testPod("p", "StatefulSet", "", ""), "m1", "m2", 1),
			strings.Replace(attachment, "m1", "m2", 1)}, "", "", nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			a, env, api := kubeapitest.Start(t)
			for _, o := range c.objects {
				a.Put(o)
			}

			n := drain.NodeAbsent{API: api, Name: "m1"}
			o, err := n.Observe(t.Context(), env)
			if got := resourcetest.FormatChanges(n.Diff(o)); err != nil || got != c.words ||
				o.Value("ready") != c.ready || (o.State == resource.Absent) != (c.words == "") {
				t.Errorf("error %v, changes:\n%s\nwant\n%s\nobserved %v", err, got, c.words, o)
			}
			a.Requests()
			if err := n.Apply(t.Context(), env, resource.Observed{}); err != nil {
				t.Fatal(err)
			}

			if got := deletions(a); !slices.Equal(got, c.deleted) {
				t.Errorf("deleted %q, want %q", got, c.deleted)
			}
			resourcetest.Settled(t, n, env)
		})
	}
}

// A Pod with the same name that now runs on another node must not be deleted.
func TestNodeAbsentSparesOthers(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	a.Put(testPod("web-0", "StatefulSet", "", ""))
	env.Progress = func(string) {
		a.Put(strings.NewReplacer("m1", "m2", "uid: web-0", "uid: other").Replace(testPod("web-0", "StatefulSet", "",
			"")))
		a.SetFailure(nil)
	}

	a.SetFailure(func(r *http.Request) *kubetest.Failure {
		if r.Method == http.MethodDelete {
			return &kubetest.Failure{Code: 409, Reason: metav1.StatusReasonConflict,
				Message: "the UID in the precondition does not match"}
		}
		return nil
	})

	n := drain.NodeAbsent{API: api, Name: "m1"}
	if err := n.Apply(t.Context(), env, resource.Observed{}); err != nil {
		t.Fatal(err)
	}
	if p := a.Object(podRef("web-0")); p == nil || p.GetUID() != "other" {
		t.Errorf("the Pod with that name is %v", p)
	}
}

// While a kubelet runs, its Pods must not be re-created elsewhere, or they would run twice.
func TestNodeAbsentWhoseKubeletRuns(t *testing.T) {
	for _, c := range []struct {
		name, node, pod string
		renews, fails   bool
	}{
		{"the kubelet runs", readyNode, testPod("web-0", "StatefulSet", "", ""), true, true},
		{"the kubelet has just stopped", readyNode, testPod("web-0", "StatefulSet", "", ""), false, false},
		{"the kubelet runs only DaemonSet Pods", readyNode, testPod("d", "DaemonSet", "", ""), true, false},
		{"the node is unreachable", unreachableNode, testPod("web-0", "StatefulSet", "", ""), true, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			a, env, api := kubeapitest.Start(t)
			a.Put(c.node)
			a.Put(c.pod)
			a.Put(lease)
			looked := false
			env.Progress = func(m string) {
				looked = looked || strings.Contains(m, "checking whether it still runs")
				if looked && c.renews {
					a.Put(strings.Replace(lease, "NOW", "LATER", 1))
				}
			}

			err := (drain.NodeAbsent{API: api, Name: "m1"}).Apply(t.Context(), env, resource.Observed{})
			if (err != nil) != c.fails || (c.fails &&
				!strings.Contains(err.Error(),
					"the kubelet of m1 is running 1 Pod, such as default/web-0, that would be re-created "+
						"elsewhere and run twice. Drain the node")) {
				t.Errorf("Apply() = %v; want an error that default/web-0 would run twice: %t", err, c.fails)
			}
			if there := a.Object(m1) != nil; there != c.fails {
				t.Errorf("the node exists: %t", there)
			}
		})
	}
}

// The progress message names the finalizer that blocks the deletion.
func TestNodeDeletionNamesBlockingFinalizer(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	a.Put(strings.Replace(unreachableNode, "name: m1", "name: m1, finalizers: [a.b/c]", 1))
	var said []string
	env.Progress = func(m string) {
		said = append(said, m)
		if strings.Contains(m, "finalizer") {
			a.Remove(m1)
		}
	}

	n := drain.NodeAbsent{API: api, Name: "m1"}
	if err := n.Apply(t.Context(), env, resource.Observed{}); err != nil {
		t.Fatal(err)
	}
	if last := said[len(said)-1]; !strings.HasPrefix(last, "the deletion of node m1 is blocked by the finalizer a.b/c") {
		t.Errorf("progress = %q", said)
	}
	resourcetest.Settled(t, n, env)
}

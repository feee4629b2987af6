package kubenode_test

import (
	"net/http"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/client/kube/kubetest"
	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

var m1 = kube.Ref{APIVersion: "v1", Kind: "Node", Name: "m1"}

func TestNode(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	control := kubenode.Taint{Key: "node-role.kubernetes.io/control-plane", Effect: "NoSchedule"}
	n := kubenode.Node{API: api, Name: "m1", Labels: map[string]string{"node-role.kubernetes.io/control-plane": "",
		"zone": "a"}, Taints: []kubenode.Taint{control}}
	o, err := n.Observe(t.Context(), env)
	want := "registered: no → yes\nlabel node-role.kubernetes.io/control-plane: absent → present\n" +
		"label zone: absent → a\ntaint node-role.kubernetes.io/control-plane:NoSchedule: absent → present"
	if got := resourcetest.FormatChanges(n.Diff(o)); err != nil || got != want {
		t.Fatalf("error %v, got\n%s\nwant\n%s", err, got, want)
	}

	a.Put(`{apiVersion: v1, kind: Node, metadata: {name: m1, labels: {theirs: x, zone: b}},
		spec: {podCIDR: 10.0.0.0/24, taints: [{key: node.kubernetes.io/not-ready, effect: NoExecute, timeAdded: "2026-01-01T00:00:00Z"}, {key: theirs, value: x, effect: NoSchedule}]}}`)
	o, err = n.Observe(t.Context(), env)
	if err != nil || !strings.Contains(resourcetest.FormatChanges(n.Diff(o)),
		"label zone: b → a") || strings.Contains(resourcetest.FormatChanges(n.Diff(o)), "registered") {
		t.Fatalf("Observe() error = %v, changes:\n%s\nwant label zone: b → a, and no registration",
			err, resourcetest.FormatChanges(n.Diff(o)))
	}

	// The first patch conflicts with a controller.
	faster := true
	a.SetFailure(func(r *http.Request) *kubetest.Failure {
		if r.Method == http.MethodPatch && faster {
			faster = false
			return &kubetest.Failure{Code: 409, Reason: metav1.StatusReasonConflict, Message: "changed"}
		}
		return nil
	})

	if err := n.Apply(t.Context(), env, resource.Observed{}); err != nil {
		t.Fatal(err)
	}

	resourcetest.Settled(t, n, env)
	check := func(labels string, taints ...string) {
		t.Helper()
		live := a.Object(m1)
		var got []string
		for _, k := range []string{"node-role.kubernetes.io/control-plane", "theirs", "zone", "rack"} {
			if v, ok := live.GetLabels()[k]; ok {
				got = append(got, k+"="+v)
			}
		}

		if strings.Join(got, " ") != labels {
			t.Errorf("labels = %q", got)
		}
		got = nil
		list, _, _ := unstructured.NestedSlice(live.Object, "spec", "taints")
		for _, item := range list {
			m := item.(map[string]any)
			s := m["key"].(string) + ":" + m["effect"].(string)
			if m["timeAdded"] != nil {
				s += " since"
			}
			got = append(got, s)
		}

		if strings.Join(got, ", ") != strings.Join(taints, ", ") {
			t.Errorf("taints = %q", got)
		}
		if cidr, _, _ := unstructured.NestedString(live.Object, "spec", "podCIDR"); cidr == "" {
			t.Error("the Pod CIDR was removed")
		}
	}
	check("node-role.kubernetes.io/control-plane= theirs=x zone=a", "node.kubernetes.io/not-ready:NoExecute since",
		"theirs:NoSchedule", "node-role.kubernetes.io/control-plane:NoSchedule")

	// Labels and taints that are no longer wanted are removed. Those set by others stay.
	n.Labels = map[string]string{"rack": "1"}
	n.Taints = nil
	o, err = n.Observe(t.Context(), env)
	want = "label node-role.kubernetes.io/control-plane: present → absent\nlabel rack: absent → 1\n" +
		"label zone: a → absent\ntaint node-role.kubernetes.io/control-plane:NoSchedule: present → absent"
	if got := resourcetest.FormatChanges(n.Diff(o)); err != nil || got != want {
		t.Errorf("error %v, got\n%s\nwant\n%s", err, got, want)
	}
	if err := n.Apply(t.Context(), env, resource.Observed{}); err != nil {
		t.Fatal(err)
	}

	resourcetest.Settled(t, n, env)
	check("theirs=x rack=1", "node.kubernetes.io/not-ready:NoExecute since", "theirs:NoSchedule")
	n.Labels = nil
	if err := n.Apply(t.Context(), env, resource.Observed{}); err != nil {
		t.Fatal(err)
	}

	resourcetest.Settled(t, n, env)
	if got := a.Object(m1).GetAnnotations(); len(got) > 0 {
		t.Errorf("annotations remain although nothing is set: %v", got)
	}
}

// Labels and taints that the kubelet already set are recorded, so that they are removed with their cluster file
// entries.
func TestExistingLabelsAndTaintsAreRecorded(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	a.Put(
		"{apiVersion: v1, kind: Node, metadata: {name: m1, labels: {a: b}}, spec: {taints: [{key: c, effect: " +
			"NoSchedule}]}}")
	n := kubenode.Node{API: api, Name: "m1", Labels: map[string]string{"a": "b"},
		Taints: []kubenode.Taint{{Key: "c", Effect: "NoSchedule"}}}
	o, err := n.Observe(t.Context(), env)
	if got := resourcetest.FormatChanges(n.Diff(o)); err != nil ||
		got != "annotation kubewright.dev/labels: none → a\nannotation kubewright.dev/taints: none → c:NoSchedule" {
		t.Errorf("Observe() error = %v, changes:\n%s\nwant only the annotations for label a and taint c", err, got)
	}
	if err := n.Apply(t.Context(), env, resource.Observed{}); err != nil {
		t.Fatal(err)
	}
	resourcetest.Settled(t, n, env)
}

func TestNodeIsWaitedFor(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	var said []string
	env.Progress = func(m string) {
		said = append(said, m)
		a.Put(kubeapitest.Node)
	}
	if err := (kubenode.Node{API: api, Name: "m1", Labels: map[string]string{"a": "b"}}).Apply(t.Context(), env,
		resource.Observed{}); err != nil {
		t.Fatal(err)
	}

	if len(said) != 1 || said[0] != "the kubelet of m1 has not registered its node yet" ||
		a.Object(m1).GetLabels()["a"] != "b" {
		t.Errorf("progress = %q; the node is %v", said, a.Object(m1))
	}
	a.SetFailure(func(*http.Request) *kubetest.Failure {
		return &kubetest.Failure{Code: 403, Reason: metav1.StatusReasonForbidden, Message: "nodes is forbidden"}
	})
	if err := (kubenode.Node{API: api, Name: "m1"}).Apply(t.Context(), env, resource.Observed{}); err == nil ||
		!strings.Contains(err.Error(), "forbidden") {
		t.Errorf("forbidden request: %v", err)
	}
}

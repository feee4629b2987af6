package drain_test

import (
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/kube/drain"
	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

// The cordon states of a node: not cordoned, cordoned by a user, or cordoned by a drain.
var (
	free     = kubeapitest.Node
	cordoned = strings.Replace(kubeapitest.Node, "}}", "}, spec: {unschedulable: true}}", 1)
	toLeave  = strings.Replace(cordoned, "name: m1",
		"name: m1, annotations: {theirs: x, kubewright.dev/leaving: cordoned}", 1)
	// drained, then uncordoned by a user
	left = strings.Replace(kubeapitest.Node, "name: m1",
		"name: m1, annotations: {theirs: x, kubewright.dev/leaving: cordoned}", 1)
)

func TestCordon(t *testing.T) {
	for _, c := range []struct {
		name, node string
		cordoned   bool
		words      string
	}{
		{"cordon", free, true, "cordoned: no → yes"},
		{"uncordon", cordoned, false, "cordoned: yes → no"},
		{"cordoned already", cordoned, true, ""},
		{"not cordoned", free, false, ""},
		{"cordon a drained node", toLeave, true, "annotation kubewright.dev/leaving: present → absent"},
		{"uncordon a drained node", toLeave, false,
			"cordoned: yes → no\nannotation kubewright.dev/leaving: present → absent"},
		{"no node", "", true, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			a, env, api := kubeapitest.Start(t)
			if c.node != "" {
				a.Put(c.node)
			}
			r := drain.Cordon{API: api, Node: "m1", Cordoned: c.cordoned}
			o, err := r.Observe(t.Context(), env)
			if got := resourcetest.FormatChanges(r.Diff(o)); err != nil || got != c.words {
				t.Errorf("error %v, got\n%s\nwant\n%s", err, got, c.words)
			}
			if err := r.Apply(t.Context(), env, resource.Observed{}); err != nil {
				t.Fatal(err)
			}
			resourcetest.Settled(t, r, env)
		})
	}
}

// A node that stays in the cluster is uncordoned if a drain cordoned it, but never if a user did.
func TestOnlyTheCordonOfADrainIsRemoved(t *testing.T) {
	for _, c := range []struct {
		name, node, words string
		cordoned          bool
	}{
		{"free", free, "", false},
		{"cordoned by a user", cordoned, "", true},
		{"drained", toLeave, "cordoned: yes → no (the node stays in the cluster after its drain)", false},
		{"drained, then uncordoned", left, "annotation kubewright.dev/leaving: present → absent", false},
	} {
		t.Run(c.name, func(t *testing.T) {
			a, env, api := kubeapitest.Start(t)
			a.Put(c.node)
			n := kubenode.Node{API: api, Name: "m1"}
			o, err := n.Observe(t.Context(), env)
			if got := resourcetest.FormatChanges(n.Diff(o)); err != nil || got != c.words {
				t.Errorf("error %v, got\n%s\nwant\n%s", err, got, c.words)
			}
			n.Labels = map[string]string{"a": "b"} // gives Apply something to change
			if err := n.Apply(t.Context(), env, resource.Observed{}); err != nil {
				t.Fatal(err)
			}

			resourcetest.Settled(t, n, env)
			live := a.Object(m1)
			if is, _, _ := unstructured.NestedBool(live.Object, "spec", "unschedulable"); is != c.cordoned ||
				live.GetAnnotations()[kubenode.LeavingAnnotation] != "" {
				t.Errorf("cordoned = %t, annotations %v", is, live.GetAnnotations())
			}
		})
	}
}

// During an upgrade, a node is uncordoned only after the new kubelet has registered.
func TestNodeWithAnotherKubelet(t *testing.T) {
	of := func(node, version string) string {
		return strings.TrimSuffix(node, "}") + ", status: {nodeInfo: {kubeletVersion: " + version + "}}}"
	}
	a, env, api := kubeapitest.Start(t)
	a.Put(of(toLeave, "v1.36.8"))
	n := kubenode.Node{API: api, Name: "m1", Kubelet: "v1.37"}
	o, err := n.Observe(t.Context(), env)
	if got, want := resourcetest.FormatChanges(n.Diff(o)),
		"kubelet: v1.36.8 → v1.37\ncordoned: yes → no (the node stays in the cluster after its drain)"; err != nil || got != want {
		t.Errorf("error %v, got\n%s\nwant\n%s", err, got, want)
	}

	said := make(chan struct{}, 1000)
	env.Progress = func(string) { said <- struct{}{} }
	go func() {
		<-said // Apply is waiting
		a.Put(of(toLeave, "v1.37.3"))
	}()

	if err := n.Apply(t.Context(), env, o); err != nil {
		t.Fatal(err)
	}
	resourcetest.Settled(t, n, env)
	if is, _, _ := unstructured.NestedBool(a.Object(m1).Object, "spec", "unschedulable"); is {
		t.Error("the node is still cordoned")
	}
}

// The plan is made before the drain, and a step without changes is skipped, so the node would stay cordoned.
func TestNodeComesBackAfterEachRestart(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	a.Put(kubeapitest.Node)
	for _, started := range []string{"10:00", "11:00"} {
		n := kubenode.Node{API: api, Name: "m1", Replaces: started}
		if o, err := n.Observe(t.Context(), env); err != nil || len(n.Diff(o)) != 1 {
			t.Errorf("changes before the drain: %v, %v", n.Diff(o), err)
		}
		resourcetest.Settled(t, drain.Drain{API: api, Node: "m1"}, env)
		resourcetest.Settled(t, n, env)
		n.Replaces = ""
		for _, r := range []resource.Resource{drain.Cordon{API: api, Node: "m1"}, n} {
			if o, err := r.Observe(t.Context(), env); err != nil || len(r.Diff(o)) > 0 {
				t.Errorf("%s has changes afterwards: %v, %v", r.ID(), r.Diff(o), err)
			}
		}
	}
}

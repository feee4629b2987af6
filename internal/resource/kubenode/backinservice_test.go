package kubenode_test

import (
	"fmt"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/kubewright/kubewright/internal/client/kube"
	"github.com/kubewright/kubewright/internal/resource/kubeapi/kubeapitest"
	"github.com/kubewright/kubewright/internal/resource/kubenode"
	"github.com/kubewright/kubewright/internal/resource/resourcetest"
)

// A reboot removes only its own cordon, and an apply does not remove it.
func TestCordonOfAReboot(t *testing.T) {
	for _, c := range []struct {
		name, node           string
		userCordons, staysOn bool
	}{
		{name: "not cordoned before", node: free},
		{name: "cordoned before", node: cordoned, staysOn: true},
		{name: "cordoned by the user meanwhile", node: free, userCordons: true, staysOn: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			a, env, api := kubeapitest.Start(t)
			a.Put(c.node)
			isCordoned := func() bool {
				is, _, _ := unstructured.NestedBool(a.Object(kube.NodeRef("m1")).Object, "spec", "unschedulable")
				return is
			}
			resourcetest.Settled(t, kubenode.Drain{API: api, Node: "m1", Reboot: true}, env)
			resourcetest.Settled(t, kubenode.Node{API: api, Name: "m1"}, env)
			if !isCordoned() {
				t.Fatal("the node is not cordoned after the drain and an apply")
			}
			if c.userCordons {
				resourcetest.Settled(t, kubenode.Cordon{API: api, Node: "m1", Cordoned: true}, env)
			}
			resourcetest.Settled(t, kubenode.BackInService{API: api, Node: "m1", Request: "r1"}, env)
			if isCordoned() != c.staysOn {
				t.Errorf("cordoned at the end: %t", isCordoned())
			}
		})
	}
}

// The state that the API shows from before a reboot must not count as healthy.
func TestRejoined(t *testing.T) {
	const ready = `conditions: [{type: Ready, status: "True"}]`
	a, _, env, api := joinedMachine(t, nil)
	resourcetest.WriteFile(t, env, "/proc/sys/kernel/random/boot_id", "new\n")
	for _, c := range []struct{ boot, pod, want string }{
		{"old", ready, "has not reported since the reboot"},
		{"new", "phase: Failed", "DaemonSet a/net has no Pod"},
		{"new", "containerStatuses: [{state: {waiting: {reason: CrashLoopBackOff}}}]", "CrashLoopBackOff"},
		{"new", ready + `, containerStatuses: [{containerID: "containerd://gone"}]`, "has not started since"},
		{"new", ready, ""},
	} {
		a.Put(fmt.Sprintf("{apiVersion: v1, kind: Node, metadata: {name: m1}, status: {nodeInfo: {bootID: %s}, %s}}",
			c.boot, ready))
		a.Put(`{apiVersion: v1, kind: Pod, spec: {nodeName: m1}, status: {` + c.pod + `},
metadata: {namespace: a, name: p, ownerReferences: [{kind: DaemonSet, name: net, controller: true}]}}`)
		got, err := kubenode.Rejoined{API: api, Node: "m1", DaemonSets: []string{"a/net"}}.Check(t.Context(), env)
		if err != nil || !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%+v: got %q, %v", c, got, err)
		}
	}
}

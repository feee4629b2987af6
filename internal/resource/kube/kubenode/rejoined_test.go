package kubenode_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

// The state that the API shows from before a reboot must not count as healthy.
func TestRejoined(t *testing.T) {
	const ready = `conditions: [{type: Ready, status: "True"}]`
	a, _, env, api := kubeapitest.StartJoined(t, nil)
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
		if err != nil || !strings.Contains(got.Message, c.want) || (c.want == "" && got.Failed()) {
			t.Errorf("Check() with boot ID %s and Pod status {%s} = %q, %v; want %q", c.boot, c.pod, got, err, c.want)
		}
	}
}

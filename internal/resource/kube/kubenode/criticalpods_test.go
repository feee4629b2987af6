package kubenode_test

import (
	"fmt"
	"testing"

	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
)

func TestCriticalPodsRun(t *testing.T) {
	const critical, not = "system-node-critical", "Pod a/net is not ready under containerd"
	a, _, env, api := kubeapitest.StartJoined(t, nil)
	for _, c := range []struct{ priority, mounts, status, want string }{
		{critical, "/run", `ready: true, containerID: "containerd://1"`, ""},
		{critical, "/run", `ready: true, containerID: "docker://1"`, not},
		{critical, "/run", `containerID: "containerd://1", state: {waiting: {reason: RunContainerError}}`,
			not + ": RunContainerError"},
		{critical, "/var/run/docker.sock", "ready: false", ""},
		{"low", "/run", "ready: false", ""},
	} {
		a.Put(fmt.Sprintf(`{apiVersion: v1, kind: Pod,
metadata: {namespace: a, name: net, ownerReferences: [{kind: DaemonSet, name: d, controller: true}]},
spec: {nodeName: m1, hostNetwork: true, priorityClassName: %s, volumes: [{name: v, hostPath: {path: %s}}]},
status: {containerStatuses: [{%s}]}}`, c.priority, c.mounts, c.status))
		got, err := kubenode.CriticalPodsRun{API: api, Node: "m1", Runtime: "containerd"}.Check(t.Context(), env)
		if err != nil || got.Message != c.want {
			t.Errorf("Check() for %+v = %q, %v; want %q", c, got, err, c.want)
		}
	}
}

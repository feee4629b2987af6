package workload_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
	"github.com/kubewright/kubewright/internal/resource/kube/workload"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
)

func TestProvidedWaitsForNodesAndThePluginsDaemonSet(t *testing.T) {
	const (
		ready    = `status: {conditions: [{type: Ready, status: "True"}]}`
		noPlugin = `status: {conditions: [{type: Ready, status: "False", message: "reason:NetworkPluginNotReady"}]}`
		tainted  = `spec: {taints: [{key: node.cloudprovider.kubernetes.io/uninitialized}]}, ` + ready
		cni      = "/etc/cni/net.d/"
	)
	for name, c := range map[string]struct {
		node, mount string
		pods        int
		want        string
	}{
		"no DaemonSet yet":       {noPlugin, "/other", 1, "no node has a network plugin"},
		"agents do not start":    {noPlugin, cni, 0, "no node has a network plugin; DaemonSet a/b: 0 of 1"},
		"an operator's update":   {ready, cni, 0, "DaemonSet a/b: 0 of 1"},
		"rolled out":             {ready, cni, 1, ""},
		"another DaemonSet":      {ready, "/other", 0, ""},
		"no node is initialized": {tainted, cni, 1, "no cloud controller manager"},
	} {
		a, env, api := kubeapitest.Start(t)
		a.Put("{apiVersion: v1, kind: Node, metadata: {name: m1}, " + c.node + "}")
		a.Put(fmt.Sprintf(`{apiVersion: apps/v1, kind: DaemonSet, metadata: {namespace: a, name: b},
			spec: {selector: {matchLabels: {app: b}},
			template: {spec: {hostNetwork: true, volumes: [{name: v, hostPath: {path: %q}}]}}},
			status: {observedGeneration: 9, desiredNumberScheduled: 1, currentNumberScheduled: 1,
			updatedNumberScheduled: %[2]d, numberReady: %[2]d, numberAvailable: %[2]d}}`, c.mount, c.pods))
		p := workload.Provided{API: api, Prerequisites: kubenode.Prerequisites{Plugin: true, CloudController: true}}
		why, err := p.Check(t.Context(), env)
		if err != nil || why.Failed() != (c.want != "") || !strings.Contains(why.Message, c.want) {
			t.Errorf("%s: got %q, %v; want %q", name, why, err, c.want)
		}
	}
}

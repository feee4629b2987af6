package workload_test

import (
	"fmt"
	"testing"

	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
	"github.com/kubewright/kubewright/internal/resource/kube/workload"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
)

func TestRolloutAfterPrerequisites(t *testing.T) {
	const (
		ready    = `status: {conditions: [{type: Ready, status: "True"}]}`
		dead     = `status: {conditions: [{type: Ready, status: Unknown}]}`
		noPlugin = `status: {conditions: [{type: Ready, status: "False", message: "reason:NetworkPluginNotReady"}]}`
		tainted  = `spec: {taints: [{key: node.cloudprovider.kubernetes.io/uninitialized}]}, ` + ready
	)
	plugin := kubenode.Prerequisites{Plugin: true}
	cloud := kubenode.Prerequisites{CloudController: true}
	for name, c := range map[string]struct {
		after   kubenode.Prerequisites
		nodes   []string
		podOn   string
		awaited bool
	}{
		"no plugin yet":        {plugin, []string{noPlugin, dead}, "", false},
		"a plugin on one node": {plugin, []string{noPlugin, ready}, "", true},
		"the plugin was lost":  {plugin, []string{noPlugin}, "m0", true},
		"all nodes are dead":   {plugin, []string{dead}, "", true},
		"flannel fails":        {cloud, []string{noPlugin}, "", true},
		"no controller yet":    {cloud, []string{tainted, tainted}, "", false},
		"one is initialized":   {cloud, []string{tainted, ready}, "", true},
		"no nodes":             {cloud, nil, "", true},
	} {
		a, env, api := kubeapitest.Start(t)
		a.Put(`{apiVersion: apps/v1, kind: Deployment, metadata: {namespace: a, name: b},
			spec: {selector: {matchLabels: {app: b}}}}`)
		a.Put(fmt.Sprintf(`{apiVersion: v1, kind: Pod, metadata: {namespace: a, name: p, labels: {app: b}},
			spec: {nodeName: %q}}`, c.podOn))
		for i, node := range c.nodes {
			a.Put(fmt.Sprintf("{apiVersion: v1, kind: Node, metadata: {name: m%d}, %s}", i, node))
		}
		r := workload.Rollout{API: api, Kind: "Deployment", Namespace: "a", Name: "b", After: c.after}
		if why, err := r.Check(t.Context(), env); err != nil || why.Failed() != c.awaited {
			t.Errorf("%s: Check() = %q, %v; want it to fail: %t", name, why, err, c.awaited)
		}
	}
}

package kubenode_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/kubewright/kubewright/internal/resource/kube/kubenode"
	"github.com/kubewright/kubewright/internal/resource/testkit/kubeapitest"
)

func TestOnlyUnfinishedPodsOfTheNodeNeedAHandler(t *testing.T) {
	a, env, api := kubeapitest.Start(t)
	a.Put(`{apiVersion: node.k8s.io/v1, kind: RuntimeClass, metadata: {name: gpu}, handler: nvidia}`)
	for _, pod := range []struct{ name, node, class, phase string }{
		{"finished", "w1", "gpu", "Succeeded"},
		{"elsewhere", "w3", "gpu", "Pending"},
		{"other-class", "w1", "kata", "Pending"},
		{"waiting-1", "w2", "gpu", "Pending"},
		{"waiting-2", "w2", "gpu", "Pending"},
	} {
		a.Put(fmt.Sprintf(`{apiVersion: v1, kind: Pod, metadata: {namespace: a, name: %s},
			spec: {nodeName: %s, runtimeClassName: %s}, status: {phase: %s}}`,
			pod.name, pod.node, pod.class, pod.phase))
	}

	report := kubenode.HandlerUsersReport{API: api, Handlers: map[string][]string{"w1": {"nvidia"}, "w2": {"nvidia"}}}
	got, err := report.Look(t.Context(), env)
	want := []kubenode.HandlerUser{{Node: "w2", Handler: "nvidia", Pod: "a/waiting-1"}}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("Look() = %v, %v; want %v", got, err, want)
	}
}

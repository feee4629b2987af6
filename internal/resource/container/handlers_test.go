package container_test

import (
	"slices"
	"testing"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/hosttest"
)

func TestOnlyRunningPodsUseAHandler(t *testing.T) {
	m := hosttest.New("m", nil)
	m.SetRuntime(&hosttest.Runtime{Pods: []*cri.PodSandbox{{}, {RuntimeHandler: "crun"}, {RuntimeHandler: "crun"},
		{RuntimeHandler: "from-a-drop-in"}, {RuntimeHandler: "kata", State: cri.PodSandboxState_SANDBOX_NOTREADY}}})
	config := container.HandlerMark + "crun\n" + container.HandlerMark + "kata\n"
	got, err := container.HandlersInUse(t.Context(), m.Env(nil), config)
	if err != nil || !slices.Equal(got, []string{"crun"}) {
		t.Errorf("HandlersInUse(%q) = %q, %v; want only crun", config, got, err)
	}
}

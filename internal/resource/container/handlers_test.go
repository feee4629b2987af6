package container_test

import (
	"slices"
	"testing"

	cri "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/kubewright/kubewright/internal/resource/container"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
)

func TestOnlyRunningPodsUseLoadedHandlers(t *testing.T) {
	m := hosttest.New("m", nil)
	m.SetRuntime(&hosttest.Runtime{Pods: []*cri.PodSandbox{{}, {RuntimeHandler: "crun"}, {RuntimeHandler: "crun"},
		{RuntimeHandler: "from-a-drop-in"}, {RuntimeHandler: "runc"}, {RuntimeHandler: "lost"},
		{RuntimeHandler: "kata", State: cri.PodSandboxState_SANDBOX_NOTREADY}},
		Handlers: []string{"", "runc", "crun", "kata", "from-a-drop-in"}})
	got, err := container.Handlers(t.Context(), m.Env(nil), "")
	if err != nil || !slices.Equal(got.InUse, []string{"crun", "from-a-drop-in"}) ||
		!slices.Equal(got.Idle, []string{"kata"}) {
		t.Errorf("Handlers() = %q, %v; want crun and from-a-drop-in in use, and kata idle", got, err)
	}
	got, err = container.Handlers(t.Context(), m.Env(nil), "kata")
	if err != nil || !slices.Contains(got.InUse, "kata") {
		t.Errorf("Handlers() = %q, %v; want the default handler kata in use", got, err)
	}
}

package kernel_test

import (
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
)

func TestModuleThatStaysIsNotUnloaded(t *testing.T) {
	m := hosttest.New("m", nil)
	m.DeclareModule("bonding", resource.ModuleAvailable)
	env := m.Env(nil)
	module := kernel.Module{Name: "bonding", Stays: true}
	resourcetest.Settled(t, module, env)

	if err := module.Undo(t.Context(), env, resource.Observed{State: resource.Absent}); err != nil {
		t.Fatal(err)
	}
	if state, err := env.Kernel.Module("bonding"); err != nil || state != resource.ModuleLoaded {
		t.Errorf("after Undo, the module's state is %v, %v; want it loaded", state, err)
	}
}

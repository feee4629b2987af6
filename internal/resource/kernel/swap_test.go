package kernel_test

import (
	"slices"
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/hosttest"
	"github.com/kubewright/kubewright/internal/resource/kernel"
	"github.com/kubewright/kubewright/internal/resource/resourcetest"
)

// TestSwapKeepsItsPriorities checks that Undo restores explicit priorities, and the order of the areas without one.
func TestSwapKeepsItsPriorities(t *testing.T) {
	m := hosttest.New("m", nil)
	env := m.Env(nil)
	was := []resource.SwapArea{
		{Path: "/zram", Size: 1 << 30, Priority: 100}, {Path: "/b", Size: 1 << 30, Priority: 0},
		{Path: "/second", Size: 1 << 30, Priority: -2}, {Path: "/first", Size: 1 << 30, Priority: -3},
	}
	m.SetSwaps(was...)
	before, err := kernel.Swap{}.Observe(t.Context(), env)
	if err != nil {
		t.Fatal(err)
	}
	resourcetest.Settled(t, kernel.Swap{}, env)
	if err := (kernel.Swap{}).Undo(t.Context(), env, before); err != nil {
		t.Fatal(err)
	}
	if now, err := env.Kernel.Swaps(); err != nil || !slices.Equal(now, was) {
		t.Errorf("the areas are %v, %v", now, err)
	}
}

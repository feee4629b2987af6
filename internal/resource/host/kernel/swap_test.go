package kernel_test

import (
	"maps"
	"slices"
	"testing"

	"github.com/kubewright/kubewright/internal/resource"
	"github.com/kubewright/kubewright/internal/resource/host/kernel"
	"github.com/kubewright/kubewright/internal/resource/testkit/hosttest"
	"github.com/kubewright/kubewright/internal/resource/testkit/resourcetest"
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

// TestSwapDeviceWithSeveralUnits checks that only a unit with a file is masked. systemd forgets the units of the
// device's other names once the first is stopped, and they return with the device.
func TestSwapDeviceWithSeveralUnits(t *testing.T) {
	const generated = "dev-sda2.swap" // as from a GPT partition type
	aliases := []string{`dev-disk-by\x2dlabel-s.swap`, `dev-disk-by\x2duuid-1.swap`}
	m := hosttest.New("m", nil)
	env := m.Env(nil)
	m.SetSwaps(resource.SwapArea{Path: "/dev/sda2", Size: 1 << 30, Priority: -2})
	m.DeclareSwapDevice("/dev/sda2", append(aliases, generated)...)
	m.DeclareUnit(generated, true, true)
	want := m.State()
	before, err := kernel.Swap{}.Observe(t.Context(), env)
	if err != nil {
		t.Fatal(err)
	}

	resourcetest.Settled(t, kernel.Swap{}, env)
	known, err := env.Systemd.Loaded(t.Context(), "*.swap")
	if err != nil || !slices.Equal(known, []string{generated}) {
		t.Errorf("after Apply, systemd knows %q, %v; want only the masked %s", known, err, generated)
	}

	if err := (kernel.Swap{}).Undo(t.Context(), env, before); err != nil {
		t.Fatal(err)
	}
	if got := m.State(); !maps.Equal(got, want) {
		t.Errorf("after Undo, the machine is\n%v\nwant\n%v", got, want)
	}
}

package kernel

import (
	"context"
	"fmt"

	"github.com/kubewright/kubewright/internal/resource"
)

// Module is a module that is loaded, or built into the kernel. That it is loaded at boot, too, is a File of
// /etc/modules-load.d.
type Module struct {
	Name string `json:"name"`
	// Optional is why it is harmless not to have it. Where the machine has none, users are told so, and that is all.
	Optional string `json:"optional,omitempty"`
}

// ID is its name.
func (m Module) ID() resource.ID { return resource.ID{Kind: "module", Name: m.Name} }

// Observe asks the kernel.
func (m Module) Observe(_ context.Context, env *resource.Env) (resource.Observed, error) {
	state, err := env.Kernel.Module(m.Name)
	if err != nil {
		return resource.Observed{}, fmt.Errorf("asking for the kernel module %s: %w", m.Name, err)
	}
	why := "this kernel has no module " + m.Name + ", or may not load it here"
	switch {
	case state == resource.ModuleLoaded:
		return resource.Observed{State: resource.Present}, nil
	case state == resource.ModuleAvailable && m.Optional != "":
		if why, err = unsupported(env, m.ID(), ""); err != nil {
			return resource.Observed{}, err
		}
		if why == "" {
			return resource.Observed{State: resource.Absent}, nil
		}
	case state == resource.ModuleAvailable:
		return resource.Observed{State: resource.Absent}, nil
	}
	return impossible(env, resource.Absent, why, m.Optional,
		"install the modules of the kernel that runs, or boot a kernel that has it"), nil
}

// Diff says whether it is loaded.
func (m Module) Diff(o resource.Observed) []resource.Change {
	if o.State == resource.Present || o.Note != "" {
		return nil
	}
	return []resource.Change{{What: "state", Old: "not loaded", New: "loaded"}}
}

// Apply loads it. Where that turns out to be impossible and it is optional, this is remembered for Observe.
func (m Module) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	err := env.Kernel.LoadModule(ctx, m.Name)
	switch {
	case err == nil:
		return forgetUnsupported(env, m.ID())
	case m.Optional != "" && cannot(err):
		return markUnsupported(env, m.ID(), "", err)
	}
	return fmt.Errorf("loading the kernel module %s: %w", m.Name, err)
}

// Undo unloads it if it was not loaded, and nothing uses it.
func (m Module) Undo(ctx context.Context, env *resource.Env, previous resource.Observed) error {
	if err := forgetUnsupported(env, m.ID()); err != nil {
		return err
	}
	if previous.State == resource.Present || previous.Note != "" {
		return nil
	}
	state, err := env.Kernel.Module(m.Name)
	if err == nil && state == resource.ModuleLoaded {
		err = env.Kernel.UnloadModule(ctx, m.Name)
	}
	if err != nil {
		return fmt.Errorf("unloading the kernel module %s: %w", m.Name, err)
	}
	return nil
}

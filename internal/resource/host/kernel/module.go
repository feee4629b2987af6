package kernel

import (
	"context"
	"fmt"

	"github.com/kubewright/kubewright/internal/resource"
)

// Module ensures that a kernel module is loaded or built in. Loading it at boot needs a separate File in
// /etc/modules-load.d.
type Module struct {
	Name string `json:"name"`
	// Optional, if set, explains why the module can be missing without harm. A machine without the module then only
	// gets a note.
	Optional string `json:"optional,omitempty"`
	// Stays keeps the module loaded until the next boot when it is no longer wanted. The kernel reports a module such
	// as bonding as unused, and deletes its interfaces with it.
	Stays bool `json:"stays,omitempty"`
}

// ID identifies the module by its name.
func (m Module) ID() resource.ID { return resource.ID{Kind: "module", Name: m.Name} }

// Observe returns Present if the module is loaded, and Absent otherwise. If it cannot be loaded, the result is blocked,
// or only has a note if the module is optional.
func (m Module) Observe(_ context.Context, env *resource.Env) (resource.Observed, error) {
	state, err := env.Kernel.Module(m.Name)
	if err != nil {
		return resource.Observed{}, fmt.Errorf("querying kernel module %s: %w", m.Name, err)
	}

	if state == resource.ModuleLoaded {
		return resource.Observed{State: resource.Present}, nil
	}
	if state != resource.ModuleAvailable {
		why := "this kernel has no module " + m.Name + ", or is not allowed to load it"
		return observeUnsupported(env, resource.Absent, why, m.Optional, moduleRemedy(env)), nil
	}
	if m.Optional == "" {
		return resource.Observed{State: resource.Absent}, nil
	}

	// An earlier Apply may have recorded that loading this optional module fails. Unlike a parameter, a module has no
	// value.
	why, err := recordedRefusal(env, m.ID(), "")
	if err != nil {
		return resource.Observed{}, err
	}
	if why == "" {
		return resource.Observed{State: resource.Absent}, nil
	}
	return observeUnsupported(env, resource.Absent, why, m.Optional, moduleRemedy(env)), nil
}

// InstallExtraModules is the command that installs the netfilter modules which cloud images of RHEL 10 omit. Without
// the version, dnf may install the modules of a newer kernel only.
const InstallExtraModules = "dnf install kernel-modules-extra-$(uname -r)"

// moduleRemedy returns the remedy for a missing module.
func moduleRemedy(env *resource.Env) string {
	if _, err := env.Files.Stat("/usr/bin/dnf"); err == nil {
		return "run \"" + InstallExtraModules + "\", or boot a kernel that has this module"
	}
	return "install the modules for the running kernel, or boot a kernel that has this module"
}

// Diff reports that the module will be loaded, if it is not.
func (m Module) Diff(o resource.Observed) []resource.Change {
	if o.State == resource.Present || o.Note != "" {
		return nil
	}
	return []resource.Change{{What: "state", Old: "not loaded", New: "loaded"}}
}

// Apply loads the module. If an optional module cannot be loaded, Apply records that for Observe.
func (m Module) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	err := env.Kernel.LoadModule(ctx, m.Name)
	switch {
	case err == nil:
		return forgetUnsupported(env, m.ID())
	case m.Optional != "" && isUnsupported(err):
		return markUnsupported(env, m.ID(), "", err)
	}
	return fmt.Errorf("loading kernel module %s: %w", m.Name, err)
}

// Undo unloads the module if it was not loaded originally and is not in use.
func (m Module) Undo(ctx context.Context, env *resource.Env, previous resource.Observed) error {
	if err := forgetUnsupported(env, m.ID()); err != nil {
		return err
	}
	wasLoaded := previous.State == resource.Present
	couldNotBeLoaded := previous.Note != "" // Observe sets a note only for an optional module that cannot be loaded
	if wasLoaded || couldNotBeLoaded {
		return nil // Apply did not load it
	}
	if m.Stays {
		return nil
	}

	state, err := env.Kernel.Module(m.Name)
	if err == nil && state == resource.ModuleLoaded {
		err = env.Kernel.UnloadModule(ctx, m.Name)
	}
	if err != nil {
		return fmt.Errorf("unloading kernel module %s: %w", m.Name, err)
	}
	return nil
}

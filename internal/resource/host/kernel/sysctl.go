// Package kernel provides resources for a machine's kernel settings, both now and at boot: sysctls, modules, swap,
// hostname and SELinux. It also provides reports that take measurements and read the kernel log.
package kernel

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/kubewright/kubewright/internal/resource"
)

// Sysctl sets the current value of a kernel parameter. Setting it at boot needs a separate SysctlFile.
type Sysctl struct {
	// Name uses dots, as in sysctl.d(5): "net.ipv4.ip_forward", or "net.ipv4.conf.eth0/100.rp_filter" for the interface
	// eth0.100.
	Name  string `json:"name"`
	Value string `json:"value"`
	// AtLeast accepts a higher value too, for limits that a machine may already have raised. It applies only to single
	// non-negative integers. Other values, such as the three numbers of net.ipv4.tcp_rmem, must match exactly.
	AtLeast bool `json:"atLeast,omitempty"`
	// Optional, if set, explains why the parameter can be skipped without harm. A machine that lacks it or cannot set
	// it then only gets a note.
	Optional string `json:"optional,omitempty"`
	// Module is the kernel module that provides the parameter. The same plan may be about to load it.
	Module string `json:"module,omitempty"`
}

// ID identifies the parameter by its name.
func (s Sysctl) ID() resource.ID { return resource.ID{Kind: "sysctl", Name: s.Name} }

// normalize returns a value in the form used for comparison. The kernel separates fields with tabs, and users with
// spaces.
func normalize(value string) string { return strings.Join(strings.Fields(value), " ") }

// atLeast reports whether value >= want. Values that are not single numbers must be equal.
func atLeast(value, want string) bool {
	a, errA := strconv.ParseUint(normalize(value), 10, 64)
	b, errB := strconv.ParseUint(normalize(want), 10, 64)
	if errA != nil || errB != nil {
		return normalize(value) == normalize(want)
	}
	return a >= b
}

// SatisfiedBy reports whether value is acceptable.
func (s Sysctl) SatisfiedBy(value string) bool {
	if s.AtLeast {
		return atLeast(value, s.Value)
	}
	return normalize(value) == normalize(s.Value)
}

// Observe reads the value. If it differs, Observe also checks that it can be set, and records for Undo the other
// parameters that the kernel will change along with it.
func (s Sysctl) Observe(_ context.Context, env *resource.Env) (resource.Observed, error) {
	value, err := env.Kernel.Sysctl(s.Name)
	if errors.Is(err, fs.ErrNotExist) {
		return s.observeMissing(env)
	}
	if err != nil {
		return resource.Observed{}, fmt.Errorf("reading kernel parameter %s: %w", s.Name, err)
	}

	values := map[string]string{"value": normalize(value)}
	o := resource.Observed{State: resource.Present, Values: values}
	if s.SatisfiedBy(value) {
		return o, nil
	}
	affected, err := s.sideEffects(env)
	if err != nil {
		return resource.Observed{}, err
	}

	for _, name := range affected {
		if v, err := env.Kernel.Sysctl(name); err == nil { // the interface may have been removed in the meantime
			values[sideEffectPrefix+name] = normalize(v)
		}
	}

	settable, why := env.Kernel.SysctlSettable(s.Name)
	if settable && s.Optional != "" {
		// A parameter that looks writable may have refused this value in an earlier Apply.
		if why, err = recordedRefusal(env, s.ID(), normalize(s.Value)); err != nil {
			return resource.Observed{}, err
		}
		settable = why == ""
	}
	if !settable {
		why = fmt.Sprintf("the value is %s and cannot be set to %s: %s", normalize(value), normalize(s.Value), why)
		o = observeUnsupported(env, resource.Present, why, s.Optional, "make the parameter writable, or configure its current value")
		o.Values = values
	}
	return o, nil
}

// sideEffectPrefix starts the keys that record the original values of other parameters, which the kernel changes along
// with this one.
const sideEffectPrefix = "moved "

// sideEffects returns the parameters that the kernel changes along with this one. The forwarding setting is copied to
// all interfaces, and enabling it disables accept_redirects (inet_forward_change in net/ipv4/devinet.c,
// addrconf_forward_change in net/ipv6/addrconf.c).
func (s Sysctl) sideEffects(env *resource.Env) ([]string, error) {
	var names []string
	prefix := "net.ipv4.conf."
	switch s.Name {
	case "net.ipv4.ip_forward", "net.ipv4.conf.all.forwarding":
		names = []string{"net.ipv4.conf.all.accept_redirects"}
	case "net.ipv6.conf.all.forwarding":
		prefix = "net.ipv6.conf."
	default:
		return nil, nil
	}

	dir := "/proc/sys/" + strings.ReplaceAll(strings.TrimSuffix(prefix, "."), ".", "/")
	interfaces, err := resource.ListIfExists(env, dir)
	if err != nil {
		return nil, fmt.Errorf("listing per-interface kernel parameters: %w", err)
	}

	for _, link := range interfaces {
		if link != "all" {
			// In a parameter's name, the dots of an interface name are written as slashes.
			names = append(names, prefix+strings.ReplaceAll(link, ".", "/")+".forwarding")
		}
	}
	return names, nil
}

// observeMissing returns the observation for a parameter that the kernel does not have. It is merely Absent if loading
// its module will create it, and unsupported otherwise.
func (s Sysctl) observeMissing(env *resource.Env) (resource.Observed, error) {
	why := "this kernel has no parameter " + s.Name
	remedy := "boot a kernel that has it"
	if s.Module != "" {
		state, err := env.Kernel.Module(s.Module)
		if err != nil {
			return resource.Observed{}, fmt.Errorf("querying kernel module %s: %w", s.Module, err)
		}
		if state == resource.ModuleAvailable {
			return resource.Observed{State: resource.Absent}, nil
		}
		why += fmt.Sprintf(" (module %s is %s)", s.Module, state)
		if state == resource.ModuleMissing {
			remedy = moduleRemedy(env)
		}
	}
	return observeUnsupported(env, resource.Absent, why, s.Optional, remedy), nil
}

// Diff compares the values.
func (s Sysctl) Diff(o resource.Observed) []resource.Change {
	switch {
	case o.Note != "": // optional, and cannot be set
		return nil
	case o.State == resource.Absent:
		return []resource.Change{{What: "value", Old: "unset", New: normalize(s.Value)}}
	case !s.SatisfiedBy(o.Value("value")):
		return []resource.Change{{What: "value", Old: o.Value("value"), New: normalize(s.Value)}}
	}
	return nil
}

// Apply sets the parameter. If the machine refuses the value, a required parameter is blocked. For an optional
// parameter, Apply succeeds and records the refusal, so that later runs do not try again.
func (s Sysctl) Apply(_ context.Context, env *resource.Env, _ resource.Observed) error {
	err := env.Kernel.SetSysctl(s.Name, s.Value)
	if err == nil {
		// Read the value back, because a write can succeed without effect.
		value, readErr := env.Kernel.Sysctl(s.Name)
		switch {
		case readErr != nil:
			return fmt.Errorf("reading kernel parameter %s: %w", s.Name, readErr)
		case s.SatisfiedBy(value):
			return forgetUnsupported(env, s.ID())
		}
		err = resource.BlockedError{Reason: "it stays " + normalize(value)}
	}

	// The write failed or had no effect. Tell a refusal by the machine from an unexpected error.
	_, blocked := errors.AsType[resource.BlockedError](err)
	refused := blocked || isUnsupported(err)
	if !refused {
		return fmt.Errorf("setting kernel parameter %s to %s: %w", s.Name, s.Value, err)
	}
	if s.Optional != "" {
		return markUnsupported(env, s.ID(), normalize(s.Value), err)
	}
	return resource.BlockedError{Reason: fmt.Sprintf("cannot set kernel parameter %s to %s on this machine: %v", s.Name,
		s.Value, err)}
}

// Undo restores the original value, if the parameter had one. A limit that has been raised further since Apply is left
// alone.
func (s Sysctl) Undo(_ context.Context, env *resource.Env, previous resource.Observed) error {
	if err := forgetUnsupported(env, s.ID()); err != nil {
		return err
	}

	original, ok := previous.Values["value"]
	if !ok {
		return nil // the parameter disappears with its module
	}
	value, err := env.Kernel.Sysctl(s.Name)
	raisedFurther := err == nil && s.AtLeast && normalize(value) != normalize(s.Value) && atLeast(value, s.Value)
	if raisedFurther {
		return nil
	}
	if err := restoreSysctl(env, s.Name, original); err != nil {
		return err
	}

	// Restore the parameters that the kernel changed along with this one.
	for _, key := range slices.Sorted(maps.Keys(previous.Values)) {
		if name, ok := strings.CutPrefix(key, sideEffectPrefix); ok {
			if err := restoreSysctl(env, name, previous.Values[key]); err != nil {
				return err
			}
		}
	}
	return nil
}

// restoreSysctl restores a parameter's original value, if the parameter still exists.
func restoreSysctl(env *resource.Env, name, original string) error {
	value, err := env.Kernel.Sysctl(name)
	if errors.Is(err, fs.ErrNotExist) || (err == nil && normalize(value) == normalize(original)) {
		return nil
	}
	if err == nil {
		err = env.Kernel.SetSysctl(name, original)
	}
	if err != nil {
		return fmt.Errorf("restoring kernel parameter %s to %s: %w", name, original, err)
	}
	return nil
}

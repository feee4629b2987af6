package hosttest

import (
	"context"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/kubewright/kubewright/internal/resource"
)

// sysctl is a kernel parameter.
type sysctl struct {
	value, boot string
	module      string // module that provides the parameter; empty if it always exists
	readOnly    string // reason why it cannot be set, visible in advance
	refuses     error  // error from setting it, not visible in advance
}

type module struct{ state, boot resource.ModuleState }

// DeclareSysctl creates a kernel parameter with its value after boot. If a module is named, the parameter exists only
// while that module is loaded.
func (m *Machine) DeclareSysctl(name, value, module string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.sysctls[name] = &sysctl{value: value, boot: value, module: module}
}

// SetSysctl changes a value as another program would.
func (m *Machine) SetSysctl(name, value string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.sysctls[name].value = value
}

// LockSysctl prevents changes to a declared parameter. The argument why is a reason that is visible in advance, and
// refuses is an error that appears only on a write. If both are empty, the parameter is writable again.
func (m *Machine) LockSysctl(name, why string, refuses error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.sysctls[name].readOnly, m.sysctls[name].refuses = why, refuses
}

// DeclareModule creates a module with its state after boot.
func (m *Machine) DeclareModule(name string, state resource.ModuleState) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.modules[name] = &module{state, state}
}

// SetSwaps sets the active swap areas. Stopping the unit x-y.swap, if it was declared, disables the area /x/y.
func (m *Machine) SetSwaps(areas ...resource.SwapArea) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.swaps = areas
	m.syncSwapUnits()
}

// SetShared sets whether the machine is a container with a shared kernel.
func (m *Machine) SetShared(shared bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.shared = shared
}

// DeclareSwapDevice gives a swap device one unit for each of its names. Unless DeclareUnit also creates it, such a unit
// exists only while the device is in use.
func (m *Machine) DeclareSwapDevice(device string, units ...string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, name := range units {
		m.unit(name).swapDevice = device
	}
	m.syncSwapUnits()
}

// swapsTo reports whether a swap area is in use.
func (m *Machine) swapsTo(area string) bool {
	return slices.ContainsFunc(m.swaps, func(a resource.SwapArea) bool { return a.Path == area })
}

// syncSwapUnits starts and stops the units of swap devices, as systemd does when /proc/swaps changes.
func (m *Machine) syncSwapUnits() {
	for name, u := range m.units {
		switch {
		case u.swapDevice == "":
		case m.swapsTo(u.swapDevice):
			m.started(name, u)
		default:
			u.active = "inactive"
			u.sub = "dead"
		}
	}
}

// swapUnitStopped disables the swap area of a unit.
func (m *Machine) swapUnitStopped(name string) {
	if area, ok := strings.CutSuffix(name, ".swap"); ok {
		m.swaps = slices.DeleteFunc(slices.Clone(m.swaps), func(a resource.SwapArea) bool {
			return a.Path == m.unit(name).swapDevice ||
				strings.ReplaceAll(strings.TrimPrefix(a.Path, "/"), "/", "-") == area
		})
		m.syncSwapUnits()
	}
}

// sysctl returns a parameter, or nil if it does not currently exist.
func (m *Machine) sysctl(name string) *sysctl {
	s := m.sysctls[name]
	if s == nil ||
		(s.module != "" && (m.modules[s.module] == nil || m.modules[s.module].state != resource.ModuleLoaded)) {
		return nil
	}
	return s
}

// kernel implements resource.Kernel.
type kernel struct{ m *Machine }

func (k kernel) Sysctl(name string) (string, error) {
	k.m.mu.Lock()
	defer k.m.mu.Unlock()
	s := k.m.sysctl(name)
	if s == nil {
		return "", fmt.Errorf("%s: %w", name, fs.ErrNotExist)
	}
	return s.value, nil
}

func (k kernel) SysctlSettable(name string) (bool, string) {
	k.m.mu.Lock()
	defer k.m.mu.Unlock()
	s := k.m.sysctl(name)
	if s == nil {
		return false, "this kernel has no " + name
	}
	return s.readOnly == "", s.readOnly
}

// SetSysctl sets a simulated kernel parameter. It fails if the parameter does not exist, or if the test has made it
// read-only or has given it an error to return.
func (k kernel) SetSysctl(name, value string) error {
	if err := k.m.before("sysctl %s", name); err != nil {
		return err
	}
	k.m.mu.Lock()
	defer k.m.mu.Unlock()

	s := k.m.sysctl(name)
	switch {
	case s == nil:
		return fmt.Errorf("%s: %w", name, fs.ErrNotExist)
	case s.readOnly != "":
		return fmt.Errorf("%s: %w", s.readOnly, fs.ErrPermission)
	case s.refuses != nil:
		return s.refuses
	}
	s.value = value
	return nil
}

func (k kernel) Module(name string) (resource.ModuleState, error) {
	k.m.mu.Lock()
	defer k.m.mu.Unlock()
	if mod := k.m.modules[name]; mod != nil {
		return mod.state, nil
	}
	return resource.ModuleMissing, nil
}

func (k kernel) LoadModule(_ context.Context, name string) error {
	if err := k.m.before("load module %s", name); err != nil {
		return err
	}
	k.m.mu.Lock()
	defer k.m.mu.Unlock()
	mod := k.m.modules[name]
	if mod == nil || mod.state == resource.ModuleMissing {
		return fmt.Errorf("module %s: %w", name, fs.ErrNotExist)
	}
	mod.state = resource.ModuleLoaded
	return nil
}

func (k kernel) UnloadModule(_ context.Context, name string) error {
	if err := k.m.before("unload module %s", name); err != nil {
		return err
	}
	k.m.mu.Lock()
	defer k.m.mu.Unlock()
	if mod := k.m.modules[name]; mod != nil && mod.boot != resource.ModuleLoaded {
		mod.state = mod.boot
	}
	return nil
}

func (k kernel) Shared() bool {
	k.m.mu.Lock()
	defer k.m.mu.Unlock()
	return k.m.shared
}

func (k kernel) Swaps() ([]resource.SwapArea, error) {
	k.m.mu.Lock()
	defer k.m.mu.Unlock()
	return slices.Clone(k.m.swaps), nil
}

func (k kernel) SwapOff(name string) error {
	if err := k.m.before("swap off %s", name); err != nil {
		return err
	}
	k.m.mu.Lock()
	defer k.m.mu.Unlock()
	k.m.swaps = slices.DeleteFunc(slices.Clone(k.m.swaps), func(a resource.SwapArea) bool { return a.Path == name })
	k.m.syncSwapUnits()
	return nil
}

// SwapOn adds a swap area, which always has a size of 1 GiB. If its priority is negative, SwapOn chooses one as Linux
// does: -2 for the first such area, and a lower one for each further area.
func (k kernel) SwapOn(a resource.SwapArea) error {
	if err := k.m.before("swap on %s", a.Path); err != nil {
		return err
	}
	k.m.mu.Lock()
	defer k.m.mu.Unlock()

	a.Size = 1 << 30
	if a.Priority < 0 {
		a.Priority = -2
		for _, other := range k.m.swaps {
			a.Priority = min(a.Priority, other.Priority-1)
		}
	}
	k.m.swaps = append(slices.Clone(k.m.swaps), a)
	k.m.syncSwapUnits()
	return nil
}

func (k kernel) Hostname() (string, error) {
	k.m.mu.Lock()
	defer k.m.mu.Unlock()
	return k.m.hostname, nil
}

func (k kernel) SetHostname(name string) error {
	if err := k.m.before("hostname %s", name); err != nil {
		return err
	}
	k.m.mu.Lock()
	defer k.m.mu.Unlock()
	k.m.hostname = name
	return nil
}

func (k kernel) Now() time.Time {
	k.m.mu.Lock()
	defer k.m.mu.Unlock()
	return k.m.now()
}

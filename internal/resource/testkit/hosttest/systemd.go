package hosttest

import (
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"time"

	"github.com/kubewright/kubewright/internal/resource"
)

// unitDir is the directory in which a file defines a unit.
const unitDir = "/etc/systemd/system"

// unit is systemd's state of one unit.
type unit struct {
	declared       bool // the unit exists without a file
	active, sub    string
	result         string
	enabled        bool
	masked         bool
	read           *node // the unit file as systemd last read it, while the unit is loaded
	since          time.Time
	log            []string
	starts, resets int
	reloads        int
	service        resource.ServiceState
	swapDevice     string // the device, if the unit is one of its names
}

func (m *Machine) unit(name string) *unit {
	u := m.units[name]
	if u == nil {
		u = &unit{active: "inactive", sub: "dead"}
		m.units[name] = u
	}
	return u
}

// load returns the load state. A running unit stays loaded until the next daemon-reload, even if its file is removed.
func (m *Machine) load(name string, u *unit) string {
	switch {
	case u.masked:
		return "masked"
	case u.declared || u.read != nil || m.nodes[path.Join(unitDir, name)] != nil:
		return "loaded"
	case u.swapDevice != "" && m.swapsTo(u.swapDevice):
		return "loaded"
	}
	return "not-found"
}

// isDefined reports whether a unit has a file, from a package or in unitDir.
func (m *Machine) isDefined(name string, u *unit) bool {
	return u.declared || m.nodes[path.Join(unitDir, name)] != nil
}

// unitFile returns the state of a unit's file, such as "enabled".
func (m *Machine) unitFile(name string, u *unit) string {
	switch {
	case u.masked:
		return "masked"
	case !m.isDefined(name, u) && u.read != nil: // its file was removed while it ran
		return "bad"
	case !m.isDefined(name, u):
		return ""
	case u.enabled:
		return "enabled"
	}
	return "disabled"
}

// started marks a unit as running.
func (m *Machine) started(name string, u *unit) {
	u.active = "active"
	u.sub = "running"
	u.result = "success"
	if u.read == nil {
		u.read = m.nodes[path.Join(unitDir, name)]
	}
	u.since = m.now()
	u.service = resource.ServiceState{}
}

// DeclareUnit creates a unit that exists without a file, as if a package had installed it.
func (m *Machine) DeclareUnit(name string, active, enabled bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	u := m.unit(name)
	u.declared = true
	u.enabled = enabled
	if active {
		m.started(name, u)
	}
}

// SetUnit simulates a spontaneous change of a unit's state to "inactive", "failed", "activating" or "active". The lines
// are appended to its log.
func (m *Machine) SetUnit(name, active string, log ...string) {
	m.mu.Lock()
	defer m.mu.Unlock()

	u := m.unit(name)
	u.active = active
	u.log = append(u.log, log...)
	u.sub = map[string]string{"active": "running", "failed": "failed", "activating": "auto-restart"}[active]
	u.result = "success"
	if active == "failed" {
		u.result = "exit-code"
	}
	if active == "inactive" || active == "failed" {
		u.sub = "dead"
		u.read = nil
	}
}

// SetCrashes sets a unit's restart count, and its exit code if it is not running again. A running unit counts as
// started just now.
func (m *Machine) SetCrashes(name string, times, code int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	u := m.unit(name)
	u.service, u.since = resource.ServiceState{Restarts: times, Code: code}, m.now()
}

// SetService sets the state of a service's processes until its next start.
func (m *Machine) SetService(name string, s resource.ServiceState) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.unit(name).service = s
}

// SetBooting sets whether systemd is still running the jobs of the boot.
func (m *Machine) SetBooting(booting bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.booting = booting
}

// Starts returns how often a stopped unit was started, not counting reboots.
func (m *Machine) Starts(name string) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.unit(name).starts
}

// Restarts returns how often a running unit was restarted.
func (m *Machine) Restarts(name string) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.unit(name).resets
}

// Reloads returns how often a running unit was reloaded.
func (m *Machine) Reloads(name string) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.unit(name).reloads
}

// systemd implements resource.Systemd.
type systemd struct{ m *Machine }

func (s systemd) Unit(_ context.Context, name string) (resource.UnitState, error) {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	u := s.m.unit(name)
	st := resource.UnitState{
		Name: name, Load: s.m.load(name, u), Active: u.active, File: s.m.unitFile(name, u), Since: u.since,
	}
	now := s.m.nodes[path.Join(unitDir, name)]
	st.Reload = u.read != nil && u.read != now && (now == nil || string(now.content) != string(u.read.content))
	return st, nil
}

func (s systemd) Booting(context.Context) (bool, error) {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	return s.m.booting, nil
}

func (s systemd) Service(_ context.Context, name string) (resource.ServiceState, error) {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	return s.m.unit(name).service, nil
}

// Loaded returns the sorted names of the units that match any of the patterns. Like systemd, it omits a unit that has
// no file and is inactive.
func (s systemd) Loaded(_ context.Context, patterns ...string) ([]string, error) {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()

	var names []string
	for _, name := range slices.Sorted(maps.Keys(s.m.units)) {
		u := s.m.units[name]
		if s.m.load(name, u) == "not-found" && u.active == "inactive" {
			continue
		}
		for _, p := range patterns {
			if ok, err := path.Match(p, name); err != nil {
				return nil, fmt.Errorf("%q: %w", p, err)
			} else if ok {
				names = append(names, name)
				break
			}
		}
	}
	return names, nil
}

func (s systemd) Units(_ context.Context, names ...string) ([]resource.UnitState, error) {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	var units []resource.UnitState
	for _, name := range names {
		u := s.m.unit(name)
		units = append(units, resource.UnitState{Name: name, Load: s.m.load(name, u), Active: u.active})
	}
	return units, nil
}

func (systemd) About(context.Context) (resource.SystemdInfo, error) {
	return resource.SystemdInfo{Version: "252.38-1~deb12u1"}, nil
}

func (s systemd) DaemonReload(context.Context) error {
	if err := s.m.before("daemon-reload"); err != nil {
		return err
	}
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	s.m.reload()
	return nil
}

func (m *Machine) reload() {
	for name, u := range m.units {
		if u.read != nil {
			u.read = m.nodes[path.Join(unitDir, name)]
		}
	}
}

// Values for the argument loaded of systemd.change.
const (
	mustBeLoaded    = true
	needNotBeLoaded = false
)

// change runs an operation on a unit unless the Before hook rejects it. If loaded is set, the unit must be loaded.
func (s systemd) change(op, name string, loaded bool, do func(u *unit)) error {
	if err := s.m.before("%s %s", op, name); err != nil {
		return err
	}
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	u := s.m.unit(name)
	if load := s.m.load(name, u); loaded && load != "loaded" {
		return fmt.Errorf("cannot %s %s: it is %s", op, name, load)
	}
	do(u)
	return nil
}

func (s systemd) Start(_ context.Context, name string) error {
	return s.change("start", name, mustBeLoaded, func(u *unit) {
		if u.active != "active" {
			u.starts++
			s.m.started(name, u)
		}
	})
}

func (s systemd) Stop(_ context.Context, name string) error {
	return s.change("stop", name, needNotBeLoaded, func(u *unit) {
		u.active = "inactive"
		u.sub = "dead"
		u.read = nil
		s.m.swapUnitStopped(name)
	})
}

func (s systemd) Restart(_ context.Context, name string) error {
	return s.change("restart", name, mustBeLoaded, func(u *unit) {
		if u.active == "active" {
			u.resets++
		} else {
			u.starts++
		}
		s.m.started(name, u)
	})
}

func (s systemd) ForceRestart(ctx context.Context, name string) error { return s.Restart(ctx, name) }

// Reload counts a reload of an active unit, and fails for a unit in any other state.
func (s systemd) Reload(_ context.Context, name string) error {
	if err := s.change("reload", name, mustBeLoaded, func(u *unit) {
		if u.active == "active" {
			u.reloads++
		}
		if u.active == "failed" { // the real systemd client resets a failed unit before every job
			u.active = "inactive"
		}
	}); err != nil {
		return err
	}
	if st, _ := s.Unit(context.Background(), name); st.Active != "active" {
		return fmt.Errorf("cannot reload %s: it is %s", name, st.Active)
	}
	return nil
}

func (s systemd) Enable(_ context.Context, name string) error {
	if err := s.m.requireUnitFile("enable", name); err != nil {
		return err
	}
	return s.change("enable", name, mustBeLoaded, func(u *unit) {
		u.enabled = true
		s.m.reload()
	})
}

func (s systemd) Disable(_ context.Context, name string) error {
	if err := s.m.requireUnitFile("disable", name); err != nil {
		return err
	}
	return s.change("disable", name, needNotBeLoaded, func(u *unit) {
		u.enabled = false
		s.m.reload()
	})
}

// requireUnitFile fails for a unit that has neither a file nor a mask, even if it is still running.
func (m *Machine) requireUnitFile(op, name string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if u := m.unit(name); !m.isDefined(name, u) && !u.masked {
		return fmt.Errorf("cannot %s %s: its unit file does not exist", op, name)
	}
	return nil
}

func (s systemd) Mask(_ context.Context, name string) error {
	if s.m.hasFile(name) {
		return fmt.Errorf("cannot mask %s: %s exists", name, path.Join(unitDir, name))
	}
	return s.change("mask", name, needNotBeLoaded, func(u *unit) { u.masked = true; s.m.reload() })
}

func (m *Machine) hasFile(unit string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.nodes[path.Join(unitDir, unit)] != nil
}

func (s systemd) Unmask(_ context.Context, name string) error {
	return s.change("unmask", name, needNotBeLoaded, func(u *unit) { u.masked = false; s.m.reload() })
}

func (s systemd) Log(_ context.Context, name string, lines int) ([]string, error) {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	log := s.m.unit(name).log
	return slices.Clone(log[max(0, len(log)-lines):]), nil
}

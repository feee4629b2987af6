// Package systemd provides resources and checks for a machine's services: whether a unit runs, and whether its service
// responds.
package systemd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/resource"
)

// Unit is the desired state of a systemd unit, both now and at boot.
type Unit struct {
	Name string `json:"name"` // full unit name: "containerd.service"
	// Active is true if the unit should be running.
	Active bool `json:"active,omitempty"`
	// Enabled is true if the unit should start at boot.
	Enabled bool `json:"enabled,omitempty"`
	// Masked prevents the unit from being started. It cannot be combined with Active or Enabled.
	Masked bool `json:"masked,omitempty"`
	// RestartOn lists the resources in the same step that the unit reads only at startup.
	RestartOn []resource.ID `json:"restartOn,omitempty"`
	// ReloadOn lists the resources in the same step that the unit rereads on a reload, without disruption.
	ReloadOn []resource.ID `json:"reloadOn,omitempty"`
	// EndFirst lists static Pods that the kubelet would kill after its restart. They are stopped gracefully instead, in
	// this order, while the kubelet is stopped and cannot restart them.
	EndFirst []resource.StaticPod `json:"endFirst,omitempty"`
	// Pauses is another unit that, if it is running, is stopped while this unit restarts.
	Pauses string `json:"pauses,omitempty"`
}

// ID identifies the unit by its name.
func (u Unit) ID() resource.ID { return resource.ID{Kind: "unit", Name: u.Name} }

// Observe queries systemd.
func (u Unit) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	s, err := u.query(ctx, env)
	if err != nil {
		return resource.Observed{}, err
	}

	o := resource.Observed{State: resource.Present, Values: map[string]string{"active": s.Active, "enabled": s.File}}
	if s.Load == "not-found" {
		o.State = resource.Absent
	}
	if s.Masked() {
		o.Values["enabled"] = "masked"
	}
	if s.Reload {
		o.Values["reload"] = "needed"
	}
	return o, nil
}

// Recheck implements resource.Rechecked. It accepts a unit that is starting or stopping. It also ignores a pending
// daemon-reload, which systemd requests for every unit after any unit was enabled.
func (u Unit) Recheck(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	o, err := u.Observe(ctx, env)
	if err != nil {
		return o, err
	}
	delete(o.Values, "reload")
	if active := o.Value("active"); active == "activating" || active == "deactivating" {
		o.Values["active"] = "inactive"
		if u.Active {
			o.Values["active"] = "active"
		}
	}
	return o, nil
}

func running(o resource.Observed) bool { return resource.UnitState{Active: o.Value("active")}.Runs() }

// enabledMatches reports whether the unit file state found satisfies want. A unit that cannot be enabled or disabled,
// such as a static one, satisfies both.
func enabledMatches(found string, want bool) bool {
	switch found {
	case "enabled", "enabled-runtime":
		return want
	case "static", "indirect", "generated", "transient", "alias":
		return true
	}
	return !want
}

// Diff compares the states. A missing or masked unit counts as stopped and disabled.
func (u Unit) Diff(o resource.Observed) []resource.Change {
	var changes []resource.Change
	startable := u.mustBeStartable()
	active := o.Value("active")
	enabled := o.Value("enabled")
	if o.Value("reload") != "" && (startable || running(o)) {
		changes = append(changes, resource.Change{What: "daemon-reload", Why: "the unit file changed since systemd loaded it"})
	}
	masked := enabled == "masked"
	needsUnmask := masked && startable
	needsMask := !masked && u.Masked
	if needsUnmask || needsMask {
		changes = append(changes,
			resource.Change{What: "masked", Old: resource.YesNo(!u.Masked), New: resource.YesNo(u.Masked)})
	}

	switch {
	case u.Active && !hasStarted(active):
		changes = append(changes,
			resource.Change{What: "active", Old: cmp.Or(displayState(o, "active"), "none"), New: "active",
				Action: resource.Start})
	case !u.Active && running(o):
		changes = append(changes, resource.Change{What: "active", Old: active, New: "inactive", Action: resource.Stop,
			Disturbs: active != "deactivating"})
	case u.failedAtBoot(active):
		changes = append(changes, resource.Change{What: "active", Old: active, New: "inactive", Why: "it runs again"})
	}

	staysMasked := masked && !startable
	if staysMasked || u.Masked {
		return changes // a unit that ends up masked is neither enabled nor disabled
	}
	if !enabledMatches(enabled, u.Enabled) {
		changes = append(changes, resource.Change{What: "enabled", Old: cmp.Or(displayState(o, "enabled"), "none"),
			New: map[bool]string{true: "enabled", false: "disabled"}[u.Enabled]})
	}
	return changes
}

// displayState returns an observed value for display, or "absent" if the unit does not exist.
func displayState(o resource.Observed, name string) string {
	if o.State == resource.Absent {
		return "absent"
	}
	return o.Value(name)
}

// TriggeredBy returns the resources whose changes require a restart or reload. A unit that should not run needs
// neither.
func (u Unit) TriggeredBy() []resource.ID {
	if !u.Active {
		return nil
	}
	return slices.Concat(u.RestartOn, u.ReloadOn)
}

// needsRestart reports whether changes to the given resources require a restart rather than a reload.
func (u Unit) needsRestart(by []resource.ID) bool {
	return slices.ContainsFunc(by, func(id resource.ID) bool { return !slices.Contains(u.ReloadOn, id) })
}

// Trigger returns the effect on the unit of changes to the resources in causes: a restart, which is disruptive if the
// unit is running, or a reload, which is not. A unit that was not observed is assumed to be running as desired.
func (u Unit) Trigger(o resource.Observed, causes []resource.ID) resource.Change {
	// Pending resources changed in an earlier run, which ended before it restarted or reloaded the unit.
	var changingNow, changedEarlier []string
	for _, id := range causes {
		if slices.Contains(o.Pending, id) {
			changedEarlier = append(changedEarlier, id.Name)
		} else {
			changingNow = append(changingNow, id.Name)
		}
	}

	var why []string
	switch len(changingNow) {
	case 0: // only earlier changes
	case 1:
		why = append(why, "because "+changingNow[0]+" changes")
	default:
		why = append(why, "because "+strings.Join(changingNow, ", ")+" change")
	}

	if len(changedEarlier) > 0 {
		verb := "restarted"
		if !u.needsRestart(causes) {
			verb = "reloaded"
		}
		why = append(why,
			"because "+strings.Join(changedEarlier, ", ")+" changed and the unit has not been "+verb+" since")
	}
	if !u.needsRestart(causes) {
		return resource.Change{What: "reload", Why: strings.Join(why, ", and ")}
	}

	alsoRestarted := lists.Map(u.EndFirst, func(p resource.StaticPod) string { return p.Name })
	if u.Pauses != "" {
		alsoRestarted = append(alsoRestarted, u.Pauses)
	}
	if len(alsoRestarted) > 0 {
		why = append(why, "it also restarts "+strings.Join(alsoRestarted, ", "))
	}
	notObserved := o.State == ""
	return resource.Change{What: resource.WhatRestart, Why: strings.Join(why, ", and "),
		Disturbs: notObserved || running(o)}
}

// Apply brings the unit into the desired state. It does not restart a running unit.
func (u Unit) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	if err := u.converge(ctx, env, nil); err != nil {
		return err
	}
	return u.retryFailed(ctx, env)
}

// Fire brings the unit into the desired state and, if it should run, restarts it, or reloads it if that is enough.
func (u Unit) Fire(ctx context.Context, env *resource.Env, by []resource.ID) error {
	if slices.ContainsFunc(by, u.Reads) { // systemd does not notice a drop-in whose directory is new
		if err := env.Systemd.DaemonReload(ctx); err != nil {
			return err
		}
	}
	if u.needsRestart(by) {
		return u.converge(ctx, env, func(ctx context.Context, _ string) error { return u.restart(ctx, env) })
	}
	return u.converge(ctx, env, env.Systemd.Reload)
}

// restart restarts the unit. If u.Pauses names a running unit, that unit is stopped first and started again first.
// Otherwise the static Pods in u.EndFirst are stopped while the unit is down. restart always starts the unit again,
// even if an earlier operation fails or the run is canceled.
func (u Unit) restart(ctx context.Context, env *resource.Env) error {
	if u.Pauses != "" {
		paused, err := env.Systemd.Unit(ctx, u.Pauses)
		if err != nil {
			return fmt.Errorf("querying systemd for %s: %w", u.Pauses, err)
		}
		if paused.Runs() {
			sd := env.Systemd
			uncanceled := context.WithoutCancel(ctx)
			return errors.Join(sd.Stop(ctx, u.Pauses), sd.Stop(ctx, u.Name), sd.Start(uncanceled, u.Pauses),
				sd.Start(uncanceled, u.Name))
		}
	}

	if len(u.EndFirst) == 0 {
		return env.Systemd.Restart(ctx, u.Name)
	}

	err := env.Systemd.Stop(ctx, u.Name)
	for _, p := range u.EndFirst {
		if err == nil {
			env.ReportProgress("stopping " + p.Name)
			err = resource.StopStaticPod(ctx, env, p)
		}
	}
	return errors.Join(err, env.Systemd.Start(context.WithoutCancel(ctx), u.Name))
}

// Ran reports whether the unit was originally active.
func (u Unit) Ran(previous resource.Observed) bool {
	if previous.State == "" {
		return u.Active
	}
	return running(previous)
}

// Refire restarts the unit if it is running.
func (u Unit) Refire(ctx context.Context, env *resource.Env) error {
	s, err := env.Systemd.Unit(ctx, u.Name)
	if err != nil || !s.Runs() {
		return err
	}
	return env.Systemd.Restart(ctx, u.Name)
}

// unitAction is an operation on the unit with the given name, such as a restart.
type unitAction func(ctx context.Context, name string) error

// converge brings the unit into the desired state. If the unit is already running and should be, converge calls
// refresh, which may be nil.
func (u Unit) converge(ctx context.Context, env *resource.Env, refresh unitAction) error {
	state, err := u.load(ctx, env)
	if err != nil {
		return err
	}

	// Enable or disable first, so that a reboot completes the change if this is interrupted.
	if err := u.setEnabled(ctx, env, state); err != nil {
		return err
	}
	if err := u.setActive(ctx, env, state, refresh); err != nil {
		return err
	}

	if u.Masked && !state.Masked() {
		return env.Systemd.Mask(ctx, u.Name)
	}
	return nil
}

// mustBeStartable reports whether the unit should run, now or at boot. Such a unit must exist and must not be masked.
func (u Unit) mustBeStartable() bool { return u.Active || u.Enabled }

// hasStarted reports whether an active state is that of a unit that runs and is neither starting nor stopping.
func hasStarted(active string) bool {
	return active == "active" || active == "reloading" || active == "refreshing"
}

// query returns the unit's current state.
func (u Unit) query(ctx context.Context, env *resource.Env) (resource.UnitState, error) {
	state, err := env.Systemd.Unit(ctx, u.Name)
	if err != nil {
		return resource.UnitState{}, fmt.Errorf("querying systemd for %s: %w", u.Name, err)
	}
	return state, nil
}

// daemonReload makes systemd reread all unit files, and returns the unit's state afterwards.
func (u Unit) daemonReload(ctx context.Context, env *resource.Env) (resource.UnitState, error) {
	if err := env.Systemd.DaemonReload(ctx); err != nil {
		return resource.UnitState{}, err
	}
	return u.query(ctx, env)
}

// load ensures that systemd has read the current unit file, and returns the unit's state. If the unit must be
// startable, load unmasks it, and fails if it does not exist.
func (u Unit) load(ctx context.Context, env *resource.Env) (resource.UnitState, error) {
	state, err := u.query(ctx, env)
	if err != nil {
		return state, err
	}

	unmask := u.mustBeStartable() && state.Masked()
	if unmask {
		if err := env.Systemd.Unmask(ctx, u.Name); err != nil {
			return state, err
		}
	}

	if state.Reload || unmask || (u.mustBeStartable() && state.Load == "not-found") {
		state, err = u.daemonReload(ctx, env)
		if err != nil {
			return state, err
		}
	}

	if u.mustBeStartable() && state.Load == "not-found" {
		return state, fmt.Errorf("systemd unit %s not found; is the package that provides it installed?", u.Name)
	}
	return state, nil
}

// setEnabled enables or disables the unit, unless it is missing, masked or already as desired.
func (u Unit) setEnabled(ctx context.Context, env *resource.Env, state resource.UnitState) error {
	if state.Load == "not-found" || state.Masked() || enabledMatches(state.File, u.Enabled) {
		return nil
	}
	if u.Enabled {
		return env.Systemd.Enable(ctx, u.Name)
	}
	return env.Systemd.Disable(ctx, u.Name)
}

// setActive starts or stops the unit. If the unit should run and has already started, it calls refresh, if not nil.
func (u Unit) setActive(ctx context.Context, env *resource.Env, state resource.UnitState, refresh unitAction) error {
	switch {
	case u.Active && !hasStarted(state.Active):
		start := env.Systemd.Start
		if refresh != nil && state.Runs() {
			start = env.Systemd.Restart // it is still starting with the old configuration
		}
		if err := start(ctx, u.Name); err != nil {
			return u.explainStartError(ctx, env, err)
		}
	case u.Active && refresh != nil:
		return refresh(ctx, u.Name)
	case !u.Active && state.Runs():
		return env.Systemd.Stop(ctx, u.Name)
	}
	return nil
}

// explainStartError adds to err the files not written by Kubewright that may have kept the unit from starting.
func (u Unit) explainStartError(ctx context.Context, env *resource.Env, err error) error {
	files, _ := blame(foreignFiles(env, u.Name), FailureLog(ctx, env.Systemd, u.Name))
	if files.Failed() {
		return fmt.Errorf("%w; %s", err, files)
	}
	return err
}

// Undo restores the unit's original state. A unit that did not exist originally is stopped and disabled.
func (u Unit) Undo(ctx context.Context, env *resource.Env, previous resource.Observed) error {
	state, err := u.loadForUndo(ctx, env, previous)
	if err != nil {
		return err
	}

	if state.Active == "failed" && previous.Value("active") != "failed" {
		// Nothing is running, but Stop clears the unit's failed state.
		if err := env.Systemd.Stop(ctx, u.Name); err != nil {
			return err
		}
	}

	// Restore the original state if the unit file still exists. If it is gone, perhaps with its package, only stop the
	// unit.
	switch {
	case state.Load != "not-found":
		var noRefresh unitAction // a running unit is neither restarted nor reloaded
		err = u.original(previous).converge(ctx, env, noRefresh)
	case state.Runs():
		// Some versions fail to disable a unit without a file. The leftover symlink is harmless.
		_ = env.Systemd.Disable(ctx, u.Name)
		err = env.Systemd.Stop(ctx, u.Name)
	}
	if err != nil {
		return err
	}
	return u.cleanUpTimer(ctx, env, previous)
}

// loadForUndo unmasks the unit unless it was masked originally, and returns its state. It also makes systemd reread a
// changed unit file if the unit was running originally.
func (u Unit) loadForUndo(ctx context.Context, env *resource.Env, previous resource.Observed,
) (resource.UnitState, error) {
	state, err := u.query(ctx, env)
	if err != nil {
		return state, err
	}

	unmask := state.Masked() && previous.Value("enabled") != "masked"
	if unmask {
		if err := env.Systemd.Unmask(ctx, u.Name); err != nil {
			return state, err
		}
	}

	if unmask || (state.Reload && running(previous)) {
		return u.daemonReload(ctx, env)
	}
	return state, nil
}

// original returns the desired state that restores the observation previous.
func (u Unit) original(previous resource.Observed) Unit {
	enabled := previous.Value("enabled")
	if enabled == "masked" {
		// A masked unit cannot be started, even if it was originally running.
		return Unit{Name: u.Name, Masked: true}
	}
	if previous.State != resource.Present {
		return Unit{Name: u.Name}
	}
	return Unit{Name: u.Name, Active: running(previous), Enabled: strings.HasPrefix(enabled, "enabled")}
}

// cleanUpTimer cleans up after a timer that was not running originally. It stops the timer's service, clears the
// service's failed state, and deletes the timestamp of the last run.
func (u Unit) cleanUpTimer(ctx context.Context, env *resource.Env, previous resource.Observed) error {
	name, isTimer := strings.CutSuffix(u.Name, ".timer")
	if !isTimer || running(previous) {
		return nil
	}

	for range 2 { // stopping a running service marks it failed; the second pass clears that
		s, err := env.Systemd.Unit(ctx, name+".service")
		if err != nil {
			return fmt.Errorf("querying systemd for %s.service: %w", name, err)
		}
		if s.Active == "failed" || s.Runs() {
			if err := env.Systemd.Stop(ctx, name+".service"); err != nil {
				return err
			}
		}
	}
	return env.Files.RemoveAll("/var/lib/systemd/timers/stamp-" + name + ".timer")
}

// WhyNot returns the unit's last log lines if the unit should be running but is not active.
func (u Unit) WhyNot(ctx context.Context, env *resource.Env) string {
	s, err := env.Systemd.Unit(ctx, u.Name)
	if err != nil || !u.Active || s.Active == "active" {
		return ""
	}
	why, _ := explainFailure(env, u.Name, FailureLog(ctx, env.Systemd, u.Name))
	return why.Message
}

// KubeletUnit is the conventional name of the kubelet's unit.
const KubeletUnit = "kubelet.service"

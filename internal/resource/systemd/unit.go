// Package systemd is what can be true of the services of a machine: that a unit runs, or does not, and that what it
// runs answers.
package systemd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/resource"
)

// Unit is a unit of systemd that runs or does not, now and after a boot.
type Unit struct {
	Name string `json:"name"` // in full: "containerd.service"
	// Active says whether it shall run now.
	Active bool `json:"active,omitempty"`
	// Enabled says whether it shall be started at boot.
	Enabled bool `json:"enabled,omitempty"`
	// Masked says that nothing may start it; it goes with neither Active nor Enabled.
	Masked bool `json:"masked,omitempty"`
	// RestartOn are resources of the same step that it reads only when it starts.
	RestartOn []resource.ID `json:"restartOn,omitempty"`
	// ReloadOn are resources of the same step that it reads again when it is told to, without disrupting anybody.
	ReloadOn []resource.ID `json:"reloadOn,omitempty"`
	// EndFirst are static Pods that a kubelet would kill after its restart. They end gracefully instead, in this order,
	// while it is stopped and cannot start them again.
	EndFirst []resource.StaticPod `json:"endFirst,omitempty"`
	// Pauses is another unit that, if it runs, is stopped while this one restarts.
	Pauses string `json:"pauses,omitempty"`
}

// ID is its name.
func (u Unit) ID() resource.ID { return resource.ID{Kind: "unit", Name: u.Name} }

// Observe asks systemd.
func (u Unit) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	s, err := env.Systemd.Unit(ctx, u.Name)
	if err != nil {
		return resource.Observed{}, fmt.Errorf("asking systemd for %s: %w", u.Name, err)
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

func running(o resource.Observed) bool { return resource.UnitState{Active: o.Value("active")}.Runs() }

// enabledIs says whether a unit is enabled or not. One that cannot be ("static") is either.
func enabledIs(found string, want bool) bool {
	switch found {
	case "enabled", "enabled-runtime":
		return want
	case "static", "indirect", "generated", "transient", "alias":
		return true
	}
	return !want
}

// Diff compares states. A unit that is absent is as good as one that is off, and so is a masked one.
func (u Unit) Diff(o resource.Observed) []resource.Change {
	var changes []resource.Change
	on := u.Active || u.Enabled
	active, enabled := o.Value("active"), o.Value("enabled")
	if o.Value("reload") != "" && (on || running(o)) {
		changes = append(changes, resource.Change{What: "daemon-reload", Why: "its file changed since systemd read it"})
	}
	if enabled == "masked" && on || enabled != "masked" && u.Masked {
		changes = append(changes,
			resource.Change{What: "masked", Old: resource.YesNo(!u.Masked), New: resource.YesNo(u.Masked)})
	}
	switch {
	case u.Active && active != "active" && active != "reloading" && active != "refreshing":
		changes = append(changes,
			resource.Change{What: "active", Old: cmp.Or(stateIn(o, "active"), "none"), New: "active"})
	case !u.Active && running(o):
		changes = append(changes, resource.Change{What: "active", Old: active, New: "inactive",
			Disturbs: active != "deactivating"})
	}
	if enabled == "masked" && !on || u.Masked {
		return changes
	}
	if !enabledIs(enabled, u.Enabled) {
		changes = append(changes, resource.Change{What: "enabled", Old: cmp.Or(stateIn(o, "enabled"), "none"),
			New: map[bool]string{true: "enabled", false: "disabled"}[u.Enabled]})
	}
	return changes
}

// stateIn is a value for humans: of a unit that is absent, that.
func stateIn(o resource.Observed, name string) string {
	if o.State == resource.Absent {
		return "absent"
	}
	return o.Value(name)
}

// TriggeredBy is what it has to be restarted or told to read again after. A unit that shall not run needs neither.
func (u Unit) TriggeredBy() []resource.ID {
	if !u.Active {
		return nil
	}
	return slices.Concat(u.RestartOn, u.ReloadOn)
}

// restarts says whether it has to be restarted after some resources changed, and not only told to read again.
func (u Unit) restarts(by []resource.ID) bool {
	return slices.ContainsFunc(by, func(id resource.ID) bool { return !slices.Contains(u.ReloadOn, id) })
}

// Trigger is the restart, which disrupts if the unit runs, or the reload, which does not. Of a unit of which nothing
// was observed, everything is as it shall be.
func (u Unit) Trigger(o resource.Observed, by []resource.ID) resource.Change {
	var changes, changed []string
	for _, id := range by {
		if slices.Contains(o.Pending, id) {
			changed = append(changed, id.Name)
		} else {
			changes = append(changes, id.Name)
		}
	}
	var why []string
	switch len(changes) {
	case 0:
	case 1:
		why = append(why, "because "+changes[0]+" changes")
	default:
		why = append(why, "because "+strings.Join(changes, ", ")+" change")
	}
	if len(changed) > 0 {
		was := "restarted"
		if !u.restarts(by) {
			was = "reloaded"
		}
		why = append(why, "because "+strings.Join(changed, ", ")+" changed and it was not "+was+" since")
	}
	if !u.restarts(by) {
		return resource.Change{What: "reload", Why: strings.Join(why, ", and ")}
	}
	var pods []string
	for _, p := range u.EndFirst {
		pods = append(pods, p.Name)
	}
	if u.Pauses != "" {
		pods = append(pods, u.Pauses)
	}
	if len(pods) > 0 {
		why = append(why, "it restarts "+strings.Join(pods, ", "))
	}
	return resource.Change{What: "restart", Why: strings.Join(why, ", and "), Disturbs: o.State == "" || running(o)}
}

// Apply makes it so. It does not restart what runs.
func (u Unit) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	return u.set(ctx, env, nil)
}

// Fire makes it so, and if it shall run restarts it, or has it read again where that is enough.
func (u Unit) Fire(ctx context.Context, env *resource.Env, by []resource.ID) error {
	if slices.ContainsFunc(by, u.Reads) { // systemd does not notice a drop-in whose directory is new
		if err := env.Systemd.DaemonReload(ctx); err != nil {
			return err
		}
	}
	if u.restarts(by) {
		return u.set(ctx, env, func(ctx context.Context, _ string) error { return u.restart(ctx, env) })
	}
	return u.set(ctx, env, env.Systemd.Reload)
}

// restart never leaves the unit stopped, whatever becomes of the Pods or of the run.
func (u Unit) restart(ctx context.Context, env *resource.Env) error {
	if u.Pauses != "" {
		other, err := env.Systemd.Unit(ctx, u.Pauses)
		if err != nil {
			return fmt.Errorf("asking systemd for %s: %w", u.Pauses, err)
		}
		if sd, anyway := env.Systemd, context.WithoutCancel(ctx); other.Runs() {
			return errors.Join(sd.Stop(ctx, u.Pauses), sd.Stop(ctx, u.Name), sd.Start(anyway, u.Pauses),
				sd.Start(anyway, u.Name))
		}
	}
	if len(u.EndFirst) == 0 {
		return env.Systemd.Restart(ctx, u.Name)
	}
	err := env.Systemd.Stop(ctx, u.Name)
	for _, p := range u.EndFirst {
		if err == nil {
			env.Tell("stopping " + p.Name)
			err = resource.EndStaticPod(ctx, env, p)
		}
	}
	return errors.Join(err, env.Systemd.Start(context.WithoutCancel(ctx), u.Name))
}

// Ran says whether it was active.
func (u Unit) Ran(previous resource.Observed) bool {
	if previous.State == "" {
		return u.Active
	}
	return running(previous)
}

// Refire restarts it if it runs.
func (u Unit) Refire(ctx context.Context, env *resource.Env) error {
	s, err := env.Systemd.Unit(ctx, u.Name)
	if err != nil || !s.Runs() {
		return err
	}
	return env.Systemd.Restart(ctx, u.Name)
}

// set makes it so. Again is what is done to the unit if it runs already and shall; may be nil.
func (u Unit) set(ctx context.Context, env *resource.Env, again func(ctx context.Context, name string) error) error {
	sd := env.Systemd
	s, err := sd.Unit(ctx, u.Name)
	if err != nil {
		return fmt.Errorf("asking systemd for %s: %w", u.Name, err)
	}
	on := u.Active || u.Enabled
	unmasked := false
	if s.Masked() && on {
		if err := sd.Unmask(ctx, u.Name); err != nil {
			return err
		}
		unmasked = true
	}
	if s.Reload || unmasked || on && s.Load == "not-found" {
		if err := sd.DaemonReload(ctx); err != nil {
			return err
		}
		if s, err = sd.Unit(ctx, u.Name); err != nil {
			return fmt.Errorf("asking systemd for %s: %w", u.Name, err)
		}
	}
	if on && s.Load == "not-found" {
		return fmt.Errorf("systemd knows no unit %s; is the package that brings it installed?", u.Name)
	}
	// What runs at boot comes first: should this be interrupted, a boot does the rest.
	if s.Load != "not-found" && !s.Masked() && !enabledIs(s.File, u.Enabled) {
		set := sd.Disable
		if u.Enabled {
			set = sd.Enable
		}
		if err := set(ctx, u.Name); err != nil {
			return err
		}
	}
	switch {
	case u.Active && s.Active != "active" && s.Active != "reloading" && s.Active != "refreshing":
		start := sd.Start
		if again != nil && s.Runs() {
			start = sd.Restart // it is starting, by what was there before
		}
		if err := start(ctx, u.Name); err != nil {
			return err
		}
	case u.Active && again != nil:
		if err := again(ctx, u.Name); err != nil {
			return err
		}
	case !u.Active && s.Runs():
		if err := sd.Stop(ctx, u.Name); err != nil {
			return err
		}
	}
	if u.Masked && !s.Masked() {
		return sd.Mask(ctx, u.Name)
	}
	return nil
}

// Undo puts its state back. One that did not exist is stopped and disabled.
func (u Unit) Undo(ctx context.Context, env *resource.Env, previous resource.Observed) error {
	enabled := previous.Value("enabled")
	s, err := env.Systemd.Unit(ctx, u.Name)
	if err != nil {
		return fmt.Errorf("asking systemd for %s: %w", u.Name, err)
	}
	unmask := s.Masked() && enabled != "masked"
	if unmask {
		if err := env.Systemd.Unmask(ctx, u.Name); err != nil {
			return err
		}
	}
	if unmask || s.Reload && running(previous) {
		if err := env.Systemd.DaemonReload(ctx); err != nil {
			return err
		}
		if s, err = env.Systemd.Unit(ctx, u.Name); err != nil {
			return fmt.Errorf("asking systemd for %s: %w", u.Name, err)
		}
	}
	if s.Active == "failed" && previous.Value("active") != "failed" {
		// Nothing of it runs; but systemd forgets that it failed.
		if err := env.Systemd.Stop(ctx, u.Name); err != nil {
			return err
		}
	}
	if s.Load == "not-found" { // its file has gone, perhaps with its package: there is nothing to go back to
		if s.Runs() {
			_ = env.Systemd.Disable(ctx, u.Name) // some versions refuse without a file; the link that stays is harmless
			if err := env.Systemd.Stop(ctx, u.Name); err != nil {
				return err
			}
		}
		return u.forgetTimer(ctx, env, previous)
	}
	was := Unit{Name: u.Name, Active: previous.State == resource.Present && running(previous),
		Masked: enabled == "masked"}
	was.Enabled = previous.State == resource.Present && strings.HasPrefix(enabled, "enabled")
	if enabled == "masked" {
		// A masked unit can run, but not be started: it is left as it is.
		was.Active = false
	}
	if err := was.set(ctx, env, nil); err != nil {
		return err
	}
	return u.forgetTimer(ctx, env, previous)
}

// forgetTimer ends what a timer started that did not run before, and has systemd forget whether that failed and when it
// was started last.
func (u Unit) forgetTimer(ctx context.Context, env *resource.Env, previous resource.Observed) error {
	name, is := strings.CutSuffix(u.Name, ".timer")
	if !is || running(previous) {
		return nil
	}
	for range 2 { // one that has to end counts as failed, which the second time has systemd forget
		s, err := env.Systemd.Unit(ctx, name+".service")
		if err != nil {
			return fmt.Errorf("asking systemd for %s.service: %w", name, err)
		}
		if s.Active == "failed" || s.Runs() {
			if err := env.Systemd.Stop(ctx, name+".service"); err != nil {
				return err
			}
		}
	}
	return env.Files.RemoveAll("/var/lib/systemd/timers/stamp-" + name + ".timer")
}

// WhyNot is what the unit's program said if it does not go on.
func (u Unit) WhyNot(ctx context.Context, env *resource.Env) string {
	s, err := env.Systemd.Unit(ctx, u.Name)
	if err != nil || !u.Active || s.Active == "active" {
		return ""
	}
	return strings.Join(Said(ctx, env.Systemd, u.Name), " | ")
}

// KubeletUnit is the unit of the kubelet, as everywhere.
const KubeletUnit = "kubelet.service"

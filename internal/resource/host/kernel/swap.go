package kernel

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/go-units"

	"github.com/kubewright/kubewright/internal/resource"
)

// Swap turns off all swap areas and the units that would turn them on. In a container, the swap areas belong to the
// container's host and are left alone.
type Swap struct{}

// ID returns the same ID on every host.
func (Swap) ID() resource.ID { return resource.ID{Kind: "swap", Name: "all"} }

// swapUnits returns the units that may turn swap on: those that systemd generates from fstab, from partitions and from
// zram-generator's configuration, and the swap services of Debian, Ubuntu and Raspberry Pi OS.
func swapUnits(ctx context.Context, env *resource.Env) ([]string, error) {
	names, err := env.Systemd.Loaded(ctx, "*.swap", "systemd-zram-setup@*.service")
	if err != nil {
		return nil, fmt.Errorf("querying systemd for swap units: %w", err)
	}
	return append(names, "dphys-swapfile.service", "zramswap.service", "zram-config.service"), nil
}

// Prefixes of the keys of observed values.
const (
	swapAreaPrefix     = "area "             // followed by the path; the value is the size in bytes
	swapPriorityPrefix = "priority of area " // followed by the path
	// followed by the unit's name; the value is its active state and its unit file state: "active generated"
	swapUnitPrefix = "unit "
)

// Observe returns the swap areas in use, and the swap units that are running or could be started.
func (Swap) Observe(ctx context.Context, env *resource.Env) (resource.Observed, error) {
	areas, err := env.Kernel.Swaps()
	if err != nil {
		return resource.Observed{}, fmt.Errorf("listing swap areas: %w", err)
	}

	o := resource.Observed{State: resource.Present, Values: map[string]string{}}
	if env.Kernel.Shared() { // a container, whose swap areas belong to its host and are left alone
		if len(areas) > 0 {
			o.Note = fmt.Sprintf(
				"this machine is a container, and its host swaps to %s; only the host's owner can change that",
				areas[0].Path)
		}
		return o, nil
	}

	for _, a := range areas {
		o.Values[swapAreaPrefix+a.Path] = strconv.FormatUint(a.Size, 10)
		o.Values[swapPriorityPrefix+a.Path] = strconv.Itoa(a.Priority)
	}

	names, err := swapUnits(ctx, env)
	if err != nil {
		return resource.Observed{}, err
	}

	for _, name := range names {
		u, err := env.Systemd.Unit(ctx, name)
		if err != nil {
			return resource.Observed{}, err
		}
		if u.Runs() || u.MayStart() {
			o.Values[swapUnitPrefix+name] = u.Active + " " + u.File
		}
	}
	return o, nil
}

// Diff lists the areas and units to turn off.
func (Swap) Diff(o resource.Observed) []resource.Change {
	var changes []resource.Change
	for _, key := range slices.Sorted(maps.Keys(o.Values)) {
		if area, ok := strings.CutPrefix(key, swapAreaPrefix); ok {
			size, _ := strconv.ParseFloat(o.Values[key], 64) // an invalid size is shown as 0B
			changes = append(changes, resource.Change{What: area, Old: units.BytesSize(size) + " of swap", New: "off"})
		}
		if unit, ok := strings.CutPrefix(key, swapUnitPrefix); ok {
			changes = append(changes, resource.Change{What: unit, Old: strings.TrimSpace(o.Values[key]), New: "off"})
		}
	}
	return changes
}

// Apply stops and masks the units, then turns off the remaining areas.
func (s Swap) Apply(ctx context.Context, env *resource.Env, _ resource.Observed) error {
	// Reload first to drop units generated from fstab lines that no longer exist. Masking them would leave the masks
	// behind.
	if err := env.Systemd.DaemonReload(ctx); err != nil {
		return err
	}
	o, err := s.Observe(ctx, env)
	if err != nil {
		return err
	}

	for _, key := range slices.Sorted(maps.Keys(o.Values)) {
		if unit, ok := strings.CutPrefix(key, swapUnitPrefix); ok {
			if err := stopAndMask(ctx, env, unit); err != nil {
				return err
			}
		}
	}

	areas, err := env.Kernel.Swaps()
	if err != nil {
		return fmt.Errorf("listing swap areas: %w", err)
	}

	for _, a := range areas {
		env.ReportProgress("turning off swap on " + a.Path)
		if err := env.Kernel.SwapOff(a.Path); err != nil {
			return fmt.Errorf("turning off swap on %s (is there enough free memory for the swapped-out pages?): %w", a.Path, err)
		}
	}
	return nil
}

// stopAndMask stops a unit and masks or disables it, so that nothing starts it again.
func stopAndMask(ctx context.Context, env *resource.Env, unit string) error {
	if err := env.Systemd.Stop(ctx, unit); err != nil {
		return err
	}
	u, err := env.Systemd.Unit(ctx, unit)
	if err != nil || !u.MayStart() {
		return err
	}

	maskErr := env.Systemd.Mask(ctx, unit)
	if maskErr == nil {
		return nil
	}
	// A unit whose file is in /etc/systemd/system cannot be masked, so disable it.
	if err := env.Systemd.Disable(ctx, unit); err != nil {
		return errors.Join(maskErr, err)
	}

	u, err = env.Systemd.Unit(ctx, unit)
	if err != nil || !u.MayStart() {
		return err
	}
	return resource.BlockedError{Reason: fmt.Sprintf("cannot mask or disable %s (%v); remove its unit file",
		unit, maskErr)}
}

// Undo restores the units and turns the original swap areas back on.
func (Swap) Undo(ctx context.Context, env *resource.Env, previous resource.Observed) error {
	keys := slices.Sorted(maps.Keys(previous.Values))
	for _, key := range keys {
		unit, ok := strings.CutPrefix(key, swapUnitPrefix)
		if !ok {
			continue
		}
		activeState, fileState, _ := strings.Cut(previous.Values[key], " ")
		if err := restoreUnit(ctx, env, unit, activeState, fileState); err != nil {
			return err
		}
	}

	activeAreas, err := env.Kernel.Swaps()
	if err != nil {
		return fmt.Errorf("listing swap areas: %w", err)
	}

	for _, a := range observedAreas(previous) {
		if slices.ContainsFunc(activeAreas, func(on resource.SwapArea) bool { return on.Path == a.Path }) {
			continue // already on, for example through its restored unit
		}
		// A swap file or device that no longer exists cannot be restored.
		if err := env.Kernel.SwapOn(a); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("turning on swap on %s: %w", a.Path, err)
		}
	}
	return nil
}

// observedAreas returns the swap areas in o in the order in which to turn them on. The order matters because the kernel
// assigns decreasing priorities to areas without an explicit one.
func observedAreas(o resource.Observed) []resource.SwapArea {
	var areas []resource.SwapArea
	for _, key := range slices.Sorted(maps.Keys(o.Values)) {
		if name, ok := strings.CutPrefix(key, swapAreaPrefix); ok {
			priority, err := strconv.Atoi(o.Value(swapPriorityPrefix + name))
			if err != nil {
				priority = -1 // not recorded
			}
			areas = append(areas, resource.SwapArea{Path: name, Priority: priority})
		}
	}
	slices.SortStableFunc(areas, func(a, b resource.SwapArea) int { return cmp.Compare(b.Priority, a.Priority) })
	return areas
}

// restoreUnit is the reverse of stopAndMask. It unmasks, enables and starts a unit as far as its original active state
// and unit file state require.
func restoreUnit(ctx context.Context, env *resource.Env, unit, originalActiveState, originalFileState string) error {
	u, err := env.Systemd.Unit(ctx, unit)
	if err != nil {
		return err
	}

	if u.Masked() && originalFileState != "masked" {
		if err := env.Systemd.Unmask(ctx, unit); err != nil {
			return err
		}
		if err := env.Systemd.DaemonReload(ctx); err != nil {
			return err
		}
		if u, err = env.Systemd.Unit(ctx, unit); err != nil {
			return err
		}
	}

	if u.Load == "not-found" {
		return nil // the unit returns when its fstab line is restored
	}

	if originalFileState == "enabled" && u.File != "enabled" {
		if err := env.Systemd.Enable(ctx, unit); err != nil {
			return err
		}
	}
	if originalActiveState == "active" && !u.Runs() {
		return env.Systemd.Start(ctx, unit)
	}
	return nil
}

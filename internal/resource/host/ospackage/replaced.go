package ospackage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/resource"
)

// replacedPackage records a package that apt had to remove.
type replacedPackage struct {
	Version string `json:"version"`
	// Auto is true if the package was installed automatically, as a dependency (apt-mark(8)).
	Auto bool `json:"auto,omitempty"`
	// By is the package that replaced it. It is empty in records written by older releases.
	By string `json:"by,omitempty"`
}

// replacedDir is where the first release stored replaced packages as .deb files.
const replacedDir = resource.Dir + "/replaced"

// replacements maps each package that one of names may replace to that name.
func (p Packages) replacements(names []string) map[string]string {
	by := map[string]string{}
	for _, name := range names {
		for _, other := range p.Replace[name] {
			by[other] = name
		}
	}
	return by
}

// replace records and removes the packages that apt would have to remove. replacedBy maps each of them to its
// replacement. apt is not allowed to remove them, because it may run with a PATH of stubs that would keep their
// services from being stopped. Forcing the removal is safe: the new packages satisfy all dependents, or apt would have
// listed the dependents too.
func (j *job) replace(ctx context.Context, removals []string, replacedBy map[string]string) error {
	if len(removals) == 0 {
		return nil
	}

	// Kubewright's own leftovers are not recorded, because they must not be reinstalled.
	for _, name := range without(removals, j.leftovers()) {
		auto, err := run(ctx, j.env, "apt-mark", "showauto", name)
		if err != nil {
			return err
		}
		j.record.Replaced[name] = replacedPackage{Version: j.states[name].version, Auto: auto.Stdout != "",
			By: replacedBy[name]}
	}

	if err := j.save(); err != nil {
		return err
	}
	j.env.ReportProgress("removing " + strings.Join(removals, ", "))
	_, err := dpkg{j.env}.removal("--force-depends", "--remove").run(ctx, removals...)
	return err
}

// dueForReinstall returns the replaced packages whose replacement is gone, or will be once the packages in removals are
// removed.
func (j *job) dueForReinstall(removals []string) []string {
	return filter(slices.Sorted(maps.Keys(j.record.Replaced)), func(name string) bool {
		by := j.record.Replaced[name].By
		return j.replacements(j.Names)[name] == "" && !slices.Contains(j.Names, by) &&
			(!j.states[by].present() || slices.Contains(removals, by))
	})
}

// restore reinstalls the replaced packages whose replacement is gone. An unavailable package is an error, because
// nothing provides its function any more. The error is returned only once, so that a host without package sources can
// still be reset.
func (j *job) restore(ctx context.Context) error {
	var pendingRemovals []string // none, because the unwanted packages have already been removed
	for _, name := range j.dueForReinstall(pendingRemovals) {
		file := path.Join(replacedDir, name+".deb")
		installed, err := j.reinstall(ctx, name, file)
		if installed && j.record.Replaced[name].Auto {
			_, err = run(ctx, j.env, "apt-mark", "auto", name)
		}
		if isTransient(err) || ctx.Err() != nil {
			return cmp.Or(err, ctx.Err())
		}

		delete(j.record.Replaced, name)
		if err != nil {
			return errors.Join(fmt.Errorf("cannot reinstall the replaced package %s: %w. Install it yourself, then "+
				"run this command again; it will continue with or without the package", name, err), j.save())
		}

		if !installed {
			j.env.ReportProgress("not reinstalling package " + name + ": another package has replaced it")
		}
		if err := errors.Join(j.save(), j.env.Files.Remove(file)); err != nil {
			return err
		}
	}
	return nil
}

// reinstall installs a package from its stored file if there is one, and otherwise from the machine's sources. It
// returns false and no error if the package conflicts with an installed one.
func (j *job) reinstall(ctx context.Context, name, file string) (installed bool, err error) {
	if j.states[name].installed() {
		return true, nil
	}

	j.env.ReportProgress("restoring " + name)
	if _, err := j.env.Files.Stat(file); err == nil {
		out, err := run(ctx, j.env, "dpkg", "--force-confdef", "--force-confold", "--install", file)
		if strings.Contains(out.Stderr, "conflicting packages - not installing") {
			return false, nil
		}
		if err == nil {
			return true, nil
		}
		if isTransient(err) {
			return false, err
		}
		// The stored file may depend on a version of another package that has been upgraded since. Remove the partly
		// installed package, and use the machine's sources instead.
		if err := j.db.remove(ctx, []string{name}, purgeNone); err != nil {
			return false, err
		}
	}

	apt := j.aptGet(systemPath)
	if t, err := simulate(ctx, apt, name); err != nil || len(t.removals) > 0 {
		return false, err
	}
	_, err = apt.run(ctx, "install", "--no-remove", name)
	return err == nil, err
}

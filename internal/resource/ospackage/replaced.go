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

// replacedPackage is what is remembered of a package that apt had to remove.
type replacedPackage struct {
	Version string `json:"version"`
	// Auto says that it was installed because others needed it (apt-mark(8)).
	Auto bool `json:"auto,omitempty"`
	// By is the package that took its place; empty in records of versions that did not note it.
	By string `json:"by,omitempty"`
}

// replacedDir is where the first release kept replaced packages as files.
const replacedDir = resource.Dir + "/replaced"

// takers are those of some names that may replace a package, by that package.
func (p Packages) takers(names []string) map[string]string {
	by := map[string]string{}
	for _, name := range names {
		for _, other := range p.Replace[name] {
			by[other] = name
		}
	}
	return by
}

// replace removes the packages that apt says have to go. It is not left to apt, whose PATH may keep their services from
// being stopped. What needs them is satisfied by what comes, or apt would have named it, too.
func (j *job) replace(ctx context.Context, goes []string, takers map[string]string) error {
	if len(goes) == 0 {
		return nil
	}
	for _, name := range without(goes, j.unasked()) {
		auto, err := run(ctx, j.env, "apt-mark", "showauto", name)
		if err != nil {
			return err
		}
		j.record.Replaced[name] = replacedPackage{j.there[name].version, auto.Stdout != "", takers[name]}
	}
	if err := j.save(); err != nil {
		return err
	}
	j.env.Tell("removing " + strings.Join(goes, ", "))
	_, err := dpkg{j.env}.removal("--force-depends", "--remove").run(ctx, goes...)
	return err
}

// due are replaced packages whose place is free once some others are gone.
func (j *job) due(goes []string) []string {
	return only(slices.Sorted(maps.Keys(j.record.Replaced)), func(name string) bool {
		by := j.record.Replaced[name].By
		return j.takers(j.Names)[name] == "" && !slices.Contains(j.Names, by) &&
			(!j.there[by].present() || slices.Contains(goes, by))
	})
}

// restore installs the packages that are due. If one cannot be had, that is an error, since nothing does its work; but
// only once, so that a host without package sources can be reset.
func (j *job) restore(ctx context.Context) error {
	for _, name := range j.due(nil) {
		file := path.Join(replacedDir, name+".deb")
		back, err := j.reinstall(ctx, name, file)
		if back && j.record.Replaced[name].Auto {
			_, err = run(ctx, j.env, "apt-mark", "auto", name)
		}
		if isTransient(err) || ctx.Err() != nil {
			return cmp.Or(err, ctx.Err())
		}
		delete(j.record.Replaced, name)
		if err != nil {
			return errors.Join(fmt.Errorf("the package %s, which was replaced, could not be installed again: %w. "+
				"Install it yourself, and run this command again: it goes on with or without it", name, err), j.save())
		}
		if !back {
			j.env.Tell("the package " + name + " is not installed again: another has its place by now")
		}
		if err := errors.Join(j.save(), j.env.Files.Remove(file)); err != nil {
			return err
		}
	}
	return nil
}

// reinstall installs a package from its file if there is one, and otherwise from the machine's sources. It is not back,
// without an error, where it conflicts with another.
func (j *job) reinstall(ctx context.Context, name, file string) (back bool, err error) {
	if j.there[name].installed() {
		return true, nil
	}
	j.env.Tell("restoring " + name)
	if _, err := j.env.Files.Stat(file); err == nil {
		out, err := run(ctx, j.env, "dpkg", "--force-confdef", "--force-confold", "--install", file)
		if strings.Contains(out.Stderr, "conflicting packages - not installing") {
			return false, nil
		}
		// The file may need another version of a package that has been updated since.
		if err == nil || isTransient(err) {
			return err == nil, err
		}
		if err := j.db.remove(ctx, []string{name}, nil); err != nil {
			return false, err
		}
	}
	apt := j.aptGet(systemPath)
	if t, err := simulate(ctx, apt, name); err != nil || len(t.goes) > 0 {
		return false, err
	}
	_, err = apt.run(ctx, "install", "--no-remove", name)
	return err == nil, err
}

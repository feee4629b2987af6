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

// job is one Observe, Apply or Undo: what is asked for, what is remembered, and what is there.
type job struct {
	Packages
	env    *resource.Env
	db     database
	record record
	there  map[string]packageState
}

func (p Packages) begin(ctx context.Context, env *resource.Env) (*job, error) {
	if !path.IsAbs(p.Dir) || path.Clean(p.Dir) == "/" {
		return nil, fmt.Errorf("packages: %q is no directory for a repository", p.Dir)
	}
	r, err := p.recordFile().Read(env)
	if err != nil {
		return nil, err
	}
	if r.Brought == nil {
		r.Brought = map[string]bool{}
	}
	if r.Replaced == nil {
		r.Replaced = map[string]replacedPackage{}
	}
	j := &job{Packages: p, env: env, db: databaseOf(p.Manager, env), record: r}
	return j, j.look(ctx)
}

func (j *job) look(ctx context.Context) (err error) {
	j.there, err = j.db.list(ctx)
	return err
}

func (j *job) save() error { return j.recordFile().Write(j.env, j.record) }

// converge installs before it removes, so that what both old and new names need stays.
func (j *job) converge(ctx context.Context) error {
	j.record.Unfinished = true
	if err := j.noteAccounts(); err != nil {
		return err
	}
	install := j.installRPMs
	if j.ID().Name == "apt" {
		install = j.installDebs
	}
	if err := errors.Join(install(ctx), j.settle(ctx)); err != nil {
		return err
	}
	if err := j.remove(ctx, j.unasked()); err != nil {
		return err
	}
	if err := j.settle(ctx); err != nil {
		return err
	}
	if err := j.restore(ctx); err != nil {
		return err
	}
	if err := errors.Join(j.removeAccounts(ctx), j.env.Files.RemoveAll(path.Join(j.Dir, "pool")),
		j.env.Files.RemoveAll(j.sourceFile(""))); err != nil {
		return err
	}
	j.record.Names, j.record.Unfinished = j.Names, false
	return j.save()
}

// settle forgets packages that did not come or are gone: whoever installs them later owns them.
func (j *job) settle(ctx context.Context) error {
	if err := errors.Join(j.look(ctx), j.settleAccounts()); err != nil {
		return err
	}
	maps.DeleteFunc(j.record.Brought, func(name string, had bool) bool { return !j.there[name].remains(had) })
	return j.save()
}

func (j *job) missing() []string {
	return only(j.Names, func(name string) bool { return !j.there[name].installed() })
}

// transaction is what a package manager says it would do. What comes may be there in another version.
type transaction struct{ comes, goes []string }

// admit refuses a transaction for some names that removes more than it may, and otherwise remembers what it brings.
func (j *job) admit(names []string, t transaction, mayGo []string) error {
	if others := without(t.goes, slices.Concat(mayGo, j.unasked())); len(others) > 0 {
		return resource.BlockedError{Reason: fmt.Sprintf(
			"installing %s would remove %s from this machine; remove it yourself if nobody needs it, "+
				"or take what it blocks out of the cluster file",
			strings.Join(names, ", "), strings.Join(others, ", "))}
	}
	// A name that another package only provides would be missing for ever.
	if virtual := without(names, t.comes); len(virtual) > 0 {
		return resource.BlockedError{Reason: fmt.Sprintf(
			"no package is called %s (%s would install %s); use the package's own name in hostPreparation",
			strings.Join(virtual, ", "), j.ID().Name, cmp.Or(strings.Join(t.comes, ", "), "nothing"))}
	}
	for _, name := range t.comes {
		if _, known := j.record.Brought[name]; !known && !j.there[name].present() {
			j.record.Brought[name] = j.there[name].status != ""
		}
	}
	j.env.Tell(fmt.Sprintf("installing %d packages", len(t.comes)))
	return j.save()
}

// unasked are the packages that came, remain, and are not among Names, sorted.
func (j *job) unasked() []string {
	return only(without(slices.Sorted(maps.Keys(j.record.Brought)), j.Names),
		func(name string) bool { return j.there[name].remains(j.record.Brought[name]) })
}

// removable are those of some packages that can go together. One that has to stay may keep others in turn.
func (j *job) removable(ctx context.Context, names []string) ([]string, error) {
	names = only(names, func(name string) bool { return !j.there[name].pinned })
	for len(names) > 0 {
		refused, err := j.db.refuses(ctx, names)
		if err != nil || len(refused) == 0 {
			return names, err
		}
		names = without(names, refused)
	}
	return nil, nil
}

// remove removes those of some packages that came and that nothing needs. Configuration that was there before stays.
func (j *job) remove(ctx context.Context, names []string) error {
	names, err := j.removable(ctx, names)
	if err != nil || len(names) == 0 {
		return err
	}
	j.env.Tell("removing " + strings.Join(names, ", "))
	return j.db.remove(ctx, names, only(names, func(name string) bool { return !j.record.Brought[name] }))
}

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

// job holds the state of one Observe, Apply or Undo: the desired packages, the record, and the package database's
// content.
type job struct {
	Packages
	env    *resource.Env
	db     database
	record record
	states map[string]packageState
}

// newJob returns a job with the current record and the current content of the package database.
func (p Packages) newJob(ctx context.Context, env *resource.Env) (*job, error) {
	if !path.IsAbs(p.Dir) || path.Clean(p.Dir) == "/" {
		return nil, fmt.Errorf("packages: invalid repository directory %q", p.Dir)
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
	j := &job{Packages: p, env: env, db: newDatabase(p.Manager, env), record: r}
	return j, j.refresh(ctx)
}

func (j *job) refresh(ctx context.Context) (err error) {
	j.states, err = j.db.list(ctx)
	return err
}

func (j *job) save() error { return j.recordFile().Write(j.env, j.record) }

// converge installs the missing packages, removes those that are no longer wanted, and reinstalls the packages that the
// removed ones had replaced. It installs first, so that dependencies shared by old and new packages stay.
func (j *job) converge(ctx context.Context) error {
	j.record.Unfinished = true
	if err := j.noteAccounts(); err != nil {
		return err
	}

	install := j.installRPMs
	if j.ID().Name == "apt" {
		install = j.installDebs
	}
	// settle drops the packages that are not on the machine from the record. It runs even if the installation fails,
	// because some packages may have been installed.
	if err := errors.Join(install(ctx), j.settle(ctx)); err != nil {
		return err
	}
	if err := j.remove(ctx, j.leftovers()); err != nil {
		return err
	}

	if err := j.settle(ctx); err != nil {
		return err
	}
	if err := j.restore(ctx); err != nil {
		return err
	}

	downloadDir := path.Join(j.Dir, "pool")
	sourceDir := j.sourceFile("")
	if err := errors.Join(j.removeAccounts(ctx), j.env.Files.RemoveAll(downloadDir),
		j.env.Files.RemoveAll(sourceDir)); err != nil {
		return err
	}

	j.record.Names = j.Names
	j.record.Unfinished = false
	return j.save()
}

// settle drops packages from the record that were never installed or have been removed. If they are installed later,
// they are not Kubewright's.
func (j *job) settle(ctx context.Context) error {
	if err := errors.Join(j.refresh(ctx), j.settleAccounts()); err != nil {
		return err
	}
	maps.DeleteFunc(j.record.Brought, func(name string, had bool) bool { return !j.states[name].remains(had) })
	return j.save()
}

func (j *job) missing() []string {
	return filter(j.Names, func(name string) bool { return !j.states[name].installed() })
}

// transaction lists the packages that a package manager would install and remove. A package to install may already
// exist in another version.
type transaction struct{ installs, removals []string }

// admit checks the transaction that installs names, and records its new packages as Kubewright's. It rejects one that
// would remove packages other than those in replaceable and Kubewright's own leftovers.
func (j *job) admit(names []string, t transaction, replaceable []string) error {
	if others := without(t.removals, slices.Concat(replaceable, j.leftovers())); len(others) > 0 {
		return resource.BlockedError{Reason: fmt.Sprintf(
			"installing %s would remove %s from this machine; remove the conflicting packages yourself if they are "+
				"not needed, or remove the setting that needs the new packages from the cluster file",
			strings.Join(names, ", "), strings.Join(others, ", "))}
	}

	// A virtual package name would never count as installed.
	if virtual := without(names, t.installs); len(virtual) > 0 {
		return resource.BlockedError{Reason: fmt.Sprintf(
			"there is no package named %s (%s would install %s); use the real package name in hostPreparation",
			strings.Join(virtual, ", "), j.ID().Name, cmp.Or(strings.Join(t.installs, ", "), "nothing"))}
	}

	for _, name := range t.installs {
		if _, known := j.record.Brought[name]; !known && !j.states[name].present() {
			hadConfig := j.states[name].status != ""
			j.record.Brought[name] = hadConfig
		}
	}
	j.env.ReportProgress(fmt.Sprintf("installing %d packages", len(t.installs)))
	return j.save()
}

// leftovers returns, sorted, the packages that Kubewright installed, that still remain, and that are not in Names.
func (j *job) leftovers() []string {
	return filter(without(slices.Sorted(maps.Keys(j.record.Brought)), j.Names),
		func(name string) bool { return j.states[name].remains(j.record.Brought[name]) })
}

// removable returns those of the named packages that can be removed together. A package that must stay can in turn keep
// others installed.
func (j *job) removable(ctx context.Context, names []string) ([]string, error) {
	names = filter(names, func(name string) bool { return !j.states[name].pinned })
	for len(names) > 0 {
		refused, err := j.db.unremovable(ctx, names)
		if err != nil || len(refused) == 0 {
			return names, err
		}
		names = without(names, refused)
	}
	return nil, nil
}

// remove removes those of the named packages that nothing depends on. Configuration files that existed before
// Kubewright installed a package are kept.
func (j *job) remove(ctx context.Context, names []string) error {
	names, err := j.removable(ctx, names)
	if err != nil || len(names) == 0 {
		return err
	}
	j.env.ReportProgress("removing " + strings.Join(names, ", "))
	return j.db.remove(ctx, names, filter(names, func(name string) bool { return !j.record.Brought[name] }))
}

package ospackage

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/resource"
)

// database is the package database, dpkg or rpm. It knows the installed packages and their dependents, and needs no
// package source.
type database interface {
	// list returns the known packages, keyed by name without architecture.
	list(ctx context.Context) (map[string]packageState, error)
	// unremovable simulates removing the named packages and returns those that cannot be removed.
	unremovable(ctx context.Context, names []string) ([]string, error)
	// remove removes the named packages, and the configuration files of those in purge.
	remove(ctx context.Context, names, purge []string) error
}

// purgeNone makes database.remove keep the configuration files of all packages.
var purgeNone []string

func newDatabase(manager string, env *resource.Env) database {
	if manager == "dnf" || manager == "zypper" {
		return rpm{env}
	}
	return dpkg{env}
}

// packageState is a package's entry in the database. The zero value means that there is no entry.
type packageState struct {
	version string
	status  string // as in dpkg: "installed", "config-files", "half-installed", "unpacked", …
	// pinned is true if the package is on hold or is installed for a second architecture.
	pinned bool
}

func (s packageState) installed() bool {
	return s.status == "installed" || strings.HasPrefix(s.status, "triggers-")
}

// present reports whether more than the package's configuration files is on the machine.
func (s packageState) present() bool { return s.status != "" && s.status != "config-files" }

// remains reports whether anything is left of the package that was not there before Kubewright installed it.
func (s packageState) remains(hadConfig bool) bool {
	return s.present() || (s.status != "" && !hadConfig)
}

// Installed returns the sorted names of all installed packages. The manager is "apt", "dnf" or "zypper".
func Installed(ctx context.Context, env *resource.Env, manager string) ([]string, error) {
	states, err := newDatabase(manager, env).list(ctx)
	if err != nil {
		return nil, err
	}
	return filter(slices.Sorted(maps.Keys(states)), func(name string) bool { return states[name].installed() }), nil
}

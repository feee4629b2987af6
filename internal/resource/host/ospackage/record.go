package ospackage

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/resource"
)

// recordFile returns the record for this package manager. Each has its own, because a machine's package manager may
// change.
func (p Packages) recordFile() resource.Record[record] {
	name := strings.TrimSuffix("/packages-"+p.ID().Name, "-apt") + ".json"
	return resource.Record[record]{Path: resource.Dir + name}
}

// record stores the information that Undo needs. It is written before anything is installed or removed.
type record struct {
	// Brought holds the packages that Kubewright installed. The value is true if the package's configuration files
	// already existed.
	Brought map[string]bool `json:"brought"`
	// Names holds the Names of the last completed Apply. The first release did not record them.
	Names []string `json:"names,omitempty"`
	// Users and Groups list the accounts that the packages created. Most packages leave their accounts behind when they
	// are removed.
	Users  []string `json:"users,omitempty"`
	Groups []string `json:"groups,omitempty"`
	// Before holds the pre-existing accounts. It is set only while packages are being installed.
	Before *accounts `json:"before,omitempty"`
	// Replaced holds the packages that had to be removed.
	Replaced map[string]replacedPackage `json:"replaced,omitempty"`
	// Unfinished is set while an Apply is in progress.
	Unfinished bool `json:"unfinished,omitempty"`
}

// prunedFor reports whether no name has been dropped since unneeded packages were last removed. A plan then need not
// query the package manager.
func (r record) prunedFor(names []string) bool {
	return !r.Unfinished && len(r.Names) > 0 && len(without(r.Names, names)) == 0
}

// Brought returns, sorted, the packages that Packages installed and that are still installed.
func Brought(ctx context.Context, env *resource.Env) ([]string, error) {
	for _, manager := range []string{"apt", "dnf", "zypper"} {
		r, err := Packages{Manager: manager}.recordFile().Read(env)
		if err != nil {
			return nil, err
		}
		if names := slices.Sorted(maps.Keys(r.Brought)); len(names) > 0 {
			states, err := newDatabase(manager, env).list(ctx)
			return filter(names, func(name string) bool { return states[name].installed() }), err
		}
	}
	return nil, nil
}

func filter(names []string, keep func(string) bool) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !keep(name) })
}

func without(names, others []string) []string {
	return filter(names, func(name string) bool { return !slices.Contains(others, name) })
}

package ospackage

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/resource"
)

// recordFile is one for each package manager, since a machine may come to have another.
func (p Packages) recordFile() resource.Record[record] {
	name := strings.TrimSuffix("/packages-"+p.ID().Name, "-apt") + ".json"
	return resource.Record[record]{Path: resource.Dir + name,
		IfRemoved: "packages will be left alone when Kubewright goes"}
}

// record is what Undo needs to know. It is written before anything is installed or removed.
type record struct {
	// Brought are packages that were not there, and whether their configuration was.
	Brought map[string]bool `json:"brought"`
	// Names are those of the last Apply that ended; the first release did not note them.
	Names []string `json:"names,omitempty"`
	// Users and Groups are accounts that came with packages, which mostly leave them behind.
	Users  []string `json:"users,omitempty"`
	Groups []string `json:"groups,omitempty"`
	// Before is set while packages are being installed.
	Before *accounts `json:"before,omitempty"`
	// Replaced are packages that had to go.
	Replaced map[string]replacedPackage `json:"replaced,omitempty"`
	// Unfinished is set while an Apply is in progress.
	Unfinished bool `json:"unfinished,omitempty"`
}

// prunedFor says that no name was dropped since unneeded packages were last removed, so that a plan need not ask the
// package manager again.
func (r record) prunedFor(names []string) bool {
	return !r.Unfinished && len(r.Names) > 0 && len(without(r.Names, names)) == 0
}

// Brought are the packages that came by Packages and are still installed, sorted.
func Brought(ctx context.Context, env *resource.Env) ([]string, error) {
	for _, manager := range []string{"apt", "dnf", "zypper"} {
		r, err := Packages{Manager: manager}.recordFile().Read(env)
		if err != nil {
			return nil, err
		}
		if names := slices.Sorted(maps.Keys(r.Brought)); len(names) > 0 {
			there, err := databaseOf(manager, env).list(ctx)
			return only(names, func(name string) bool { return there[name].installed() }), err
		}
	}
	return nil, nil
}

func only(names []string, keep func(string) bool) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !keep(name) })
}

func without(names, others []string) []string {
	return only(names, func(name string) bool { return !slices.Contains(others, name) })
}

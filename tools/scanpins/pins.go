package main

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"

	"golang.org/x/mod/modfile"
	"golang.org/x/mod/semver"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/bundle"
	"github.com/kubewright/kubewright/internal/bundle/build"
	"github.com/kubewright/kubewright/internal/bundle/inventory"
	"github.com/kubewright/kubewright/internal/bundle/scan"
)

// scanPins returns a sorted line for each vulnerability that a newer pin would fix.
func scanPins(distro string, db *scan.Database) ([]string, error) {
	releases, err := build.Releases(distro)
	if err != nil {
		return nil, err
	}

	var problems []string
	for i, r := range releases {
		parts, err := pinnedParts(distro, r)
		if err != nil {
			return nil, err
		}
		for _, platform := range r.Platforms {
			result := db.Scan(&inventory.Inventory{Bundle: &bundle.Bundle{Platform: platform}, Parts: parts})
			for _, c := range result.Components {
				_, isOptional := r.Optional[c.Name]
				switch {
				case i == 0 && !isOptional: // the first release is the default
					problems = append(problems, fixableFindings(c)...)
				case c.Name == "kubernetes" && isSuperseded(r, releases): // its fix is the newer release
				default:
					problems = append(problems, patchableFindings(c)...)
				}
			}
		}
	}
	slices.Sort(problems)
	return slices.Compact(problems), nil
}

// isSuperseded reports whether another release has a newer patch of the same Kubernetes minor version.
func isSuperseded(r build.Release, releases []build.Release) bool {
	return slices.ContainsFunc(releases, func(other build.Release) bool {
		return semver.MajorMinor(other.Kubernetes) == semver.MajorMinor(r.Kubernetes) &&
			semver.Compare(other.Kubernetes, r.Kubernetes) > 0
	})
}

// fixableFindings describes the affected modules of a component that have a fixed version, and those that could not be
// checked.
func fixableFindings(c *scan.Component) (lines []string) {
	for _, f := range c.Findings {
		for _, m := range f.Modules {
			if m.Fixed != "" {
				lines = append(lines, fmt.Sprintf("%s %s: %s in %s %s is fixed in %s", c.Name, c.Version, f.ID, m.Path,
					m.Version, m.Fixed))
			}
		}
	}
	for _, module := range c.Unchecked {
		lines = append(lines, fmt.Sprintf("%s %s: %s has no version to check", c.Name, c.Version, module))
	}
	return lines
}

// patchableFindings describes the findings in a component's own code that a patch of its minor version fixes.
func patchableFindings(c *scan.Component) (lines []string) {
	for _, f := range c.Findings {
		if f.Patch != "" {
			lines = append(lines, fmt.Sprintf("%s %s: %s is fixed in %s", c.Name, c.Version, f.ID, f.Patch))
		}
	}
	return lines
}

// pinnedParts describes the Go components of a release, with the optional ones, as if each were built into one binary.
// A module file can require modules that no binary links, so this may list more than a built bundle has, but not less.
func pinnedParts(distro string, r build.Release) (parts []inventory.Part, err error) {
	root, err := readModuleFile(filepath.Join(distro, "go.mod"))
	if err != nil {
		return nil, err
	}
	if root.Go == nil {
		return nil, fmt.Errorf("%s names no Go version", root.Syntax.Name)
	}

	versions := maps.Clone(r.Components)
	for name, o := range r.Optional {
		versions[name] = o.Version
	}
	for name, v := range versions {
		pin, err := readModuleFile(filepath.Join(distro, name, v.Version+".mod"))
		if errors.Is(err, fs.ErrNotExist) {
			pin, err = readModuleFile(filepath.Join(distro, name, "go.mod"))
		}
		if errors.Is(err, fs.ErrNotExist) { // pause is written in C
			continue
		}
		if err != nil {
			return nil, err
		}

		part := inventory.Part{Part: bundle.Part{Component: name, Version: v.Version}}
		part.Binaries = []inventory.Binary{{Path: pin.Syntax.Name,
			Info: &debug.BuildInfo{GoVersion: "go" + root.Go.Version, Deps: requiredModules(pin)}}}
		parts = append(parts, part)
	}
	return parts, nil
}

func readModuleFile(name string) (*modfile.File, error) {
	content, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	return modfile.Parse(name, content, nil)
}

// requiredModules returns the requirements of a module file with their replacements, as a binary would list them.
func requiredModules(f *modfile.File) []*debug.Module {
	return lists.Map(f.Require, func(r *modfile.Require) *debug.Module {
		m := &debug.Module{Path: r.Mod.Path, Version: r.Mod.Version}
		for _, replace := range f.Replace {
			// A replacement of this exact version takes precedence over one of all versions.
			ofAllVersions := replace.Old.Path == m.Path && replace.Old.Version == ""
			if replace.Old == r.Mod || (ofAllVersions && m.Replace == nil) {
				m.Replace = &debug.Module{Path: replace.New.Path, Version: replace.New.Version}
			}
		}
		return m
	})
}

// Package scan matches the Go modules in a bundle against the Go vulnerability database, by version.
//
// It does not use golang.org/x/vuln, whose only API runs govulncheck on a file. That takes all versions from the
// binary, but upstream's binaries often lack the version of their own modules, which matter most.
package scan

import (
	"cmp"
	"path"
	"slices"

	"golang.org/x/mod/semver"

	"github.com/kubewright/kubewright/internal/base/lists"
	"github.com/kubewright/kubewright/internal/bundle/inventory"
)

// Result is the outcome of a scan.
type Result struct {
	Kubernetes string       `json:"kubernetes"`
	Platform   string       `json:"platform"`
	Digest     string       `json:"digest"`
	Database   *Database    `json:"database"`
	Components []*Component `json:"components"` // sorted by name
	Fixes      Fixes        `json:"fixes"`
}

// Component holds the findings in one component of the bundle.
type Component struct {
	inventory.Component
	Findings []Finding `json:"findings"` // sorted by descending ID, so recent advisories come first
	// Unchecked lists binaries without module information, and modules that have advisories but an unknown version.
	Unchecked []string `json:"unchecked,omitempty"`

	binaries map[inventory.Module][]string // the names of the binaries that contain each module
}

// Origin states which code of a component an advisory concerns.
type Origin string

// The origins. A finding has the first that applies to one of its modules.
const (
	OwnCode         Origin = "own"
	Dependency      Origin = "dependency"
	StandardLibrary Origin = "stdlib"
)

// Finding is an advisory that matches a component.
type Finding struct {
	Advisory
	Origin Origin `json:"origin"`
	// Patch is the first release of the component's minor version that fixes its own code, if there is one.
	Patch   string  `json:"patch,omitempty"`
	Modules []Match `json:"modules"`
}

// Match is a module whose version an advisory lists.
type Match struct {
	Path     string   `json:"path"`
	Version  string   `json:"version"`
	Fixed    string   `json:"fixed,omitempty"`
	Own      bool     `json:"own,omitempty"`
	Binaries []string `json:"binaries,omitempty"`
}

// HasFindings reports whether any advisory matches.
func (r *Result) HasFindings() bool {
	return slices.ContainsFunc(r.Components, func(c *Component) bool { return len(c.Findings) > 0 })
}

// Scan returns the advisories that match a bundle.
func (db *Database) Scan(contents *inventory.Inventory) *Result {
	byModule := map[string][]*entry{}
	for _, e := range db.entries {
		for _, a := range e.Affected {
			byModule[a.Package.Name] = lists.AppendNew(byModule[a.Package.Name], e)
		}
	}

	b := contents.Bundle
	components := groupByComponent(contents.Parts)
	for _, c := range components {
		c.match(byModule, b.Platform)
	}
	return &Result{Kubernetes: b.Kubernetes, Platform: b.Platform, Digest: b.Digest, Database: db,
		Components: components, Fixes: fixesOf(components, b)}
}

// groupByComponent returns the components that contain Go code, with their modules.
func groupByComponent(parts []inventory.Part) []*Component {
	components := []*Component{}
	findOrAdd := func(id inventory.Component) *Component {
		c, exists := lists.Find(components, func(c *Component) bool { return c.Component == id })
		if !exists {
			c = &Component{Component: id, Findings: []Finding{}, binaries: map[inventory.Module][]string{}}
			components = append(components, c)
		}
		return c
	}

	for _, part := range parts {
		// Upstream's binaries often lack the version of their own module, so take it from the part.
		if project, exists := part.Project(); exists {
			findOrAdd(inventory.Component{Name: part.Component, Version: part.Version}).addModule(project)
		}

		for _, b := range part.Binaries {
			c := findOrAdd(part.ComponentOf(b))
			modules := c.Modules(b)
			for _, m := range modules {
				c.addModule(m, path.Base(b.Path))
			}
			if len(modules) <= 1 { // at most the standard library, so the binary has no module information
				c.Unchecked = lists.AppendNew(c.Unchecked, b.Path)
			}
		}
	}
	slices.SortStableFunc(components, func(a, b *Component) int { return cmp.Compare(a.Name, b.Name) })
	return components
}

func (c *Component) addModule(m inventory.Module, binaries ...string) {
	c.binaries[m] = lists.AppendNew(c.binaries[m], binaries...)
}

// match sets the component's findings: one for each advisory that affects any of its modules on the platform. byModule
// holds the advisories by module path. A module with advisories but no known version is listed as unchecked.
func (c *Component) match(byModule map[string][]*entry, platform string) {
	matches := map[*entry][]Match{}
	for module, binaries := range c.binaries {
		for _, advisory := range byModule[module.Path] {
			if module.Version == "" {
				c.Unchecked = lists.AppendNew(c.Unchecked, module.Path)
			} else if advisory.affects(module.Path, module.Version, platform) {
				fixed := advisory.fixedIn(module.Path, module.Version, platform)
				matches[advisory] = append(matches[advisory], Match{Path: module.Path, Version: module.Version,
					Fixed: fixed, Own: module.Own, Binaries: binaries})
			}
		}
	}

	for advisory, modules := range matches {
		slices.SortFunc(modules,
			func(a, b Match) int { return cmp.Or(cmp.Compare(a.Path, b.Path), semver.Compare(a.Version, b.Version)) })
		c.Findings = append(c.Findings, Finding{Advisory: advisory.Advisory, Origin: originOf(modules),
			Patch: patchOf(c.Version, modules), Modules: modules})
	}
	slices.SortFunc(c.Findings, func(a, b Finding) int { return cmp.Compare(b.ID, a.ID) }) // highest ID first
	slices.Sort(c.Unchecked)
}

func originOf(modules []Match) Origin {
	origin := StandardLibrary
	for _, m := range modules {
		if m.Own {
			return OwnCode
		}
		if m.Path != inventory.StandardLibrary {
			origin = Dependency
		}
	}
	return origin
}

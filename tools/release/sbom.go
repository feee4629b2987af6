package main

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"
)

// component is a component in CycloneDX.
type component struct {
	Ref     string `json:"bom-ref"`
	Type    string `json:"type"`
	Name    string `json:"name"`
	Version string `json:"version"`
	PURL    string `json:"purl,omitempty"`
	Hashes  []hash `json:"hashes,omitempty"`
}

type hash struct {
	Algorithm string `json:"alg"`
	Content   string `json:"content"`
}

// dependency lists the components that another component contains.
type dependency struct {
	Ref       string   `json:"ref"`
	DependsOn []string `json:"dependsOn"`
}

// sbom returns a software bill of materials in CycloneDX 1.6. It lists each program and agent with the Go modules that
// were linked into it. It has no serial number, because that would have to be random.
func (r release) sbom() ([]byte, error) {
	components := map[string]component{}
	var dependencies []dependency
	add := func(e executable, embedded []string) string {
		self := executableComponent(e)
		components[self.Ref] = self
		contained := slices.Clone(embedded)
		for _, m := range moduleComponents(e) {
			components[m.Ref] = m
			contained = append(contained, m.Ref)
		}
		slices.Sort(contained)
		dependencies = append(dependencies, dependency{self.Ref, slices.Compact(contained)})
		return self.Ref
	}
	var agents, programs []string
	for _, agent := range r.agents {
		agents = append(agents, add(agent, nil))
	}
	for _, p := range r.programs {
		programs = append(programs, add(p, agents))
	}
	main := r.programs[0].info.Main
	root := goComponent("application", main.Path, main.Version)
	text, err := json.MarshalIndent(object{
		"bomFormat": "CycloneDX", "specVersion": "1.6", "version": 1,
		"metadata": object{"timestamp": r.time.Format(time.RFC3339), "component": root},
		"components": slices.SortedFunc(maps.Values(components),
			func(a, b component) int { return strings.Compare(a.Ref, b.Ref) }),
		"dependencies": append(dependencies, dependency{root.Ref, programs}),
	}, "", "  ")
	return append(text, '\n'), err
}

func executableComponent(e executable) component {
	name := path.Base(e.info.Path) + "_" + e.goos() + "_" + e.goarch()
	return component{Ref: name, Type: "application", Name: name, Version: e.info.Main.Version,
		Hashes: []hash{{"SHA-256", fmt.Sprintf("%x", sha256.Sum256(e.content))}}}
}

// moduleComponents returns the standard library and the modules in an executable.
func moduleComponents(e executable) []component {
	// Vulnerability scanners know the standard library as "stdlib", with a version such as 1.26.8.
	all := []component{goComponent("library", "stdlib", strings.TrimPrefix(e.info.GoVersion, "go"))}
	for _, m := range e.info.Deps {
		if m.Replace != nil {
			m = m.Replace
		}
		all = append(all, goComponent("library", m.Path, m.Version))
	}
	return all
}

// goComponent returns the component for a Go module, identified by its package URL.
func goComponent(kind, module, version string) component {
	purl := "pkg:golang/" + module + "@" + strings.ReplaceAll(version, "+", "%2B")
	return component{Ref: purl, Type: kind, Name: module, Version: version, PURL: purl}
}

package main

import (
	"crypto/sha256"
	"fmt"
	"path"
	"strings"

	"github.com/kubewright/kubewright/internal/base/cyclonedx"
)

// sbom returns a software bill of materials that lists each program and agent with the Go modules linked into it.
func (r release) sbom() ([]byte, error) {
	var document cyclonedx.Document
	// add lists executables that depend on their modules and on the embedded components, and returns their components.
	add := func(executables []executable, embedded []cyclonedx.Component) (added []cyclonedx.Component) {
		for _, e := range executables {
			self := executableComponent(e)
			document.Add(self, append(moduleComponents(e), embedded...)...)
			added = append(added, self)
		}
		return added
	}

	agents := add(r.agents, nil)
	programs := add(r.programs, agents)
	main := r.programs[0].info.Main
	root := cyclonedx.GoModule(main.Path, main.Version)
	root.Type = "application"
	document.Add(root, programs...)
	return document.Encode(root, r.time)
}

func executableComponent(e executable) cyclonedx.Component {
	name := path.Base(e.info.Path) + "_" + e.goos() + "_" + e.goarch()
	return cyclonedx.Component{Ref: name, Type: "application", Name: name, Version: e.info.Main.Version,
		Hashes: cyclonedx.SHA256(fmt.Sprintf("%x", sha256.Sum256(e.content)))}
}

// moduleComponents returns the standard library and the modules in an executable.
func moduleComponents(e executable) []cyclonedx.Component {
	// Vulnerability scanners know the standard library as "stdlib", with a version such as 1.26.8.
	all := []cyclonedx.Component{cyclonedx.GoModule("stdlib", strings.TrimPrefix(e.info.GoVersion, "go"))}
	for _, m := range e.info.Deps {
		if m.Replace != nil {
			m = m.Replace
		}
		all = append(all, cyclonedx.GoModule(m.Path, m.Version))
	}
	return all
}

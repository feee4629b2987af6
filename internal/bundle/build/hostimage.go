package build

import (
	"bytes"
	"debug/elf"
	"fmt"
	"io"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/kubewright/kubewright/internal/bundle"
)

// HostImageRecipe is an image that hosts run without a container runtime: a few programs of some packages, with the
// libraries that they link and nothing else. Paths have no leading slash.
type HostImageRecipe struct {
	// Packages have the files, with what they depend on. The image has the version of the first.
	Packages []string `json:"packages"`
	// Files are patterns (path.Match) of programs, and of what they open while they run.
	Files []string `json:"files"`
	// Launched are programs that also get a script in bundle.LaunchersDir.
	Launched []string `json:"launched"`
	// Environment of those scripts: patterns of directories of the image, by variable.
	Environment map[string]string `json:"environment"`
	// Relinked are programs that run among the files of the host without such a script. It is for those that execute
	// /proc/self/exe, which would be the loader.
	Relinked []string `json:"relinked"`
	// Home is the absolute path at which those expect a link to the image.
	Home string `json:"home"`
}

// mountPoints are where systemd mounts things for a service with a root directory of its own.
var mountPoints = []string{"dev", "etc", "proc", "run/systemd", "sys", "tmp", "var/tmp"}

// selection is the part of some unpacked packages that goes into an image.
type selection struct {
	all, taken map[string]entry
	loader     string // of its programs, without links; their libraries are beside it
}

// choose gives the files of the image.
func (r HostImageRecipe) choose(all map[string]entry) (map[string]entry, error) {
	s, err := selectFiles(all, slices.Concat(r.Launched, r.Relinked, r.Files))
	if err != nil {
		return nil, err
	}
	for _, dir := range mountPoints {
		s.taken[dir] = entry{dir: true, mode: 0o755}
	}
	for _, program := range r.Launched {
		s.launch(program, r.Environment)
	}
	return s.taken, nil
}

// selectFiles takes the files that match patterns, with their libraries and copyright files.
func selectFiles(all map[string]entry, patterns []string) (*selection, error) {
	s := &selection{all: all, taken: map[string]entry{}}
	for _, pattern := range patterns {
		names := s.matching(pattern)
		if len(names) == 0 {
			return nil, fmt.Errorf("its packages have no %s", pattern)
		}
		for _, name := range names {
			if _, err := s.take(name); err != nil {
				return nil, err
			}
		}
	}
	for _, e := range slices.Collect(maps.Values(s.taken)) {
		if e.from != "" { // where a package shares its directory with another, that one has the file
			_, _ = s.take(path.Join("usr/share/doc", e.from, "copyright"))
		}
	}
	for dir, to := range mergedDirs {
		s.taken[dir] = entry{link: to}
	}
	return s, nil
}

func (s *selection) matching(pattern string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.all)), func(name string) bool {
		matches, _ := path.Match(pattern, name) // a wrong pattern matches nothing, which is told
		return !matches
	})
}

// take takes a file with the links that lead to it and the libraries that it needs, and says where it is.
func (s *selection) take(name string) (string, error) {
	for range 40 { // as many links as Linux follows
		name = merged(strings.TrimPrefix(name, "/"))
		e, found := s.all[name]
		if !found {
			return "", fmt.Errorf("its packages have no %s", name)
		}
		_, known := s.taken[name]
		s.taken[name] = e
		switch {
		case path.IsAbs(e.link):
			name = e.link
		case e.link != "":
			name = path.Join(path.Dir(name), e.link)
		case known || !bytes.HasPrefix(e.content, []byte(elf.ELFMAG)):
			return name, nil
		default:
			if err := s.takeLinked(e.content); err != nil {
				return "", fmt.Errorf("%s: %w", name, err)
			}
			return name, nil
		}
	}
	return "", fmt.Errorf("%s is in a loop of links", name)
}

// takeLinked takes the loader and the libraries of a program or a library.
func (s *selection) takeLinked(content []byte) error {
	f, err := elf.NewFile(bytes.NewReader(content))
	if err != nil {
		return err
	}
	if section := f.Section(".interp"); section != nil {
		loader, err := io.ReadAll(section.Open())
		if err != nil {
			return err
		}
		if s.loader, err = s.take(strings.TrimRight(string(loader), "\x00")); err != nil {
			return err
		}
	}
	libraries, err := f.ImportedLibraries()
	if err != nil {
		return err
	}
	for _, l := range libraries {
		if _, err := s.take(path.Join(path.Dir(s.loader), l)); err != nil {
			return err
		}
	}
	return nil
}

// launch adds the script of a program. It calls the loader by a link, after which ps and the journal name the process.
func (s *selection) launch(program string, environment map[string]string) {
	name := path.Base(program)
	loader := "host/libexec/" + name
	var script strings.Builder
	fmt.Fprintf(&script, "#!/bin/sh\n# Runs %s with the libraries of its image.\nroot=${0%%/*}/../..\n", name)
	for _, variable := range slices.Sorted(maps.Keys(environment)) {
		for _, dir := range s.matching(environment[variable]) {
			fmt.Fprintf(&script, "export %s=\"$root/%s\"\n", variable, dir)
		}
	}
	fmt.Fprintf(&script, `exec "$root/%s" --inhibit-cache --library-path "$root/%s" "$root/%s" "$@"`+"\n", loader,
		path.Dir(s.loader), program)
	s.taken[loader] = entry{link: "../../" + s.loader}
	s.taken[path.Join(bundle.LaunchersDir[1:], name)] = entry{mode: 0o755, content: []byte(script.String())}
}

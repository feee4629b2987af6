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

// HostImageRecipe describes an image that hosts run without a container runtime. The image contains only selected
// binaries from distribution packages and their shared libraries. Paths have no leading slash.
type HostImageRecipe struct {
	// Packages lists the packages that provide the files; their dependencies are included. The image takes its version
	// from the first package.
	Packages []string `json:"packages"`
	// Files lists path.Match patterns for the binaries and for the files that they open at run time.
	Files []string `json:"files"`
	// Launched lists the binaries that also get a launcher script in bundle.LaunchersDir.
	Launched []string `json:"launched"`
	// Environment maps each variable that the launcher scripts set to a pattern for a directory in the image.
	Environment map[string]string `json:"environment"`
	// Relinked lists the binaries that are patched to run in the host's file system without a launcher. Binaries that
	// execute /proc/self/exe need this, because with a launcher that path is the dynamic loader.
	Relinked []string `json:"relinked"`
	// Home is the absolute path at which relinked binaries expect a symlink to the image.
	Home string `json:"home"`
}

// mountPoints are the directories that systemd mounts over in a service that has its own root directory.
var mountPoints = []string{"dev", "etc", "proc", "run/systemd", "sys", "tmp", "var/tmp"}

// missingFileError is the name of a file that an image needs and that none of its packages contains.
type missingFileError string

func (e missingFileError) Error() string { return "its packages do not contain " + string(e) }

// selection is the subset of unpacked package files that goes into an image.
type selection struct {
	all, taken map[string]entry
	loader     string // resolved path of the dynamic loader; libraries are in its directory
}

// choose returns the files of the image, given all files of its packages. These are the files that the recipe selects
// with their libraries, the mount points, and the launcher scripts.
func (r HostImageRecipe) choose(all map[string]entry) (map[string]entry, error) {
	s, err := selectFiles(all, slices.Concat(r.Launched, r.Relinked, r.Files))
	if err != nil {
		return nil, err
	}
	for _, dir := range mountPoints {
		s.taken[dir] = entry{dir: true, mode: 0o755}
	}
	for _, program := range r.Launched {
		s.addLauncher(program, r.Environment)
	}
	return s.taken, nil
}

// selectFiles selects the files that match patterns, along with their shared libraries and copyright files.
func selectFiles(all map[string]entry, patterns []string) (*selection, error) {
	s := &selection{all: all, taken: map[string]entry{}}
	for _, pattern := range patterns {
		names := s.matching(pattern)
		if len(names) == 0 {
			return nil, fmt.Errorf("no file in its packages matches %s", pattern)
		}
		for _, name := range names {
			if _, err := s.take(name); err != nil {
				return nil, err
			}
		}
	}

	// Add the copyright file of each package that provides a file. Iterate over a copy, because take adds to the map.
	for _, e := range slices.Collect(maps.Values(s.taken)) {
		if packageName := e.from; packageName != "" {
			// Ignore a missing file, because a package may share another package's doc directory.
			_, _ = s.take(path.Join("usr/share/doc", packageName, "copyright"))
		}
	}

	// Add the merged-/usr symlinks, because binaries refer to paths such as /lib64.
	for dir, to := range mergedDirs {
		s.taken[dir] = entry{link: to}
	}
	return s, nil
}

func (s *selection) matching(pattern string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.all)), func(name string) bool {
		matches, _ := path.Match(pattern, name) // an invalid pattern matches nothing, which is reported
		return !matches
	})
}

// take adds the named file to the selection. It follows symlinks, and adds each of them and the final target. For an
// ELF file, it also adds the dynamic loader and shared libraries. It returns the path of the final target.
func (s *selection) take(name string) (string, error) {
	for range 40 { // the Linux limit on symlink traversals
		name = mergedUsrPath(strings.TrimPrefix(name, "/"))
		e, found := s.all[name]
		if !found {
			return "", missingFileError(name)
		}

		_, alreadyTaken := s.taken[name]
		s.taken[name] = e
		switch {
		case path.IsAbs(e.link):
			name = e.link
		case e.link != "":
			name = path.Join(path.Dir(name), e.link)
		case alreadyTaken || !bytes.HasPrefix(e.content, []byte(elf.ELFMAG)): // no libraries to add
			return name, nil
		default:
			if err := s.takeLinked(e.content); err != nil {
				return "", fmt.Errorf("%s: %w", name, err)
			}
			return name, nil
		}
	}
	return "", fmt.Errorf("%s is part of a symlink loop", name)
}

// takeLinked selects the dynamic loader and the shared libraries of an ELF file. It records the loader in s.loader, and
// looks for libraries in the loader's directory.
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

// addLauncher adds a script that runs a binary with the dynamic loader and libraries of the image. The script runs the
// loader through a symlink named after the binary, so that ps and the journal show the right process name. environment
// maps each variable that the script exports to a pattern for a directory in the image.
func (s *selection) addLauncher(program string, environment map[string]string) {
	name := path.Base(program)
	loaderLink := "host/libexec/" + name
	var script strings.Builder
	fmt.Fprintf(&script, "#!/bin/sh\n# Runs %s with the libraries of its image.\nroot=${0%%/*}/../..\n", name)
	for _, variable := range slices.Sorted(maps.Keys(environment)) {
		for _, dir := range s.matching(environment[variable]) {
			fmt.Fprintf(&script, "export %s=\"$root/%s\"\n", variable, dir)
		}
	}

	fmt.Fprintf(&script, `exec "$root/%s" --inhibit-cache --library-path "$root/%s" "$root/%s" "$@"`+"\n", loaderLink,
		path.Dir(s.loader), program)
	s.taken[loaderLink] = entry{link: "../../" + s.loader}
	launcher := path.Join(strings.TrimPrefix(bundle.LaunchersDir, "/"), name)
	s.taken[launcher] = entry{mode: 0o755, content: []byte(script.String())}
}

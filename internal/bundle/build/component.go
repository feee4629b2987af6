package build

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/mod/modfile"

	"github.com/kubewright/kubewright/internal/base/limited"
)

// Component is the version-independent build recipe in distro/NAME/component.yaml. Strings may contain ${version}
// ("v3.7.3"), ${number} ("3.7.3"), ${major} ("3"), ${minor} ("7"), ${commit} and ${date} (RFC 3339).
type Component struct {
	// Module is the upstream Go module, whose version is the component's version. For Kubewright's own components it is
	// the module declared in the component's go.mod.
	Module   string       `json:"module"`
	Within   string       `json:"within"`   // component whose go.mod to use; empty for its own
	Licence  string       `json:"licence"`  // SPDX expression
	Declared *Declared    `json:"declared"` // location of the version, if not the module version
	Build    Flags        `json:"build"`
	Requires Requirements `json:"requires"`
	// Edits change the source of the upstream module in every release. A release file can add its own.
	Edits    []SourceEdit  `json:"edits"`
	Programs []Program     `json:"programs"`
	Images   []ImageRecipe `json:"images"`
	Untested bool          `json:"-"` // the version is a newer patch than the release file declares

	name, dir string
	version   Version
	pin       pin
	// sysrootPackages lists the Debian packages of the target architecture that a cross build links against. As
	// for distributions, the cache key does not cover their versions, and Options.UpdatePackages forces a rebuild.
	sysrootPackages []string
}

// Declared names a file in the upstream module and a line that the file must contain.
type Declared struct {
	File string `json:"file"`
	Text string `json:"text"`
}

// Flags holds a component's Go build flags, in addition to the common compileFlags.
type Flags struct {
	Cgo     bool     `json:"cgo"`
	Tags    []string `json:"tags"`
	Ldflags []string `json:"ldflags"`
}

// Requirements lists the software, other than Go, that must be installed to build a component.
type Requirements struct {
	Programs  []string `json:"programs"`
	Libraries []string `json:"libraries"` // static libraries, by linker name: "seccomp"
	Packages  []string `json:"packages"`  // Debian packages that provide them
}

// Program describes one binary. Exactly one of Package, Commands and C is set.
type Program struct {
	Name       string    `json:"name"`
	Path       string    `json:"path"`       // install path, relative to the root of an image or host
	Package    string    `json:"package"`    // import path of a Go main package
	Commands   []Command `json:"commands"`   // Go main packages to combine into a multi-call binary
	C          string    `json:"c"`          // C source file in the upstream module
	CFlags     []string  `json:"cflags"`     // C compiler flags and additional source files
	Version    []string  `json:"version"`    // arguments that make the binary print its version
	NoVersion  bool      `json:"noVersion"`  // cannot print its version, so the build does not run it
	Capability string    `json:"capability"` // file capability: "net_bind_service"
	Host       bool      `json:"host"`       // installed on hosts, not only in images
}

// Command is one upstream main package within a multi-call binary.
type Command struct {
	Name    string   `json:"name"`
	Package string   `json:"package"`
	Without []string `json:"without"` // blank imports to drop
	Version []string `json:"version"`
	// NoVersion marks a command that cannot print its version. The build does not run it.
	NoVersion bool `json:"noVersion"`
}

// ImageRecipe describes the content of an image.
type ImageRecipe struct {
	Name string `json:"name"`
	Tag  string `json:"tag"`
	// Licence is set for an image of other software than the component's, such as a shell. Its version is then Tag.
	Licence string `json:"licence"`
	// Layers lists distribution layers in order. It may also name one of Programs to place that binary between them.
	Layers     []string          `json:"layers"`
	Programs   []string          `json:"programs"` // names of the component's programs
	Links      map[string]string `json:"links"`    // symlink path to program name
	Entrypoint []string          `json:"entrypoint"`
	Command    []string          `json:"command"`
	User       string            `json:"user"`  // root if empty
	Env        []string          `json:"env"`   // in addition to PATH: "NAME=value"
	Files      []File            `json:"files"` // later files replace earlier ones
}

// readComponent reads a component and finds its pin: the module file that requires the version specified in the
// release. That file is go.mod or, if several versions are built, VERSION.mod in the same directory.
func readComponent(distro, name string, r Release) (Component, error) {
	c := Component{name: name, dir: filepath.Join(distro, name), version: r.Components[name]}
	file := filepath.Join(c.dir, "component.yaml")
	if err := readYAML(file, &c); err != nil {
		return c, err
	}
	if err := c.check(); err != nil {
		return c, invalid("%s: %w", file, err)
	}

	var err error
	c.pin, err = findPin(distro, c, r)
	return c, err
}

var placeName = regexp.MustCompile(`^[a-zA-Z0-9._-]+(/[a-zA-Z0-9._-]+)*$`)

// problems collects the errors in a recipe, so that all are reported at once.
type problems []error

func (p *problems) addf(format string, a ...any) { *p = append(*p, fmt.Errorf(format, a...)) }

// check returns all errors in the component's recipe.
func (c Component) check() error {
	var errs problems
	if c.Module == "" || c.Licence == "" || len(c.Programs) == 0 {
		errs.addf("expected module, licence and programs")
	}

	// The go command fetches a module version, which proves that the source has that version. Any other version must
	// be found in the upstream file that Declared names.
	isModuleVersion := strings.HasPrefix(c.version.Version, "v") && c.version.ModuleVersion == ""
	if c.Declared == nil && !isModuleVersion {
		errs.addf("version %q is not a Go module version, so \"declared\" is required", c.version.Version)
	}

	programs := map[string]bool{}
	for _, p := range c.Programs {
		p.check(&errs)
		if p.Name == "" || programs[p.Name] {
			errs.addf("program %q: expected a unique, non-empty name", p.Name)
		}
		programs[p.Name] = true
	}

	for _, image := range c.Images {
		image.check(&errs, programs)
	}
	return errors.Join(errs...)
}

// check adds the errors in a program's source, path and capability to errs.
func (p Program) check(errs *problems) {
	sources := 0
	for _, isSet := range []bool{p.Package != "", len(p.Commands) > 0, p.C != ""} {
		if isSet {
			sources++
		}
	}
	if sources != 1 {
		errs.addf("program %s: expected exactly one of package, commands and c", p.Name)
	}

	if !placeName.MatchString(p.Path) || slices.Contains(strings.Split(p.Path, "/"), "..") {
		errs.addf("program %s: path %q: expected a path relative to the root directory, such as usr/local/bin/etcd",
			p.Name, p.Path)
	}
	if _, known := capabilities[p.Capability]; p.Capability != "" && !known {
		errs.addf("program %s: unknown capability %q", p.Name, p.Capability)
	}
}

// check adds the errors in an image's recipe to errs. programs holds the names of the component's programs.
func (i ImageRecipe) check(errs *problems, programs map[string]bool) {
	if i.Name == "" || i.Tag == "" {
		errs.addf("image %q: expected name and tag", i.Name)
	}
	for _, name := range i.Programs {
		if !programs[name] {
			errs.addf("image %s: unknown program %s", i.Name, name)
		}
	}

	for _, f := range i.Files {
		if err := f.check(); err != nil {
			errs.addf("image %s: file %q: %w", i.Name, f.Path, err)
		}
	}

	for link, target := range i.Links {
		if !placeName.MatchString(link) || !slices.Contains(i.Programs, target) {
			errs.addf("image %s: link %s: expected a path relative to the root directory that points to one of the "+
				"image's programs", i.Name, link)
		}
	}
}

// checkLayers verifies that a distribution provides every layer that the component's images use.
func (c Component) checkLayers(layers map[string]bool) error {
	for _, i := range c.Images {
		for _, l := range i.Layers {
			if !layers[l] && !slices.Contains(i.Programs, l) {
				return invalid("component %s: image %s: no distribution provides layer %s", c.name, i.Name, l)
			}
		}
	}
	return nil
}

// expand replaces version variables such as ${version} in s.
func (c Component) expand(s string) string {
	number := strings.TrimPrefix(c.version.Version, "v")
	parts := append(strings.SplitN(number, ".", 3), "", "")
	return strings.NewReplacer("${version}", c.version.Version, "${number}", number, "${major}", parts[0], "${minor}",
		parts[1],
		"${commit}", c.version.commit(), "${date}", c.version.Date.UTC().Format("2006-01-02T15:04:05Z")).Replace(s)
}

// ForImage returns the component with the licence and version of the software in the named image.
func (c Component) ForImage(name string) Component {
	for _, i := range c.Images {
		if i.Name == name && i.Licence != "" {
			c.Licence = i.Licence
			c.version.Version = i.Tag
			c.version.Commit = ""
			c.version.Source = "the version that " + c.name + " uses"
		}
	}
	return c
}

// commands returns the program's command names, excluding its own name.
func (p Program) commands() []string {
	var names []string
	for _, c := range p.Commands {
		if c.Name != p.Name {
			names = append(names, c.Name)
		}
	}
	return names
}

// pin is the go.mod that a component is built with.
type pin struct {
	dir     string // working directory for the go command
	mod     string // path of the .mod file; the .sum file is next to it
	version string // upstream module version
	own     bool   // Kubewright's own module, which has no upstream
}

func (p pin) sum() string { return strings.TrimSuffix(p.mod, ".mod") + ".sum" }

// findPin returns the module file that pins the component's version: VERSION.mod or go.mod in the component's
// directory. If c.Within names another component, whose module files c shares, it uses that component's directory and
// version instead.
func findPin(distro string, c Component, r Release) (pin, error) {
	owner := c.name
	ownerVersion := c.version
	if c.Within != "" {
		owner = c.Within
		var ok bool
		ownerVersion, ok = r.Components[owner]
		if !ok {
			return pin{}, invalid("component %s is built within %s, which is not part of release %s", c.name, owner,
				r.Kubernetes)
		}
	}

	want := cmp.Or(ownerVersion.ModuleVersion, ownerVersion.Version)
	dir := filepath.Join(distro, owner)
	for _, name := range []string{ownerVersion.Version + ".mod", "go.mod"} {
		file := filepath.Join(dir, name)
		content, err := limited.ReadFile(file, limited.Settings)
		if errors.Is(err, os.ErrNotExist) {
			continue
		}
		if err != nil {
			return pin{}, err
		}

		module, err := modfile.ParseLax(file, content, nil)
		if err != nil {
			return pin{}, invalid("%w", err)
		}
		if module.Module != nil && module.Module.Mod.Path == c.Module { // Kubewright's own module, without an upstream
			return pin{dir: dir, mod: file, version: want, own: true}, nil
		}

		for _, req := range module.Require {
			if req.Mod.Path == c.Module && req.Mod.Version == want {
				return pin{dir: dir, mod: file, version: want}, nil
			}
		}
	}
	return pin{}, invalid("neither go.mod nor %s.mod in %s requires %s %s, the version declared by release %s",
		ownerVersion.Version,
		dir, c.Module, want, r.Kubernetes)
}

// executable returns the file name that the go command gives to the binary built from pkg.
func executable(pkg string) string {
	base := path.Base(pkg)
	if n, ok := strings.CutPrefix(base, "v"); ok && path.Dir(pkg) != "." {
		if _, err := strconv.Atoi(n); err == nil {
			return path.Base(path.Dir(pkg))
		}
	}
	return base
}

package patch

import (
	"encoding/json"
	"errors"
	"fmt"
	"go/build"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/mod/modfile"

	"github.com/kubewright/kubewright/internal/base/limited"
	"github.com/kubewright/kubewright/internal/base/lists"
)

// Pin describes how to derive the module files for a newer patch from those of the tested version.
type Pin struct {
	Module, From, To string
	Dir              string // directory of the component's module
	Base             string // the .mod file that requires From; its .sum file is next to it
	// Mains maps each main package to the blank imports that the build drops from it.
	Mains map[string][]string
	Tags  []string
	Arch  string
	// Go runs the go command in Dir, and returns its standard output.
	Go func(args ...string) ([]byte, error)
}

// Write generates the .mod file at the path file, and its .sum file, for building version p.To of the upstream module.
// It returns the release date of that version. Dependencies change only as far as that version requires. The go
// command verifies new modules against its checksum database.
//
// "go get" and "go mod tidy" do not work here, because they also resolve the imports that the build drops: flannel's
// cannot be downloaded, and CoreDNS's would select a later minor version.
func (p Pin) Write(file string) (date time.Time, err error) {
	if err := p.copyWithNewVersion(file); err != nil {
		return date, err
	}

	modfileFlag := "-modfile=" + file
	query := p.Module + "@" + p.To
	listArgs := []string{"list", "-mod=mod", modfileFlag}
	if _, err := p.Go("mod", "download", modfileFlag, query); err != nil {
		return date, err
	}
	module, err := p.resolve(listArgs)
	if err != nil {
		return date, err
	}

	packages, err := p.packages(module.Dir)
	if err != nil {
		return date, err
	}
	// With -mod=mod, listing all dependencies adds the missing requirements and checksums to the new files.
	loadAll := slices.Concat(listArgs, []string{"-deps", "-tags=" + strings.Join(p.Tags, ",")}, packages)
	if _, err := p.Go(loadAll...); err != nil {
		return date, err
	}

	// Check the version again, because the go command upgrades a module that lacks an imported package.
	module, err = p.resolve(listArgs)
	return module.Time, err
}

// moduleInfo is the output of "go list -m -json".
type moduleInfo struct {
	Version, Dir string
	Time         time.Time
}

// resolve returns the selected version of the upstream module, and fails unless it is the wanted one.
func (p Pin) resolve(list []string) (m moduleInfo, err error) {
	out, err := p.Go(slices.Concat(list, []string{"-m", "-json", p.Module})...)
	if err == nil {
		err = json.Unmarshal(out, &m)
	}
	if err == nil && m.Version != p.To {
		err = fmt.Errorf("the build needs %s %s instead of %s; choose another patch", p.Module, m.Version, p.To)
	}
	return m, err
}

// copyWithNewVersion copies the module file p.Base to file, and copies its .sum file too. In the copy, it raises the
// upstream module from version p.From to p.To. It also raises each module that provides a main package and has the same
// version, such as etcdctl, because it is released together with the upstream module.
func (p Pin) copyWithNewVersion(file string) error {
	sumFile := func(mod string) string { return strings.TrimSuffix(mod, ".mod") + ".sum" }
	sums, sumErr := limited.ReadFile(sumFile(p.Base), limited.Records)
	content, err := limited.ReadFile(p.Base, limited.Settings)
	if err := errors.Join(err, sumErr); err != nil {
		return err
	}
	mod, err := modfile.Parse(p.Base, content, nil)
	if err != nil {
		return err
	}

	paths := append(slices.Collect(maps.Keys(p.Mains)), p.Module)
	for _, r := range mod.Require {
		provides := func(path string) bool { return strings.HasPrefix(path+"/", r.Mod.Path+"/") }
		if r.Mod.Version == p.From && slices.ContainsFunc(paths, provides) {
			if err := mod.AddRequire(r.Mod.Path, p.To); err != nil {
				return err
			}
		}
	}
	return errors.Join(os.WriteFile(file, modfile.Format(mod.Syntax), 0o600), os.WriteFile(sumFile(file), sums, 0o600))
}

// packages returns the packages whose dependencies the build needs: each main package or, if p.Mains lists imports to
// drop from it, its remaining imports. upstream is the directory of the new version's source.
func (p Pin) packages(upstream string) (packages []string, err error) {
	target := build.Default
	target.GOOS = "linux"
	target.GOARCH = p.Arch
	target.BuildTags = p.Tags

	for _, main := range slices.Sorted(maps.Keys(p.Mains)) {
		if len(p.Mains[main]) == 0 { // no imports are dropped
			packages = append(packages, main)
			continue
		}

		dir := filepath.Join(upstream, strings.TrimPrefix(main, p.Module))
		if build.IsLocalImport(main) {
			dir = filepath.Join(p.Dir, main)
		}
		source, err := target.ImportDir(dir, 0)
		if err != nil {
			return nil, fmt.Errorf("reading the imports of %s: %w", main, err)
		}
		kept := func(path string) bool { return !slices.Contains(p.Mains[main], path) }
		packages = append(packages, lists.Filter(source.Imports, kept)...)
	}
	return packages, nil
}

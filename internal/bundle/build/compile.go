package build

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// compileFlags are the same for all components, so that shared packages are compiled only once. They disable debug
// information, which halves the build time; upstream releases are stripped too.
var compileFlags = []string{"-trimpath", "-buildvcs=false", "-mod=readonly", "-gcflags=all=-dwarf=false"}

const linkFlags = "-s -w -buildid="

// compile builds all binaries of a component into dir/bin, and returns their paths by name. upstream is the directory
// of the upstream module's source. C programs are compiled one by one, and all Go programs together at the end.
func (t toolchain) compile(ctx context.Context, c Component, upstream, dir string,
	task *taskRun) (map[string]string, error) {
	bin := filepath.Join(dir, "bin")
	if err := os.Mkdir(bin, 0o755); err != nil {
		return nil, err
	}
	if err := c.checkDeclared(upstream); err != nil {
		return nil, err
	}

	built := map[string]string{}
	var packages []string
	overlay := map[string]string{} // generated source files, for "go build -overlay"
	for _, prog := range c.Programs {
		switch {
		case prog.C != "":
			task.reportStep("compiling " + prog.C)
			built[prog.Name] = filepath.Join(bin, prog.Name)
			if err := t.compileC(ctx, c, prog, upstream, built[prog.Name]); err != nil {
				return nil, err
			}
		case prog.Package != "":
			// The go command names the output file after the package, or after the directory for the package ".".
			name := executable(prog.Package)
			if prog.Package == "." {
				name = filepath.Base(c.pin.dir)
			}
			packages = append(packages, prog.Package)
			built[prog.Name] = filepath.Join(bin, name)
		default: // a multi-call binary, made of prog.Commands
			pkg, err := t.combine(ctx, c, prog, dir, overlay)
			if err != nil {
				return nil, err
			}
			packages = append(packages, pkg)
			built[prog.Name] = filepath.Join(bin, prog.Name)
		}
	}

	if len(packages) == 0 {
		return built, nil
	}
	return built, t.compileGo(ctx, c, packages, overlay, dir, task)
}

// compileGo builds main packages into dir/bin with one go command. overlay maps paths in the component's module to the
// generated files that appear there.
func (t toolchain) compileGo(ctx context.Context, c Component, packages []string, overlay map[string]string, dir string,
	task *taskRun) error {
	overlayJSON, err := json.Marshal(map[string]any{"Replace": overlay})
	if err != nil {
		return err
	}
	overlayFile := filepath.Join(dir, "overlay.json")
	if err := os.WriteFile(overlayFile, overlayJSON, 0o600); err != nil {
		return err
	}

	flags := append(slices.Clone(compileFlags), "-modfile="+c.pin.mod, "-overlay="+overlayFile,
		"-tags="+strings.Join(c.Build.Tags, ","))
	total, err := t.countPackages(ctx, c, flags, packages, task.reportStep)
	if err != nil {
		return err
	}

	ldflags := []string{linkFlags}
	for _, f := range c.Build.Ldflags {
		ldflags = append(ldflags, c.expand(f))
	}
	args := slices.Concat([]string{"build", "-v"}, flags,
		[]string{"-ldflags=" + strings.Join(ldflags, " "), "-o", filepath.Join(dir, "bin") + "/"}, packages)

	compiled := 0
	reportProgress := func(stderrLine string) {
		if isPackage(stderrLine) { // -v prints each compiled package, but not cached ones
			compiled++
			task.reportStep(fmt.Sprintf("compiling package %d of at most %d", compiled, total))
		}
	}
	return task.withCompiler(ctx, func() error {
		return t.run(ctx, c.pin.dir, c.Build.Cgo, io.Discard, reportProgress, "go", args...)
	})
}

// isPackage reports whether a line of "go build -v" output is an import path.
func isPackage(line string) bool {
	return line != "" && !strings.ContainsAny(line, " \t#") && !strings.HasPrefix(line, "go:")
}

// download fetches the component's module if necessary and returns its directory.
func (t toolchain) download(ctx context.Context, c Component) (string, error) {
	if c.pin.own {
		return c.pin.dir, nil
	}
	out, err := t.output(ctx, c.pin.dir, "go", "mod", "download", "-json", "-modfile="+c.pin.mod, c.Module)
	var m struct{ Dir, Error string }
	if jsonErr := json.Unmarshal(out, &m); err == nil && jsonErr != nil {
		return "", fmt.Errorf("go mod download %s: %w", c.Module, jsonErr)
	}
	if m.Error != "" {
		return "", explain(fmt.Errorf("cannot download module %s", c.Module), []string{m.Error})
	}
	return m.Dir, err
}

// countPackages downloads all required modules and returns the number of packages to compile.
func (t toolchain) countPackages(ctx context.Context, c Component, flags, packages []string,
	reportStep func(string)) (int, error) {
	var out strings.Builder
	fetched := 0
	err := t.run(ctx, c.pin.dir, c.Build.Cgo, &out, func(line string) {
		if strings.HasPrefix(line, "go: downloading") {
			fetched++
			reportStep(fmt.Sprintf("downloading modules, %d so far", fetched))
		}
	}, "go", slices.Concat([]string{"list", "-deps", "-f={{.ImportPath}}"}, flags, packages)...)
	return strings.Count(out.String(), "\n"), err
}

// combine copies the commands of a program into importable packages and generates a main package that calls them. It
// adds the files to overlay, so that the go command sees them inside the component's module, and returns the import
// path of the main package.
func (t toolchain) combine(ctx context.Context, c Component, prog Program, dir string,
	overlay map[string]string) (string, error) {
	module, err := t.output(ctx, c.pin.dir, "go", "list", "-m", "-modfile="+c.pin.mod)
	if err != nil {
		return "", err
	}
	mainPackage := path.Join(strings.TrimSpace(string(module)), "generated", prog.Name)
	addFile := func(name string, content []byte) error {
		file := filepath.Join(dir, "generated", prog.Name, name)
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			return err
		}
		overlay[filepath.Join(c.pin.dir, "generated", prog.Name, name)] = file
		return os.WriteFile(file, content, 0o600)
	}

	main, err := combinedSource(prog, mainPackage)
	if err != nil {
		return "", err
	}
	if err := addFile("main.go", main); err != nil {
		return "", err
	}

	for _, cmd := range prog.Commands {
		if err := t.copyCommand(ctx, c, prog, cmd, addFile); err != nil {
			return "", err
		}
	}
	return mainPackage, nil
}

// copyCommand rewrites each Go file of a command's main package so that a multi-call binary can import the package, and
// passes the result to addFile. The copies lack the blank imports in cmd.Without. It fails if one of those imports is
// not in the source, because the recipe is then outdated.
func (t toolchain) copyCommand(ctx context.Context, c Component, prog Program, cmd Command,
	addFile func(name string, content []byte) error) error {
	out, err := t.output(ctx, c.pin.dir, "go", "list", "-find", "-modfile="+c.pin.mod, "-mod=readonly",
		"-tags="+strings.Join(c.Build.Tags, ","),
		"-f={{.Dir}}{{range .GoFiles}}\n{{.}}{{end}}", cmd.Package)
	if err != nil {
		return err
	}
	lines := strings.Split(strings.TrimSpace(string(out)), "\n")
	sourceDir := lines[0] // the other lines are file names

	notDropped := slices.Clone(cmd.Without)
	for _, name := range lines[1:] {
		file := filepath.Join(sourceDir, name)
		source, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		rewritten, dropped, err := importable(file, source, identifier(cmd.Name), cmd.Without)
		if err != nil {
			return fmt.Errorf("combining %s into %s: %w", cmd.Package, prog.Name, err)
		}
		notDropped = slices.DeleteFunc(notDropped, func(pkg string) bool { return slices.Contains(dropped, pkg) })
		if err := addFile(filepath.Join(identifier(cmd.Name), name), rewritten); err != nil {
			return err
		}
	}

	if len(notDropped) > 0 {
		return fmt.Errorf("%s: %s no longer imports %s: remove it from \"without\"",
			filepath.Join(c.dir, "component.yaml"), cmd.Package, strings.Join(notDropped, ", "))
	}
	return nil
}

// compileC builds a program from a C file in the upstream module.
func (t toolchain) compileC(ctx context.Context, c Component, prog Program, upstream, to string) error {
	args := []string{"-Os", "-Wall", "-static", "-s", "-fno-ident", "-ffile-prefix-map=" + upstream + "=.",
		"-Wl,--build-id=none", "-o", to}
	for _, f := range prog.CFlags {
		args = append(args, c.expand(f))
	}
	return t.run(ctx, upstream, true, io.Discard, nil, t.compiler(), append(args, prog.C)...)
}

// checkDeclared verifies that the upstream source declares the version that the release file specifies.
func (c Component) checkDeclared(upstream string) error {
	if c.Declared == nil {
		return nil
	}
	b, err := os.ReadFile(filepath.Join(upstream, c.Declared.File))
	if err != nil {
		return err
	}
	if text := c.expand(c.Declared.Text); !slices.Contains(strings.Split(string(b), "\n"), text) {
		return fmt.Errorf("component %s: %s in %s does not contain %q, so the source is not version %s", c.name, c.Declared.File,
			c.Module, text, c.version.Version)
	}
	return nil
}

// checkVersions runs each of a component's binaries and verifies that it reports the component's version. built maps
// program names to the paths of the binaries, and dir is a work directory.
func (t toolchain) checkVersions(ctx context.Context, c Component, built map[string]string, dir string) error {
	for _, p := range c.Programs {
		commands := p.Commands
		if len(commands) == 0 { // not a multi-call binary
			commands = []Command{{Name: p.Name, Version: p.Version, NoVersion: p.NoVersion}}
		}

		for _, cmd := range commands {
			if cmd.NoVersion {
				continue
			}
			if err := t.checkVersion(ctx, c, cmd, built[p.Name], dir); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkVersion runs a binary under a command's name, through a symlink in dir, and verifies the version that it prints.
func (t toolchain) checkVersion(ctx context.Context, c Component, cmd Command, binary, dir string) error {
	link := filepath.Join(dir, cmd.Name)
	if err := os.Symlink(binary, link); err != nil {
		return err
	}

	out, err := t.query(ctx, dir, link, cmd.Version...)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err != nil {
		return fmt.Errorf("%s was built, but %s %s failed: %w: %s", c.name, cmd.Name,
			strings.Join(cmd.Version, " "), err, lastLine(out))
	}

	// Match the whole version number: 1.37.1 must not match 1.37.10.
	number := regexp.MustCompile(`(^|[^0-9.])` + regexp.QuoteMeta(c.expand("${number}")) + `($|[^0-9.])`)
	if !number.Match(out) {
		return fmt.Errorf("%s was built as %s, but %s %s printed: %s", c.name, c.version.Version, cmd.Name,
			strings.Join(cmd.Version, " "), lastLine(out))
	}
	return nil
}

func lastLine(out []byte) string {
	lines := strings.Split(strings.TrimSpace(string(out)), "\n")
	return lines[len(lines)-1]
}

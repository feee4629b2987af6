package build

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/kubewright/kubewright/internal/base/child"
)

// compileFlags are the same for all components, so that shared packages are compiled only once. They disable debug
// information, which halves the build time; upstream releases are stripped too.
var compileFlags = []string{"-trimpath", "-buildvcs=false", "-mod=readonly", "-gcflags=all=-dwarf=false"}

const linkFlags = "-s -w -buildid="

// toolchain runs the go command and a C compiler in a controlled environment, so that the user's own settings cannot
// affect the result.
type toolchain struct {
	goos, goarch string
	version      string            // "go1.26.8"
	cc           string            // "gcc (Debian 12.2.0-14+deb12u1) 12.2.0"; empty if not installed
	settings     map[string]string // preserved user settings: cache locations and module sources
	temp         string            // temporary directory; empty for the system default
	machine      string            // GNU name of the target architecture in a cross build, "aarch64"; otherwise empty
	sysroot      string            // directory with libraries of the target architecture; empty if none are needed
}

var goRelease = regexp.MustCompile(`^go1\.[0-9]+(\.[0-9]+|rc[0-9]+)$`)

// userSettings are the Go environment variables that are preserved. They control where the go command reads and writes,
// not what it produces.
var userSettings = []string{
	"GOAUTH", "GOCACHE", "GOCACHEPROG", "GOINSECURE", "GOMODCACHE", "GONOPROXY", "GONOSUMDB", "GOPATH", "GOPRIVATE",
	"GOPROXY", "GOSUMDB", "GOVCS",
}

// newToolchain finds the compilers for a platform. It runs in distro/, whose go.mod requires a Go version that is new
// enough for all components, so that the go command can download that version before the build starts.
func newToolchain(ctx context.Context, platform, distro string) (toolchain, error) {
	goos, goarch, _ := strings.Cut(platform, "/")
	machine, err := crossMachine(goarch)
	if err != nil {
		return toolchain{}, err
	}
	t := toolchain{goos: goos, goarch: goarch, machine: machine}
	cmd := exec.CommandContext(ctx, "go", slices.Concat([]string{"env", "-json", "GOVERSION"}, userSettings)...)
	cmd.Dir = distro
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()

	if ctx.Err() != nil {
		return t, ctx.Err()
	}
	if err != nil {
		return t, explain(fmt.Errorf("go env: %w", err), strings.Split(stderr.String(), "\n"))
	}
	if err := json.Unmarshal(out, &t.settings); err != nil {
		return t, fmt.Errorf("go env: %w", err)
	}

	t.version = t.settings["GOVERSION"]
	delete(t.settings, "GOVERSION")
	if out, err := exec.CommandContext(ctx, t.compiler(), "--version").Output(); err == nil {
		t.cc, _, _ = strings.Cut(string(out), "\n")
	}
	return t, ctx.Err()
}

// env returns the environment for the go command and the C compiler. It drops the user's compiler settings, except for
// those in userSettings and those of the garbage collector, which affect only the compiler's speed and memory.
func (t toolchain) env(cgo bool) []string {
	env := slices.DeleteFunc(os.Environ(), func(v string) bool {
		name, _, _ := strings.Cut(v, "=")
		if name == "GOGC" || name == "GOMEMLIMIT" {
			return false
		}
		for _, prefix := range []string{"GO", "CGO_", "LC_", "PKG_CONFIG"} {
			if strings.HasPrefix(name, prefix) {
				return true
			}
		}
		return slices.Contains([]string{"AR", "CC", "CXX", "CPATH", "C_INCLUDE_PATH", "COMPILER_PATH",
			"GCC_EXEC_PREFIX", "LANG", "LANGUAGE", "LD_LIBRARY_PATH", "LIBRARY_PATH", "SOURCE_DATE_EPOCH"}, name)
	})

	enabled := "0"
	if cgo {
		enabled = "1"
	}
	for name, value := range t.settings {
		if value != "" {
			env = append(env, name+"="+value)
		}
	}

	if t.temp != "" {
		env = append(env, "TMPDIR="+t.temp)
	}
	env = append(env, t.crossEnv()...)

	// Pin the toolchain to the version that newToolchain found. A development version cannot be downloaded, so use the
	// local one.
	toolchain := "local"
	if goRelease.MatchString(t.version) {
		toolchain = t.version
	}
	return append(env, "GOENV=off", "GOTOOLCHAIN="+toolchain, "GOOS="+t.goos, "GOARCH="+t.goarch, "CGO_ENABLED="+
		enabled, "LC_ALL=C")
}

// output runs a command in a directory and returns its standard output.
func (t toolchain) output(ctx context.Context, dir, name string, args ...string) ([]byte, error) {
	var out strings.Builder
	err := t.run(ctx, dir, false, &out, nil, name, args...)
	return []byte(out.String()), err
}

// run runs a command and passes each line of its standard error to line. Cancelling ctx also stops the command's child
// processes.
func (t toolchain) run(ctx context.Context, dir string, cgo bool, stdout io.Writer, line func(string), name string,
	args ...string) error {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir, cmd.Env, cmd.Stdout = dir, t.env(cgo), stdout
	// In its own process group, the command gets Ctrl-C only through ctx, which then stops its compilers too.
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) }
	cmd.WaitDelay = 10 * time.Second

	stderr, w := io.Pipe()
	cmd.Stderr = w
	var last []string
	read := make(chan struct{})
	go func() {
		defer close(read)
		lines := bufio.NewScanner(stderr)
		lines.Buffer(nil, 1<<20)
		for lines.Scan() {
			last = append(last[max(0, len(last)-29):], lines.Text())
			if line != nil {
				line(lines.Text())
			}
		}
		_, _ = io.Copy(io.Discard, stderr)
	}()

	err := child.Run(cmd)
	_ = w.Close()
	<-read
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err != nil {
		return explain(fmt.Errorf("%s %s: %w", name, args[0], err), last)
	}
	return nil
}

// compile builds all binaries of a component into dir/bin, and returns their paths by name.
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
	overlay := map[string]string{}
	for _, prog := range c.Programs {
		switch {
		case prog.C != "":
			task.say("compiling " + prog.C)
			built[prog.Name] = filepath.Join(bin, prog.Name)
			if err := t.compileC(ctx, c, prog, upstream, built[prog.Name]); err != nil {
				return nil, err
			}
		case prog.Package != "":
			// The go command names the output file after the package.
			name := executable(prog.Package)
			if prog.Package == "." {
				name = filepath.Base(c.pin.dir)
			}
			packages = append(packages, prog.Package)
			built[prog.Name] = filepath.Join(bin, name)
		default:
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
	replaced, err := json.Marshal(map[string]any{"Replace": overlay})
	if err != nil {
		return nil, err
	}

	overlayFile := filepath.Join(dir, "overlay.json")
	if err := os.WriteFile(overlayFile, replaced, 0o600); err != nil {
		return nil, err
	}
	flags := append(slices.Clone(compileFlags), "-modfile="+c.pin.mod, "-overlay="+overlayFile,
		"-tags="+strings.Join(c.Build.Tags, ","))
	total, err := t.countPackages(ctx, c, flags, packages, task.say)
	if err != nil {
		return nil, err
	}

	ldflags := []string{linkFlags}
	for _, f := range c.Build.Ldflags {
		ldflags = append(ldflags, c.expand(f))
	}

	args := slices.Concat([]string{"build", "-v"}, flags, []string{"-ldflags=" + strings.Join(ldflags, " "), "-o",
		bin + "/"}, packages)
	count := 0
	return built, task.withCompiler(ctx, func() error {
		return t.run(ctx, c.pin.dir, c.Build.Cgo, io.Discard, func(line string) {
			if isPackage(line) { // -v prints each compiled package, but not cached ones
				count++
				task.say(fmt.Sprintf("compiling package %d of at most %d", count, total))
			}
		}, "go", args...)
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
func (t toolchain) countPackages(ctx context.Context, c Component, flags, packages []string, say func(string)) (int,
	error) {
	var out strings.Builder
	fetched := 0
	err := t.run(ctx, c.pin.dir, c.Build.Cgo, &out, func(line string) {
		if strings.HasPrefix(line, "go: downloading") {
			fetched++
			say(fmt.Sprintf("downloading modules, %d so far", fetched))
		}
	}, "go", slices.Concat([]string{"list", "-deps", "-f={{.ImportPath}}"}, flags, packages)...)
	return strings.Count(out.String(), "\n"), err
}

// combine copies the commands of a program into importable packages and generates a main package that calls them. It
// adds the files to overlay, so that the go command sees them inside the component's module, and returns the import
// path of the main package.
func (t toolchain) combine(ctx context.Context, c Component, prog Program, dir string,
	overlay map[string]string) (string, error) {
	m, err := t.output(ctx, c.pin.dir, "go", "list", "-m", "-modfile="+c.pin.mod)
	if err != nil {
		return "", err
	}
	below := path.Join(strings.TrimSpace(string(m)), "generated", prog.Name)
	place := func(name string, content []byte) error {
		file := filepath.Join(dir, "generated", prog.Name, name)
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			return err
		}
		overlay[filepath.Join(c.pin.dir, "generated", prog.Name, name)] = file
		return os.WriteFile(file, content, 0o600)
	}

	main, err := combinedSource(prog, below)
	if err != nil {
		return "", err
	}
	if err := place("main.go", main); err != nil {
		return "", err
	}

	for _, cmd := range prog.Commands {
		out, err := t.output(ctx, c.pin.dir, "go", "list", "-find", "-modfile="+c.pin.mod, "-mod=readonly",
			"-tags="+strings.Join(c.Build.Tags, ","),
			"-f={{.Dir}}{{range .GoFiles}}\n{{.}}{{end}}", cmd.Package)
		if err != nil {
			return "", err
		}

		lines := strings.Split(strings.TrimSpace(string(out)), "\n")
		missing := slices.Clone(cmd.Without)
		for _, name := range lines[1:] {
			file := filepath.Join(lines[0], name)
			source, err := os.ReadFile(file)
			if err != nil {
				return "", err
			}
			changed, found, err := importable(file, source, identifier(cmd.Name), cmd.Without)
			if err != nil {
				return "", fmt.Errorf("combining %s into %s: %w", cmd.Package, prog.Name, err)
			}
			missing = slices.DeleteFunc(missing, func(i string) bool { return slices.Contains(found, i) })
			if err := place(filepath.Join(identifier(cmd.Name), name), changed); err != nil {
				return "", err
			}
		}

		if len(missing) > 0 {
			return "", fmt.Errorf("%s: %s no longer imports %s: remove it from \"without\"",
				filepath.Join(c.dir, "component.yaml"), cmd.Package, strings.Join(missing, ", "))
		}
	}
	return below, nil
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

// checkVersions runs each of a component's binaries and verifies that it reports the component's version.
func (t toolchain) checkVersions(ctx context.Context, c Component, built map[string]string, dir string) error {
	// Match the whole version number: 1.37.1 must not match 1.37.10.
	number := regexp.MustCompile(`(^|[^0-9.])` + regexp.QuoteMeta(c.expand("${number}")) + `($|[^0-9.])`)
	for _, p := range c.Programs {
		commands := p.Commands
		if len(commands) == 0 {
			commands = []Command{{Name: p.Name, Version: p.Version, NoVersion: p.NoVersion}}
		}

		for _, cmd := range commands {
			if cmd.NoVersion {
				continue
			}
			link := filepath.Join(dir, cmd.Name)
			if err := os.Symlink(built[p.Name], link); err != nil {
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
			if !number.Match(out) {
				return fmt.Errorf("%s was built as %s, but %s %s printed: %s", c.name, c.version.Version, cmd.Name,
					strings.Join(cmd.Version, " "), lastLine(out))
			}
		}
	}
	return nil
}

func lastLine(out []byte) string {
	lines := strings.Split(strings.TrimSpace(string(out)), "\n")
	return lines[len(lines)-1]
}

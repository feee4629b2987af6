package build

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/kubewright/kubewright/internal/base/child"
)

// toolchain runs the go command and a C compiler in a controlled environment, so that the user's own settings cannot
// affect the result.
type toolchain struct {
	goos, goarch string
	version      string            // "go1.27.5"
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
// enough for all components, so that the go command can download it before the build starts.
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

	// A missing C compiler is not an error here, because only some components need one.
	if out, err := exec.CommandContext(ctx, t.compiler(), "--version").Output(); err == nil {
		t.cc, _, _ = strings.Cut(string(out), "\n")
	}
	return t, ctx.Err()
}

// isCompilerSetting reports whether an environment variable, given as NAME=value, configures the go command, the C
// compiler or their locale. The settings of Go's garbage collector do not count, because they affect only the
// compiler's speed and memory.
func isCompilerSetting(variable string) bool {
	name, _, _ := strings.Cut(variable, "=")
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
}

// env returns the environment for the go command and the C compiler. It drops the user's compiler settings, so that
// they cannot affect the result. It then adds back t.settings, which only locate caches and module sources.
func (t toolchain) env(cgo bool) []string {
	env := slices.DeleteFunc(os.Environ(), isCompilerSetting)

	cgoEnabled := "0"
	if cgo {
		cgoEnabled = "1"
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
	return append(env, "GOENV=off", "GOTOOLCHAIN="+toolchain, "GOOS="+t.goos, "GOARCH="+t.goarch,
		"CGO_ENABLED="+cgoEnabled, "LC_ALL=C")
}

// output runs a command in a directory and returns its standard output.
func (t toolchain) output(ctx context.Context, dir, name string, args ...string) ([]byte, error) {
	var out strings.Builder
	err := t.run(ctx, dir, false, &out, noStderrCallback, name, args...)
	return []byte(out.String()), err
}

// noStderrCallback is the onStderrLine argument of toolchain.run for callers that do not need the lines.
var noStderrCallback func(string)

// run runs a command in dir and passes each line of its standard error to onStderrLine, which may be nil. If the
// command fails, the error includes the last of those lines. Cancelling ctx also stops the command's child processes.
func (t toolchain) run(ctx context.Context, dir string, cgo bool, stdout io.Writer, onStderrLine func(string),
	name string, args ...string) error {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir = dir
	cmd.Env = t.env(cgo)
	cmd.Stdout = stdout
	// child.Run starts the command in its own process group, so Ctrl-C reaches it only through ctx. The negative PID
	// signals the whole group, which includes the compilers that the command has started.
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) }
	cmd.WaitDelay = 10 * time.Second

	stderr, w := io.Pipe()
	cmd.Stderr = w
	const maxLines = 30
	var lastLines []string
	stderrDone := make(chan struct{})
	go func() {
		defer close(stderrDone)
		lines := bufio.NewScanner(stderr)
		lines.Buffer(nil, 1<<20)
		for lines.Scan() {
			lastLines = append(lastLines, lines.Text())
			if len(lastLines) > maxLines {
				lastLines = lastLines[1:]
			}
			if onStderrLine != nil {
				onStderrLine(lines.Text())
			}
		}
		_, _ = io.Copy(io.Discard, stderr) // if a line was too long to scan, the command must not block
	}()

	err := child.Run(cmd)
	_ = w.Close()
	<-stderrDone
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err != nil {
		return explain(fmt.Errorf("%s %s: %w", name, args[0], err), lastLines)
	}
	return nil
}

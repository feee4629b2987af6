// Package e2e tests user workflows with the real program on local machines. It needs root and the Debian packages that
// `make test-e2e` installs. See docs/development/writing-tests.md.
package e2e

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kubewright/kubewright/internal/machines"
	"github.com/kubewright/kubewright/test/e2e/testlog"
)

var (
	keep  = flag.Bool("keep", false, "keep the machines of a failed test, and print how to reach them")
	vmAll = flag.Bool("vm-all", false,
		"in the virtual machine, run every test whose result could differ there, with the usual number of machines")

	journals = flag.String("journals", "../../bin/journals", "directory for the journals of a failed test's machines")

	chaos = flag.Duration("chaos", 10*time.Minute, "how long TestChaos injects faults")
	seed  = flag.Uint64("seed", 0, "repeat the faults and kills of an earlier run; 0 picks a new seed")

	// kubewright is the program under test.
	kubewright string
)

func TestMain(m *testing.M) {
	flag.Parse()
	if os.Getenv(supervisedEnv) != "" {
		kubewright = os.Getenv("KUBEWRIGHT")
		os.Exit(m.Run())
	}
	if err := buildAndSupervise(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func buildAndSupervise() error {
	if os.Geteuid() != 0 {
		return errors.New("the end-to-end tests create machines and need root: sudo make test-e2e")
	}

	// KUBEWRIGHT is set when the tests run on a computer without Go.
	kubewright = os.Getenv("KUBEWRIGHT")
	if kubewright == "" {
		dir, err := os.MkdirTemp("", "kubewright-e2e-")
		if err != nil {
			return err
		}
		defer func() { _ = os.RemoveAll(dir) }()
		kubewright = filepath.Join(dir, "kubewright")
		if err := runMake("build", "BIN="+dir); err != nil {
			return err
		}
	}
	return supervise()
}

// runMake runs make in the root of the repository. Unlike go build, it embeds the agent as users get it.
func runMake(args ...string) error {
	if out, err := exec.Command("make", append([]string{"-C", "../.."}, args...)...).CombinedOutput(); err != nil {
		return fmt.Errorf("make %s: %w\n%s", strings.Join(args, " "), err, out)
	}
	return nil
}

// buildQuick builds the kubewright with shorter waits, and returns its path.
func buildQuick(t testing.TB) string {
	t.Helper()
	dir := t.TempDir()
	if err := runMake("build-quick", "BIN="+dir); err != nil {
		t.Fatal(err)
	}
	return filepath.Join(dir, "kubewright-quick")
}

// The agent that "make build" embeds, and the overlay with which go build embeds it.
const (
	agentFile    = "../../bin/agents/linux-" + runtime.GOARCH
	agentOverlay = "../../bin/agents/overlay-" + runtime.GOARCH + ".json"
)

// buildAgent builds agentFile and agentOverlay, and returns the absolute path of agentFile.
func buildAgent(t testing.TB) string {
	t.Helper()
	if err := runMake("agents"); err != nil {
		t.Fatal(err)
	}
	path, err := filepath.Abs(agentFile)
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// noDWARF is one of the Makefile's COMPILE_FLAGS. Without it, go compiles all packages again.
const noDWARF = "-gcflags=all=-dwarf=false"

// buildProgram builds a Go main package with additional build flags, and returns the path of the program.
func buildProgram(t testing.TB, pkg string, flags ...string) string {
	t.Helper()
	program := filepath.Join(t.TempDir(), filepath.Base(pkg))
	build := exec.Command("go",
		slices.Concat([]string{"build", "-trimpath", noDWARF, "-ldflags=-s -w", "-o", program}, flags,
			[]string{pkg})...)
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("building %s: %v\n%s", pkg, err, out)
	}
	return program
}

// output holds the output and exit code of a command.
type output struct {
	stdout, stderr string
	code           int
}

// lastError returns the program's final error. Earlier output is excluded, because it may quote other errors.
func (o output) lastError() string {
	i := strings.LastIndex("\n"+o.stderr, "\nError: ")
	if i < 0 {
		return ""
	}
	return o.stderr[i:]
}

// run runs a program and waits for it to exit.
func run(t testing.TB, name string, args ...string) output {
	t.Helper()
	return runWith(t, "", name, args...)
}

func runWith(t testing.TB, stdin, name string, args ...string) output {
	t.Helper()
	cmd := exec.Command(name, args...)
	cmd.Stdin = strings.NewReader(stdin)
	var stdout, stderr bytes.Buffer
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	err := cmd.Run()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		t.Fatalf("running %s %s: %v", name, strings.Join(args, " "), err)
	}
	return output{stdout.String(), stderr.String(), cmd.ProcessState.ExitCode()}
}

// must is like run, but fails the test unless the program succeeds. It returns the standard output.
func must(t testing.TB, name string, args ...string) string {
	t.Helper()
	o := run(t, name, args...)
	if o.code != 0 {
		t.Fatalf("%s %s: exit code %d\n%s%s", filepath.Base(name), strings.Join(args, " "), o.code, o.stdout, o.stderr)
	}
	return o.stdout
}

// hangs is a timeout so long that only a hang can exceed it, even on a slow or busy computer.
const hangs = 10 * time.Minute

// fixture is a test's set of machines, controlled both through the program and through the library.
type fixture struct {
	*machines.Set
	ran *commandLog
}

// newFixture creates an empty set of machines that is removed when the test ends. The packages are installed on
// machines that the fixture's methods create or reset, but not on those that the program does.
func newFixture(t testing.TB, name string, packages ...string) fixture {
	t.Helper()
	name = setName(name, os.Getpid())
	set, err := machines.Open(machines.Config{Name: name, Program: kubewright, Packages: packages,
		Progress: func(machine, message string) { testlog.Print(t, machine, message) }})
	if err != nil {
		t.Fatal(err)
	}

	f := fixture{set, &commandLog{}}
	t.Cleanup(func() {
		set.Close()
		if err := tearDown(t.Output(), name, t.Failed()); err != nil {
			t.Error(err)
		}
	})
	return f
}

// network returns the path of the file that holds the set's network namespace.
func (f fixture) network() string { return filepath.Join(filepath.Dir(f.SSHConfig()), "network") }

// machines runs "kubewright machines …" on the set.
func (f fixture) machines(t testing.TB, args ...string) string {
	t.Helper()
	start := time.Now()
	out := must(t, kubewright, append([]string{"machines", "--set", f.Name()}, args...)...)
	f.ran.add(append([]string{"machines"}, args...)...)
	testlog.Printf(t, "%5.1fs  machines %s", time.Since(start).Seconds(), strings.Join(args, " "))
	return out
}

// on runs a shell command as root on a machine; it must succeed.
func (f fixture) on(t testing.TB, machine, command string) string {
	t.Helper()
	start := time.Now()
	r := f.try(t, machine, command)
	testlog.Printf(t, "%5.1fs  on %s: %.60q", time.Since(start).Seconds(), machine, command)
	if r.ExitCode != 0 {
		t.Fatalf("on %s: %s: exit code %d\n%s%s", machine, command, r.ExitCode, r.Stdout, r.Stderr)
	}
	return strings.TrimSpace(r.Stdout)
}

// try runs a shell command as root on a machine, and returns its result even if it fails.
func (f fixture) try(t testing.TB, machine, command string) machines.Result {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), hangs)
	defer cancel()
	r, err := f.Run(ctx, machine, command)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// wait waits until holds returns no error.
func wait(t testing.TB, what string, holds func(context.Context) error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), hangs)
	defer cancel()
	if err := machines.Wait(ctx, what, holds); err != nil {
		t.Fatal(err)
	}
}

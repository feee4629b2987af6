package cli

import (
	"fmt"
	"strings"
	"testing"
)

// runOn runs a command line as on a workstation with the given operating system, and returns its output.
func runOn(t *testing.T, goos, args string) (string, error) {
	t.Helper()
	var out strings.Builder
	root := newRoot(dependencies{goos: goos})
	root.SetArgs(strings.Fields(args))
	root.SetOut(&out)
	root.SetErr(&out)
	err := root.ExecuteContext(t.Context())
	return out.String(), err
}

// Each command line is invalid in a way that only the command itself detects, so that nothing runs on Linux either.
func TestCommandsThatNeedLinux(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, c := range []struct{ command, args, onLinux, instead string }{
		{"machines up", "--set Bad", "invalid set name", "Debian virtual machine"},
		{"machines ssh", "--set Bad m1", "invalid set name", "Debian virtual machine"},
		{"init --from-machines", "--set Bad", "invalid set name", "Debian virtual machine"},
		{"bundle build", "--store store --distro missing --output yaml", "expected text or json", "bundle pull"},
	} {
		t.Run(c.command, func(t *testing.T) {
			line := c.command + " " + c.args
			if _, err := runOn(t, "linux", line); !strings.Contains(fmt.Sprint(err), c.onLinux) {
				t.Errorf("on Linux: %v; want %q", err, c.onLinux)
			}
			_, err := runOn(t, "darwin", line)

			want := `"kubewright ` + c.command + `" needs Linux, but this computer runs macOS. `
			if text := fmt.Sprint(err); !strings.HasPrefix(text, want) || !strings.Contains(text, c.instead) ||
				exitCode(err) != exitFailed {
				t.Errorf("on macOS: %v; want %q and %q", err, want, c.instead)
			}
			if help, err := runOn(t, "darwin", c.command+" --help"); err != nil ||
				!strings.Contains(help, "kubewright "+c.command) {
				t.Errorf("help on macOS: %q, %v", help, err)
			}
		})
	}
}

func TestOtherCommandsRunOnMacOS(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("XDG_DATA_HOME", t.TempDir())
	for _, line := range []string{"init admin@192.0.2.11", "validate", "bundle list --store store"} {
		if out, err := runOn(t, "darwin", line); err != nil {
			t.Errorf("%s on macOS returned %v; want success. Output:\n%s", line, err, out)
		}
	}
}

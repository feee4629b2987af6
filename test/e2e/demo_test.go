package e2e

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

// TestDemo runs "make demo", and then every command that it suggests, as a user would: in one shell, on a terminal.
func TestDemo(t *testing.T) {
	f := newFixture(t, "demo")
	cmd := exec.Command("make", "-C", "../..", "demo")
	cmd.Env = append(os.Environ(), "DEMO_SET="+f.Name(), "DEMO_DIR="+t.TempDir())
	said, err := cmd.CombinedOutput()
	_, hints, up := strings.Cut(string(said), "The cluster is up. Try:\n")
	if err != nil || !up {
		t.Fatalf("make demo: %v\n%s", err, said)
	}
	exports := ""
	ran := 0
	for hint := range strings.Lines(hints) {
		hint = strings.TrimSpace(hint)
		switch {
		case strings.HasPrefix(hint, "make"): // make's "Leaving directory" message
			continue
		case strings.HasPrefix(hint, "export "):
			exports = hint + "; "
			continue
		}
		answer := ""
		switch {
		case strings.Contains(hint, " ssh "):
			answer = "exit\n"
		case strings.Contains(hint, " reset "):
			answer = "y\n"
		}
		// script(1) provides the terminal.
		shell := exec.Command("script", "--quiet", "--return", "--command", exports+hint, "/dev/null")
		shell.Dir, shell.Stdin = "../..", strings.NewReader(answer)
		out, err := shell.CombinedOutput()
		if err != nil {
			t.Errorf("suggested command %q: %v\n%s", hint, err, out)
		}
		t.Logf("%s\n%s", hint, out)
		ran++
	}
	if exports == "" || ran < 8 {
		t.Errorf("ran only %d suggested commands, with exports %q:\n%s", ran, exports, hints)
	}
}

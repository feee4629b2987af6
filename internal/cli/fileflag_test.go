package cli

import (
	"os"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// Every command that reads the cluster file accepts -f and --file. The file does not exist, so no host is contacted.
func TestFileFlag(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, line := range []string{
		"apply", "authorize", "backup now", "backup list", "backup show", "backup test", "backup get", "backup open",
		"backup recover a/b --yes", "bundle push", "certificates", "certificates rotate --all", "check", "doctor",
		"endpoint config", "etcd recover --from a --yes --cluster a", "explain", "join-command", "kubeconfig",
		"logs a b", "network routes", "node add a b", "node list", "node drain a", "plan",
		"recover-config --last-healthy", "reset --all", "restore a --yes --cluster a", "status", "support-bundle",
		"validate", "access list", "access revoke a",
	} {
		for _, flag := range []string{"-f", "--file"} {
			want := "open other.yaml: no such file"
			if line == "logs a b" && flag == "-f" { // For "kubewright logs", -f means --follow.
				want = "accepts 2 arg(s), received 3"
			}
			_, err := runCLI(append(strings.Fields(line), flag, "other.yaml")...)
			if exitCode(err) != exitUsage || !strings.Contains(err.Error(), want) {
				t.Errorf("%s %s other.yaml: %v", line, flag, err)
			}
		}
	}

	for line, want := range map[string]string{
		"apply a.yaml -f b.yaml": "a.yaml and --file b.yaml", "import a.yaml --out b.yaml": "a.yaml: no such file",
		"import source a.yaml --out b.yaml": "a.yaml and --out b.yaml",
	} {
		if _, err := runCLI(strings.Fields(line)...); exitCode(err) != exitUsage ||
			!strings.Contains(err.Error(), want) {
			t.Errorf("%s returned %v; want a usage error with %q", line, err, want)
		}
	}

	if err := os.WriteFile("other.yaml", []byte("name: mine\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := runCLI("explain", "name", "-f", "other.yaml"); err != nil ||
		!strings.Contains(out, "other.yaml: mine") {
		t.Errorf("explain name -f other.yaml = %q, %v; want the value from other.yaml", out, err)
	}
}

// checkLine returns the error of the checks before a command's work, and does not start that work.
func checkLine(line string) error {
	root := newRoot(dependencies{})
	walk(root, func(c *cobra.Command) {
		c.PreRunE = nil
		c.RunE = func(*cobra.Command, []string) error { return nil }
	})
	root.SetArgs(strings.Fields(line))
	return root.Execute()
}

// linesWithFlag returns a command line with enough arguments for each command that has a flag.
func linesWithFlag(t *testing.T, flag string) (lines []string) {
	t.Helper()
	walk(newRoot(dependencies{}), func(c *cobra.Command) {
		if c.Flag(flag) == nil {
			return
		}
		line := strings.TrimPrefix(c.CommandPath(), "kubewright ")
		for _, args := range []string{"", " a", " a b", " a -- b", " --from m1"} {
			if checkLine(line+args) == nil {
				lines = append(lines, line+args)
				return
			}
		}
		t.Errorf("%s accepts none of the arguments of this test", line)
	})
	if len(lines) == 0 {
		t.Fatalf("no command has --%s", flag)
	}
	return lines
}

func TestEveryCommandRefusesARepeatedFile(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, line := range linesWithFlag(t, "file") {
		// The flags come first, because some commands pass on everything after their first argument.
		command, args, _ := strings.Cut(line+" ", " a ")
		if command != line+" " {
			args = "a " + args
		}

		err := checkLine(command + " --file x.yaml --file y.yaml " + args)
		if exitCode(err) != exitUsage || !strings.Contains(err.Error(), "--file is repeated (x.yaml, y.yaml)") {
			t.Errorf("%s with two files returned %v; want a usage error that names both", line, err)
		}
		if err := checkLine(command + " --file x.yaml --file x.yaml " + args); err != nil {
			t.Errorf("%s with the same file twice returned %v; want no error", line, err)
		}
	}

	if err := checkLine("plan --detailed-exitcode -f x.yaml -f y.yaml"); err == nil || exitCode(err) != exitFailed {
		t.Errorf("plan --detailed-exitcode with two files returned %v; want exit code 1", err)
	}
}

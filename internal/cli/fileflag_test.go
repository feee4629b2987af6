package cli

import (
	"os"
	"strings"
	"testing"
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

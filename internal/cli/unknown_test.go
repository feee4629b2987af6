package cli

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// An invalid command line does nothing, exits with 2, and suggests only valid commands.
func TestWrongCommandsLeadOn(t *testing.T) {
	t.Chdir(t.TempDir())
	for line, want := range map[string]string{
		"aply": `Did you mean "kubewright apply"?`, "paln --full": `Did you mean "kubewright plan"?`,
		"nodes": `Did you mean "kubewright node"?`, "drain w1": `Did you mean "kubewright node drain"?`,
		"rotate --all":       `Did you mean "kubewright certificates rotate"?`,
		"node drian w1":      `Did you mean "kubewright node drain"?`,
		"bundle biuld":       `Did you mean "kubewright bundle build"?`,
		"certificates rotat": `Did you mean "kubewright certificates rotate"?`,
		"certificates renew": "A timer on each host", "certificates none.yaml": "no such file",
		"supervise": "\"kubewright\"\nSee", "xyzzy": "\"kubewright\"\nSee 'kubewright --help'",
		"destroy": `"kubewright reset --all"`, "destroy --yes -f x": `"kubewright reset --all"`,
		"upgrade v1.37.3": "Set kubernetesVersion", "install": `"kubewright apply"`, "diff": `"kubewright plan"`,
		"preflight": `"kubewright check"`, "config print": "--print", "scale": "node add",
		"node delete w1": "node remove", "etcd snapshot save": `"kubewright backup now"`,
		"backup restore x": `"kubewright restore BACKUP"`,

		"plan --fulll": `Did you mean "--full"?`, "node list --ouput json": `Did you mean "--output"?`,
		"plan --detailed": `Did you mean "--detailed-exitcode"?`, "plan --xyzzy": "--xyzzy\nSee",
		"apply --dry-run": `"kubewright plan"`, "apply --yes --dry-run=server": `"kubewright plan"`,
		"reset --all --dry-run": "Without --yes", "node remove w1 --dry-run": "changes only the cluster file",
		"apply --auto-approve": "--yes skips", "apply -auto-approve": "--yes skips",
		"plan --auto-approve": "--auto-approve\nSee", "status --config x": "--file specifies",
		"status --json": "--output json", "apply --verbose": "--full shows", "apply --target w1": "--limit selects",
		"plan --out": "needs an argument",
	} {
		out, err := runCLI(strings.Fields(line)...)
		if exitCode(err) != exitUsage || out != "" || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %s%v; want %s", line, out, err, want)
			continue
		}
		for _, m := range regexp.MustCompile(`"kubewright ([^"]+)"`).FindAllStringSubmatch(err.Error(), -1) {
			if err := accepts(strings.Fields(m[1]), false); err != nil {
				t.Errorf("%s suggests %s, which is invalid: %v", line, m[0], err)
			}
		}
	}
}

func TestFileNamedLikeACommand(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.WriteFile("rotat", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := runCLI("certificates", "rotat"); err == nil || !strings.Contains(err.Error(), "the file is empty") {
		t.Error(err)
	}
}

func TestVersionFlag(t *testing.T) {
	want, _ := runCLI("version")
	if got, err := runCLI("--version"); err != nil || got != want || !strings.HasPrefix(got, "kubewright ") {
		t.Errorf("--version = %q, %v; want %q, starting with the program name", got, err, want)
	}
}

func TestHelpForAnUnknownCommandFails(t *testing.T) {
	for topic, want := range map[string]string{"revoke": `unknown command "revoke"`, "destroy": "reset --all",
		"node drian": `"kubewright node drain"`} {
		_, err := runCLI(strings.Fields("help " + topic)...)
		if exitCode(err) != exitUsage || !strings.Contains(err.Error(), want) {
			t.Errorf("help %s: got %v, want a usage error with %q", topic, err, want)
		}
	}
}

package cli

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// programs lists the other programs that examples in the manual may call.
var programs = []string{"apt-get", "cd", "cp", "crictl", "curl", "export", "git", "journalctl", "jq", "kubeadm",
	"kubectl", "make", "mv", "rm", "scp", "sha256sum", "ssh", "ssh-keygen", "systemctl", "systemd-machine-id-setup",
	"tofu"}

// isKubewright reports whether a shell word invokes kubewright.
func isKubewright(word string) bool { return word == "kubewright" || word == "bin/kubewright" }

// scripts returns a page's "sh" code blocks and its indented lines that call kubewright. Each script runs in its own
// directory.
func (p page) scripts() []fencedCode {
	var list []fencedCode
	for _, c := range p.fenced {
		if c.language == "sh" {
			list = append(list, c)
		}
	}
	for _, l := range p.indented {
		if first, _, _ := strings.Cut(l.text, " "); isKubewright(first) {
			list = append(list, fencedCode{l.line, "sh", l.text})
		}
	}
	return list
}

// accepts returns an error if a command line has an unknown command or flag. If arguments is true, it also validates
// positional arguments and required flags.
func accepts(words []string, arguments bool) error {
	root := newRoot(dependencies{})
	root.InitDefaultHelpCmd()
	root.InitDefaultCompletionCmd(words...)
	c, rest, err := root.Find(words)
	if err != nil {
		return err
	}
	c.InitDefaultHelpFlag()

	if err := c.ParseFlags(rest); err != nil {
		return err
	}
	if !arguments && c != root {
		return nil
	}
	if err := c.ValidateArgs(c.Flags().Args()); err != nil {
		return err
	}
	if c == root && len(c.Flags().Args()) > 0 {
		return fmt.Errorf("unknown command %s", c.Flags().Arg(0))
	}
	return errors.Join(c.ValidateRequiredFlags(), c.ValidateFlagGroups())
}

// needsNoMachines reports whether a command line works without hosts, bundles or earlier runs.
func needsNoMachines(words []string) bool {
	line := strings.Join(words, " ") + " "
	switch {
	case len(words) == 0, slices.Contains(words, "--help"):
		return true
	case strings.HasPrefix(line, "runs show "), slices.Contains(words, "--from-machines"),
		slices.Contains(words, "--look"), slices.Contains(words, "--running"),
		slices.Contains(words, "--record-signer"):
		return false
	}
	return slices.ContainsFunc([]string{"backup key", "bundle list", "completion", "endpoint config", "explain", "help",
		"import", "init", "node add", "node remove", "node replace", "runs", "schema", "size", "validate", "version"},
		func(command string) bool { return strings.HasPrefix(line, command+" ") })
}

// Every command in the manual is valid. Those that need no machines are executed here; TestCluster in test/e2e checks
// that every command has an end-to-end run.
func TestDocumentedCommands(t *testing.T) {
	example := exampleFile(t)
	sources, err := filepath.Abs("../config/importer/testdata")
	if err != nil {
		t.Fatal(err)
	}

	home := t.TempDir()
	for name, dir := range map[string]string{"HOME": "", "XDG_DATA_HOME": "data", "XDG_STATE_HOME": "state",
		"XDG_CONFIG_HOME": "config"} {
		t.Setenv(name, filepath.Join(home, dir))
	}

	ran := 0
	for _, p := range pages(t) {
		for _, s := range p.scripts() {
			commands, err := shellCommands(s.text, s.line)
			if err != nil {
				t.Errorf("%s: %v", p.path, err)
			}

			t.Run(fmt.Sprintf("%s:%d", p.path, s.line), func(t *testing.T) {
				t.Chdir(t.TempDir())
				for _, c := range commands {
					if !isKubewright(c.words[0]) {
						if assignment.MatchString(c.words[0]) || strings.HasPrefix(c.words[0], "$") {
							continue // an assignment, or a command stored in a variable
						}
						if !slices.Contains(programs, c.words[0]) {
							t.Errorf("line %d: %s is not in the list of allowed programs", c.line, c.words[0])
						}
						continue
					}

					words := c.words[1:]
					if err := accepts(words, true); err != nil {
						t.Errorf("line %d: kubewright %s: %v", c.line, strings.Join(words, " "), err)
						continue
					}

					if len(words) > 1 && words[0] == "import" { // use the importer's sample file of that name
						if found, _ := filepath.Glob(filepath.Join(sources, "*", words[1])); found != nil {
							words[1] = found[0]
						}
					}
					if needsNoMachines(words) {
						ran++
						execute(t, c, words, example)
					}
				}
			})
		}

		for _, s := range p.spans() {
			if words := strings.Fields(s.text); len(words) > 1 && isKubewright(words[0]) {
				if err := accepts(words[1:], false); err != nil {
					t.Errorf("%s:%d: the command %q is not accepted: %v", p.path, s.line, s.text, err)
				}
			}
		}
	}

	if ran < 10 {
		t.Errorf("only %d commands were run", ran)
	}
}

// execute runs a command that needs no machines. If the command reads a cluster file that does not exist yet, execute
// first writes example to that file.
func execute(t *testing.T, c shellCommand, words []string, example string) {
	t.Helper()
	if slices.Contains([]string{"endpoint", "node", "validate"}, words[0]) {
		file := "cluster.yaml"
		if words[0] == "validate" && len(words) > 1 && !strings.HasPrefix(words[1], "-") {
			file = words[1]
		}
		if _, err := os.Stat(file); errors.Is(err, fs.ErrNotExist) {
			if err := os.WriteFile(file, []byte(example), 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}

	out, err := runCLI(words...)
	if err != nil {
		t.Errorf("line %d: kubewright %s: %v\n%s", c.line, strings.Join(words, " "), err, out)
	}
	if c.output != "" {
		if err := os.WriteFile(c.output, []byte(out), 0o600); err != nil {
			t.Error(err)
		}
	}
}

func TestAccepts(t *testing.T) {
	for words, wrong := range map[string]bool{
		"":                                      false,
		"--help":                                false,
		"help machines up":                      false,
		"completion bash":                       false,
		"plan prod.yaml --full":                 false,
		"machines ssh m1 -- uname -a":           false,
		"kubeconfig --merge -o x":               true, // mutually exclusive flags
		"plan a b":                              true,
		"plan --fulll":                          true,
		"bogus":                                 true,
		"machines bogus":                        true,
		"machines kill":                         true,
		"bundle import":                         true,
		"apply --yes --output json prod.yaml":   false,
		"bundle unpack v1.37.1 programs /tmp/x": false,
	} {
		if err := accepts(strings.Fields(words), true); (err != nil) != wrong {
			t.Errorf("kubewright %s: %v", words, err)
		}
	}

	if err := accepts([]string{"bundle", "import"}, false); err != nil {
		t.Errorf("without its arguments: %v", err)
	}
}

package cli

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// needNothing lists the commands that work without machines, whose examples in the manual are executed. A command line
// belongs to the longest matching prefix in this list or in needMachines.
var needNothing = []string{"backup key", "bundle list", "completion", "endpoint config", "explain", "help", "import",
	"init", "node add", "node remove", "node replace", "runs", "schema", "size", "validate", "version"}

// needMachines lists all other commands, each with the test in test/e2e that runs it.
var needMachines = []struct{ command, test string }{
	{"apply", "TestCluster"},
	{"authorize", "TestAuthorize"},
	{"backup get", "TestBackups"},
	{"backup list", "TestBackups"},
	{"backup now", "TestBackups"},
	{"backup open", "TestBackups"},
	{"backup recover", "TestBackups"},
	{"backup show", "TestBackups"},
	{"backup test", "TestBackups"},
	{"bundle build", "TestBundles"},
	{"bundle export", "TestExportedBundle"},
	{"bundle import", "TestExportedBundle"},
	{"bundle prune", "TestExportedBundle"},
	{"bundle push", "TestThirdReference"},
	{"bundle pull", "TestPulledBundle"},
	{"bundle show", "TestBundles"},
	{"bundle unpack", "TestBundles"},
	{"bundle verify", "TestBundles"},
	{"certificates", "TestRotation"},
	{"check", "TestCluster"},
	{"doctor", "TestCluster"},
	{"etcd recover", "TestMembersComeAndGo"},
	{"init --from-machines", "TestCluster"},
	{"init --look", "TestCluster"},
	{"join-command", "TestCluster"},
	{"kubeconfig", "TestCluster"},
	{"logs", "TestCluster"},
	{"machines cut", "TestMachines"},
	{"machines down", "TestMachines"},
	{"machines heal", "TestMachines"},
	{"machines kill", "TestMachines"},
	{"machines limit", "TestMachines"},
	{"machines list", "TestMachines"},
	{"machines reset", "TestMachines"},
	{"machines restart", "TestMachines"},
	{"machines ssh", "TestMachines"},
	{"machines start", "TestMachines"},
	{"machines stop", "TestMachines"},
	{"machines up", "TestMachines"},
	{"network routes", "TestCluster"},
	{"node cordon", "TestCluster"},
	{"node drain", "TestCluster"},
	{"node list", "TestCluster"},
	{"node uncordon", "TestCluster"},
	{"plan", "TestCluster"},
	{"recover-config", "TestMembersComeAndGo"},
	{"recover-config --last-healthy", "TestBadSettings"},
	{"reset", "TestApply"},
	{"restore", "TestBackups"},
	{"runs show", "TestApply"},
	{"status", "TestCluster"},
	{"support-bundle", "TestCluster"},
}

// programs lists the other programs that examples in the manual may call.
var programs = []string{"apt-get", "cd", "cp", "crictl", "export", "git", "journalctl", "jq", "kubeadm", "kubectl",
	"make", "mv", "rm", "scp", "sha256sum", "ssh", "ssh-keygen", "systemctl", "systemd-machine-id-setup"}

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
	root := newRoot(nil)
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

// group classifies a command line. It reports whether the command runs without machines, which end-to-end test runs it
// otherwise, and whether it is listed at all.
func group(words []string) (runs bool, test string, known bool) {
	longest := 0
	consider := func(command, t string) {
		begin := strings.Fields(command)
		if len(begin) > longest && len(words) >= len(begin) && slices.Equal(words[:len(begin)], begin) {
			longest, runs, test, known = len(begin), t == "", t, true
		}
	}
	for _, command := range needNothing {
		consider(command, "")
	}
	for _, c := range needMachines {
		consider(c.command, c.test)
	}
	if len(words) == 0 || slices.Contains(words, "--help") {
		return true, "", true
	}
	return runs, test, known
}

// Every command in the manual is valid. Commands that need no machines are executed, and each of the others has an
// end-to-end test.
func TestDocumentedCommands(t *testing.T) {
	example := exampleFile(t)
	sources, err := filepath.Abs("../importer/testdata")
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
					switch runs, _, known := group(words); {
					case !known:
						t.Errorf("line %d: kubewright %s is in neither needNothing nor needMachines",
							c.line, strings.Join(words, " "))
					case runs:
						ran++
						execute(t, c, words, example)
					}
				}
			})
		}
		for _, s := range p.spans() {
			if words := strings.Fields(s.text); len(words) > 1 && isKubewright(words[0]) {
				if err := accepts(words[1:], false); err != nil {
					t.Errorf("%s:%d: %s: %v", p.path, s.line, s.text, err)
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

func TestGroup(t *testing.T) {
	for words, want := range map[string]string{
		"init --hosts 10.0.0.1": "", "init --from-machines": "TestCluster", "runs": "", "runs show": "TestApply",
		"machines up --help": "", "bundle list": "", "plan": "TestCluster", "bundle": "unknown",
	} {
		runs, test, known := group(strings.Fields(words))
		if !known {
			test = "unknown"
		}
		if test != want || runs != (want == "") {
			t.Errorf("%s: %t, %q, %t", words, runs, test, known)
		}
	}
}

// Each test in needMachines exists and mentions its command in a string literal, either directly or in a function that
// it calls.
func TestEndToEndTestsRunDocumentedCommands(t *testing.T) {
	files, err := filepath.Glob(repository + "/test/e2e/*_test.go")
	if err != nil || len(files) == 0 {
		t.Fatalf("there are no end-to-end tests: %v", err)
	}
	// For each function: the identifiers that it uses, and the words in its string literals.
	names, texts := map[string][]string{}, map[string][]string{}
	for _, file := range files {
		f, err := parser.ParseFile(token.NewFileSet(), file, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		for _, d := range f.Decls {
			d, ok := d.(*ast.FuncDecl)
			if !ok {
				continue
			}
			ast.Inspect(d, func(n ast.Node) bool {
				switch n := n.(type) {
				case *ast.Ident:
					names[d.Name.Name] = append(names[d.Name.Name], n.Name)
				case *ast.BasicLit:
					if s, err := strconv.Unquote(n.Value); err == nil {
						texts[d.Name.Name] = append(texts[d.Name.Name], strings.Fields(s)...)
					}
				}
				return true
			})
		}
	}
	for _, c := range needMachines {
		if texts[c.test] == nil {
			t.Errorf("%s is listed for kubewright %s but does not exist", c.test, c.command)
			continue
		}
		words := strings.Fields(c.command)
		word := words[len(words)-1]
		seen := map[string]bool{}
		var mentions func(function string) bool
		mentions = func(function string) bool {
			if seen[function] {
				return false
			}
			seen[function] = true
			return slices.Contains(texts[function], word) ||
				slices.ContainsFunc(names[function], func(n string) bool { return texts[n] != nil && mentions(n) })
		}
		if !mentions(c.test) {
			t.Errorf("%s is listed for kubewright %s but does not mention it", c.test, c.command)
		}
		if err := accepts(words, false); err != nil {
			t.Errorf("%s is listed for kubewright %s: %v", c.test, c.command, err)
		}
	}
}

// Every visible command is in needNothing or needMachines, so that the manual can use it in examples.
func TestEveryCommandIsInAGroup(t *testing.T) {
	var visit func(c *cobra.Command, words []string)
	visit = func(c *cobra.Command, words []string) {
		for _, sub := range c.Commands() {
			if !sub.Hidden {
				visit(sub, append(slices.Clone(words), sub.Name()))
			}
		}
		if _, _, known := group(words); !known && !c.HasSubCommands() {
			t.Errorf("kubewright %s is in neither needNothing nor needMachines", strings.Join(words, " "))
		}
	}
	visit(newRoot(nil), nil)
}

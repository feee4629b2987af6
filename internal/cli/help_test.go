package cli

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/kubewright/kubewright/api/v1alpha1"
	"github.com/kubewright/kubewright/internal/bundle/build"
)

// Help fits in 80 columns, does not refer to docs/ (which is not installed with the program), and uses only
// documentation addresses, so that a copied example cannot reach a real machine.
func TestHelp(t *testing.T) {
	t.Setenv("XDG_DATA_HOME", "/data") // Help shows the default store, whose path cannot be wrapped.
	addresses := regexp.MustCompile(`\b\d+\.\d+\.\d+\.[\d[]`)
	harmless := regexp.MustCompile(`^(192\.0\.2|198\.51\.100|203\.0\.113)\.|^198\.18\.0\.0`)
	root := newRoot(dependencies{})
	root.InitDefaultCompletionCmd()
	walk(root, func(c *cobra.Command) {
		text, err := runCLI(append([]string{"help"}, strings.Fields(c.CommandPath())[1:]...)...)
		if err != nil || (!strings.Contains(text, c.CommandPath()) && !c.Hidden) || strings.Contains(text, "\t") {
			t.Errorf("%s --help: %v\n%s", c.CommandPath(), err, text)
		}

		for line := range strings.Lines(text) {
			if n := utf8.RuneCountInString(strings.TrimSuffix(line, "\n")); n > helpColumns {
				t.Errorf("%s --help has a line of %d columns: %s", c.CommandPath(), n, line)
			}
			if strings.Contains(line, "docs/") ||
				slices.ContainsFunc(addresses.FindAllString(line, -1), func(a string) bool {
					return !harmless.MatchString(a)
				}) {
				t.Errorf("%s --help mentions docs/ or a real address: %s", c.CommandPath(), line)
			}
		}
	})
}

// The help lists every role and every optional component.
func TestHelpListsAllChoices(t *testing.T) {
	releases, err := build.Releases("")
	if err != nil {
		t.Fatal(err)
	}
	var roles []string
	for _, role := range v1alpha1.Roles {
		roles = append(roles, string(role))
	}

	for _, c := range []struct {
		command, flag string
		choices       []string
	}{
		{"node add", "role", roles},
		{"bundle build", "with", slices.Sorted(maps.Keys(releases[0].Optional))},
	} {
		command, _, err := newRoot(dependencies{}).Find(strings.Fields(c.command))
		if err != nil {
			t.Fatal(err)
		}
		usage := command.Flag(c.flag).Usage
		want := ": " + strings.Join(c.choices, ", ")
		if !strings.HasSuffix(usage, want) {
			t.Errorf("%s --%s: the usage %q does not end in %q", c.command, c.flag, usage, want)
		}
	}
}

func TestHelpLeads(t *testing.T) {
	for command, want := range map[string]string{
		"upgrade": "Set kubernetesVersion", "destroy": "kubewright reset --all", "etcd snapshot": "backup now",
	} {
		if out, err := runCLI(append(strings.Fields(command), "--help")...); err != nil ||
			!strings.Contains(out, want) || strings.Contains(out, "Usage:") {
			t.Errorf("%s --help: %v\n%s", command, err, out)
		}
	}
}

func TestHelpHasGroups(t *testing.T) {
	out, err := runCLI("--help")
	_, rest, _ := strings.Cut(out, "\nAdditional Commands:\n")
	rest, _, _ = strings.Cut(rest, "\n\n")
	var others []string
	for line := range strings.Lines(rest) {
		others = append(others, strings.Fields(line)[0])
	}
	if err != nil || !strings.Contains(out, "\nMain commands:\n  apply ") ||
		!slices.Equal(others, []string{"completion", "help", "version"}) {
		t.Errorf("ungrouped commands are %q, %v:\n%s", others, err, out)
	}
}

func TestFlagsAreSpelledAlikeInAllCommands(t *testing.T) {
	writes := regexp.MustCompile(`file to write|(write|save) .*to this .?file`)
	walk(newRoot(dependencies{}), func(c *cobra.Command) {
		c.LocalFlags().VisitAll(func(f *pflag.Flag) {
			if f.Name == "yes" && f.Shorthand != "y" {
				t.Errorf("%s has --yes without -y", c.CommandPath())
			}
			// The CA is not the result of "bundle push".
			if writes.MatchString(f.Usage) != (f.Name == "out") && f.Name != "save-ca" {
				t.Errorf("%s --%s, %q: output files, and only these, must use --out", c.CommandPath(), f.Name, f.Usage)
			}
			if f.Hidden && regexp.MustCompile(`--`+f.Name+`\b`).MatchString(c.Long+c.Example) {
				t.Errorf("the help of %s mentions the hidden flag --%s", c.CommandPath(), f.Name)
			}
		})
	})
}

package cli

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/kubewright/kubewright/internal/resource"
)

var update = flag.Bool("update", false, "regenerate the golden files")

const (
	// commandsPage is the command reference, relative to the repository's root.
	commandsPage = "docs/reference/commands.md"
	// commandsMarker separates the page's introduction from the generated part.
	commandsMarker = "<!-- From here on, this page is generated from the help: " +
		"go test ./internal/cli -run TestCommandsPage -update -->\n"
)

// The command reference matches the help texts.
func TestCommandsPage(t *testing.T) {
	file := filepath.Join(repository, commandsPage)
	content, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	introduction, _, found := strings.Cut(string(content), commandsMarker)
	if !found {
		t.Fatalf("%s has no line %q", commandsPage, commandsMarker)
	}

	want := introduction + commandsMarker + commandReference(t)
	if *update {
		if err := os.WriteFile(file, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}

	if string(content) != want {
		t.Errorf("%s is out of date; run this test with -update:\n%s", commandsPage,
			strings.Join(resource.UnmaskedDiff(string(content), want), "\n"))
	}
}

// minSharing is the number of commands from which the page describes a flag only once.
const minSharing = 2

// flagHelp holds everything that the help shows of a flag.
type flagHelp struct{ name, shorthand, usage, defaultValue string }

func helpOfFlag(f *pflag.Flag) flagHelp { return flagHelp{f.Name, f.Shorthand, f.Usage, f.DefValue} }

// sharedFlags returns the flags that many commands have. If flags of one name differ, it returns the most common one.
func sharedFlags(t *testing.T) *pflag.FlagSet {
	t.Helper()
	uses := map[flagHelp]int{}
	commonest := map[string]*pflag.Flag{}
	count := func(f *pflag.Flag) {
		if f.Hidden {
			return
		}
		uses[helpOfFlag(f)]++
		if other := commonest[f.Name]; other == nil || uses[helpOfFlag(f)] > uses[helpOfFlag(other)] {
			commonest[f.Name] = f
		}
	}
	walk(portableCommand(t, nil), func(c *cobra.Command) {
		if c.IsAvailableCommand() {
			c.LocalFlags().VisitAll(count)
			c.InheritedFlags().VisitAll(count)
		}
	})

	shared := pflag.NewFlagSet("shared", pflag.ContinueOnError)
	for _, f := range commonest {
		if uses[helpOfFlag(f)] >= minSharing {
			shared.AddFlag(f)
		}
	}
	return shared
}

// commandReference returns a table of the top-level commands, the shared flags, and the help of every visible command.
func commandReference(t *testing.T) string {
	t.Helper()
	var table, sections strings.Builder
	table.WriteString("\n| Command | Description |\n| --- | --- |\n")
	shared := sharedFlags(t)
	hideBooleanValues(shared)
	fmt.Fprintf(&sections, "\n## Shared flags\n\n```text\n%s```\n", shared.FlagUsagesWrapped(80))

	var visit func(c *cobra.Command)
	visit = func(c *cobra.Command) {
		words := strings.Fields(c.CommandPath())
		help := shortHelp(t, words[1:], shared)
		if len(words) == 2 {
			fmt.Fprintf(&table, "| [%s](#%s) | %s |\n", c.Name(), strings.Join(words, "-"), plainMarkdown(c.Short))
		}
		heading := strings.Repeat("#", max(2, len(words)))
		fmt.Fprintf(&sections, "\n%s %s\n\n```text\n%s\n```\n", heading, c.CommandPath(), strings.TrimSpace(help))
		for _, sub := range c.Commands() {
			if sub.IsAvailableCommand() {
				visit(sub)
			}
		}
	}
	visit(newRoot(dependencies{}))
	return table.String() + sections.String()
}

// portableCommand returns a command, with placeholders for the defaults that depend on the current user.
func portableCommand(t *testing.T, command []string) *cobra.Command {
	t.Helper()
	root := newRoot(dependencies{})
	walk(root, func(c *cobra.Command) {
		if f := c.Flag("store"); f != nil {
			f.DefValue = "~/.local/share/kubewright/bundles"
		}
		if f := c.Flag("set"); f != nil {
			f.DefValue = "$USER"
		}
		if c.Name() == "kubeconfig" || c.Name() == "kubectl" {
			c.Flag("user").DefValue = "$USER"
		}
	})

	c, _, err := root.Find(command)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// shortHelp returns a command's help with only the names of its shared flags, and without what the page says elsewhere.
func shortHelp(t *testing.T, command []string, shared *pflag.FlagSet) string {
	t.Helper()
	c := portableCommand(t, command)
	if c.HasParent() {
		c.Example = firstExample(c)
	}
	c.InitDefaultHelpFlag()
	c.Flag("help").Hidden = true
	var names []string
	shared.VisitAll(func(s *pflag.Flag) {
		f := c.Flag(s.Name)
		if f != nil && !f.Hidden && helpOfFlag(f) == helpOfFlag(s) {
			f.Hidden = true
			names = append(names, "--"+f.Name)
		}
	})

	var out strings.Builder
	root := c.Root()
	root.SetOut(&out)
	root.SetArgs(append([]string{"help"}, command...))
	if err := root.Execute(); err != nil {
		t.Fatalf("help for %q: %v", command, err)
	}

	if len(names) > 0 {
		out.WriteString("\nShared flags:\n")
	}
	for line := range slices.Chunk(names, 3) {
		fmt.Fprintf(&out, "  %s\n", strings.Join(line, "  "))
	}
	help := commandLists.ReplaceAllString(out.String(), "")
	return boilerplate.ReplaceAllString(help, "$1")
}

// firstExample returns a command's first example that adds more than common arguments to its name. It ignores the
// examples of subcommands, which have their own.
func firstExample(c *cobra.Command) string {
	for _, example := range helpExample.FindAllString(c.Example, -1) {
		line := commonArguments.ReplaceAllString(strings.TrimSpace(example), "")
		isOfSubcommand := slices.ContainsFunc(c.Commands(), func(sub *cobra.Command) bool {
			return strings.HasPrefix(line+" ", sub.CommandPath()+" ")
		})
		if line != c.CommandPath() && !isOfSubcommand {
			return example
		}
	}
	return ""
}

var (
	// commandLists matches the lists of subcommands in a help text, which the page's table and headings repeat.
	commandLists = regexp.MustCompile(`(?s)\n(Main commands:.*Additional|Available) Commands:\n(  [^\n]*\n)+|` +
		`\nUse "[^"]*" for more about a command.\n`)
	// boilerplate matches what the page's introduction says for all commands. The group captures text to keep.
	boilerplate = regexp.MustCompile(`(?m) \[flags\]$|(cluster\sfile) \(default cluster\.yaml\)`)
	// helpExample matches one example, with its continuation lines, which are indented further.
	helpExample = regexp.MustCompile(`(?m)^  \S.*(\n   .*)*`)
	// commonArguments matches the arguments that choose the cluster file and the output format in examples.
	commonArguments = regexp.MustCompile(` (--output|-o) json| (--file )?prod\.yaml`)
)

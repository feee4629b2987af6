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

// sharedFlags returns the flags of apply that many other commands also have. The page describes them only once.
func sharedFlags(t *testing.T) *pflag.FlagSet {
	t.Helper()
	apply := portableCommand(t, []string{"apply"})
	shared := pflag.NewFlagSet("shared", pflag.ContinueOnError)
	for _, name := range []string{"accept-new-host-keys", "allow-older-kubewright", "file", "kubernetes",
		"lock-timeout", "output", "store", "sudo-password-command"} {
		shared.AddFlag(apply.Flag(name))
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
		if c.Name() == "kubeconfig" {
			c.Flag("user").DefValue = "$USER"
		}
	})

	c, _, err := root.Find(command)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// shortHelp returns a command's help without the --help flag, and with only the names of its shared flags.
func shortHelp(t *testing.T, command []string, shared *pflag.FlagSet) string {
	t.Helper()
	c := portableCommand(t, command)
	c.InitDefaultHelpFlag()
	c.Flag("help").Hidden = true
	var names []string
	shared.VisitAll(func(s *pflag.Flag) {
		f := c.Flag(s.Name)
		if f != nil && !f.Hidden && f.Usage == s.Usage && f.DefValue == s.DefValue && f.Shorthand == s.Shorthand {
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
	return commandLists.ReplaceAllString(out.String(), "")
}

// commandLists matches the lists of subcommands in a help text, which the page's table and headings repeat.
var commandLists = regexp.MustCompile(`(?s)\n(Main commands:.*Additional|Available) Commands:\n(  [^\n]*\n)+|` +
	`\nUse "[^"]*" for more about a command.\n`)

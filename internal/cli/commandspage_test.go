package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/resource"
)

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
			strings.Join(resource.DiffLines(string(content), want), "\n"))
	}
}

// commandReference returns a table of the top-level commands, followed by the help of every visible command.
func commandReference(t *testing.T) string {
	t.Helper()
	var table, sections strings.Builder
	table.WriteString("\n| Command | Description |\n| --- | --- |\n")
	var visit func(c *cobra.Command)
	visit = func(c *cobra.Command) {
		words := strings.Fields(c.CommandPath())
		help := portableHelp(t, words[1:])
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

// portableHelp returns a command's help, with placeholders for the defaults that depend on the current user.
func portableHelp(t *testing.T, command []string) string {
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
	var out strings.Builder
	root.SetOut(&out)
	root.SetArgs(append([]string{"help"}, command...))
	if err := root.Execute(); err != nil {
		t.Fatalf("help for %q: %v", command, err)
	}
	return out.String()
}

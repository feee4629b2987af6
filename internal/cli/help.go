package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
)

// helpColumns is the maximum width of help text.
const helpColumns = 80

// customizeHelp wraps the descriptions and flag usage of all commands to helpColumns. If the user requests help for
// another tool's command, such as "destroy", the help names the Kubewright equivalent.
func customizeHelp(root *cobra.Command) {
	usage := root.UsageTemplate()
	root.SetUsageTemplate(strings.NewReplacer(".LocalFlags.FlagUsages", ".LocalFlags.FlagUsagesWrapped 80",
		".InheritedFlags.FlagUsages", ".InheritedFlags.FlagUsagesWrapped 80",
		"more information about", "more about").Replace(usage))
	// Cobra adds the "completion" command only at run time, and its examples contain tabs and long lines.
	examples := strings.NewReplacer("\t", "  ", " > $(brew", " \\\n    > $(brew")
	show := root.HelpFunc()
	root.SetHelpFunc(func(c *cobra.Command, args []string) {
		typed := c.Flags().Arg(0)
		if lead := commandHint(c.CommandPath(), typed); lead != "" {
			fmt.Fprintf(c.OutOrStdout(), "Unknown command \"%s %s\".\n%s\n", c.CommandPath(), typed, lead)
			return
		}
		c.Long = reflow(examples.Replace(c.Long), helpColumns)
		show(c, args)
	})
}

// reflow rewraps the paragraphs of text to the given width. Long words are not split, and lines that start with a space
// are left unchanged.
func reflow(text string, columns int) string {
	var lines []string
	open := false // open is true if more words can be appended to the last line.
	for line := range strings.SplitSeq(text, "\n") {
		if line == "" || strings.HasPrefix(line, " ") {
			lines, open = append(lines, line), false
			continue
		}
		for word := range strings.FieldsSeq(line) {
			if last := len(lines) - 1; open && len([]rune(lines[last]))+1+len([]rune(word)) <= columns {
				lines[last] += " " + word
			} else {
				lines, open = append(lines, word), true
			}
		}
	}
	return strings.Join(lines, "\n")
}

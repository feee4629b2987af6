package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
)

// helpColumns is how wide help is at most.
const helpColumns = 80

// narrow has the help of all commands fit a terminal: paragraphs are rewrapped, and so is the usage of flags. Help that
// is asked for a command of another tool says what does that here.
func narrow(root *cobra.Command) {
	usage := root.UsageTemplate()
	root.SetUsageTemplate(strings.NewReplacer(".LocalFlags.FlagUsages", ".LocalFlags.FlagUsagesWrapped 80",
		".InheritedFlags.FlagUsages", ".InheritedFlags.FlagUsagesWrapped 80",
		"more information about", "more about").Replace(usage))
	// Cobra adds "completion" only when it runs, with examples behind tabs.
	examples := strings.NewReplacer("\t", "  ", " > $(brew", " \\\n    > $(brew")
	show := root.HelpFunc()
	root.SetHelpFunc(func(c *cobra.Command, args []string) {
		typed := c.Flags().Arg(0)
		if lead := commandLead(c.CommandPath(), typed); lead != "" {
			fmt.Fprintf(c.OutOrStdout(), "There is no command \"%s %s\".\n%s\n", c.CommandPath(), typed, lead)
			return
		}
		c.Long = folded(examples.Replace(c.Long), helpColumns)
		show(c, args)
	})
}

// folded is a text whose lines have so many columns at most, if its words allow it. Lines that begin with a space stay
// as they are.
func folded(text string, columns int) string {
	var lines []string
	open := false // the last line may go on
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

package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/kubewright/kubewright/internal/ui"
)

// helpColumns is the maximum width of help text.
const helpColumns = 80

// customizeHelp wraps the descriptions and flag usage of all commands to helpColumns. If the user requests help for
// another tool's command, such as "destroy", the help names the Kubewright equivalent.
func customizeHelp(root *cobra.Command) {
	// Make cobra's usage template wrap the flags, and shorten its last line.
	usage := root.UsageTemplate()
	root.SetUsageTemplate(strings.NewReplacer(".LocalFlags.FlagUsages", ".LocalFlags.FlagUsagesWrapped 80",
		".InheritedFlags.FlagUsages", ".InheritedFlags.FlagUsagesWrapped 80",
		"more information about", "more about").Replace(usage))

	// The examples of cobra's "completion" command contain tabs and long lines. Cobra adds that command only at run
	// time, so descriptions are reformatted when the help is shown.
	exampleFormatter := strings.NewReplacer("\t", "  ", " > $(brew", " \\\n    > $(brew")
	defaultHelp := root.HelpFunc()
	root.SetHelpFunc(func(c *cobra.Command, args []string) {
		typed := c.Flags().Arg(0)
		if hint := commandHint(c.CommandPath(), typed); hint != "" {
			fmt.Fprintf(c.OutOrStdout(), "Unknown command \"%s %s\".\n%s\n", c.CommandPath(), typed, hint)
			return
		}
		c.Long = ui.Reflow(exampleFormatter.Replace(c.Long), helpColumns)
		hideBooleanValues(c.LocalFlags())
		hideBooleanValues(c.InheritedFlags())
		defaultHelp(c, args)
	})

	root.InitDefaultHelpCmd()
	help, _, _ := root.Find([]string{"help"}) // the command exists
	help.Args = checkHelpTopic
}

// hideBooleanValues makes the help show "--yes" instead of "--yes[=true|false]", which would leave little room for the
// descriptions. pflag adds the suffix to values with the method IsBoolFlag, which the wrapper lacks.
func hideBooleanValues(flags *pflag.FlagSet) {
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Value.Type() == "bool" {
			f.Value = struct{ pflag.Value }{f.Value}
		}
	})
}

// checkHelpTopic returns the usual error for an unknown command in "kubewright help COMMAND". Without it, cobra prints
// the help of the parent command.
func checkHelpTopic(help *cobra.Command, args []string) error {
	parent, rest, err := help.Root().Find(args)
	if err != nil || !parent.HasSubCommands() {
		return err
	}
	return parent.ValidateArgs(rest)
}

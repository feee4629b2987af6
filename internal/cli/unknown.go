package cli

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// explainArguments makes wrong arguments of a command a usageError, which says what may have been meant.
func explainArguments(c *cobra.Command) {
	check := c.Args
	if check == nil {
		return
	}
	c.Args = func(c *cobra.Command, args []string) error {
		if err := unknownCommand(c, check, args); err != nil {
			return err
		}
		if err := check(c, args); err != nil {
			return usageError{fmt.Errorf("%w\nUsage: %s", err, c.UseLine())}
		}
		return nil
	}
}

// unknownCommand refuses a first argument that stands in the place of a subcommand. Where a file may stand there too,
// it is one unless there is no such file and it looks like a command.
func unknownCommand(c *cobra.Command, check cobra.PositionalArgs, args []string) error {
	if !c.HasSubCommands() || len(args) == 0 {
		return nil
	}
	advice := cmp.Or(commandLead(c.CommandPath(), args[0]), didYouMean(similarCommands(c, args[0])))
	if check(c, args[:1]) == nil {
		if _, err := os.Stat(args[0]); err == nil || advice == "" {
			return nil
		}
	}
	return misused(c, fmt.Errorf("unknown command %q for %q", args[0], c.CommandPath()), advice)
}

// explainFlags makes a wrong flag a usageError, which says what may have been meant.
func explainFlags(c *cobra.Command, err error) error {
	unknown, ok := errors.AsType[*pflag.NotExistError](err)
	if !ok {
		return misused(c, err, "")
	}
	if args := c.Flags().Args(); c.HasSubCommands() && len(args) > 0 {
		if err := c.ValidateArgs(args[:1]); err != nil {
			return err // the flag may be one of the command that was meant
		}
	}
	// Terraform's flags have one dash.
	name, _, _ := strings.Cut(cmp.Or(unknown.GetSpecifiedShortnames(), unknown.GetSpecifiedName()), "=")
	var names []string
	c.Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			names = append(names, f.Name)
		}
	})
	has := func(flag string) bool { return c.Flag(flag) != nil }
	return misused(c, err, cmp.Or(flagLead(c.CommandPath(), name, has), didYouMean(similar(name, names, "--"))))
}

func misused(c *cobra.Command, err error, advice string) error {
	if advice != "" {
		err = fmt.Errorf("%w\n%s", err, advice)
	}
	return usageError{fmt.Errorf("%w\nSee '%s --help'", err, c.CommandPath())}
}

// similarCommands are those below a command that have a name, at any depth, or else its own that nearly have it.
func similarCommands(c *cobra.Command, typed string) []string {
	var exact, names []string
	walk(c, func(sub *cobra.Command) {
		switch {
		case sub == c || !sub.IsAvailableCommand():
		case sub.Parent() == c:
			names = append(names, sub.Name())
		case sub.Name() == typed || sub.HasAlias(typed):
			exact = append(exact, sub.CommandPath())
		}
	})
	if len(exact) > 0 {
		return exact
	}
	return similar(typed, names, c.CommandPath()+" ")
}

// similar are the names that are nearest to a typed one or begin with it, each behind a prefix.
func similar(typed string, names []string, prefix string) []string {
	matcher := &cobra.Command{} // cobra has the edit distance, for commands only
	for _, name := range names {
		matcher.AddCommand(&cobra.Command{Use: name, Run: func(*cobra.Command, []string) {}})
	}
	var found []string
	for distance := 0; distance <= min(2, len(typed)/2) && len(found) == 0 && typed != ""; distance++ {
		matcher.SuggestionsMinimumDistance = distance
		for _, name := range matcher.SuggestionsFor(typed) {
			found = append(found, prefix+name)
		}
	}
	return found
}

func didYouMean(choices []string) string {
	if len(choices) == 0 {
		return ""
	}
	return `Did you mean "` + strings.Join(choices, `" or "`) + `"?`
}

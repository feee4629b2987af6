package cli

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/kubewright/kubewright/internal/cli/cmdline"
)

// explainArguments wraps a command's argument validation, so that it returns a UsageError with suggestions.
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
			return cmdline.Usagef("%w\nUsage: %s", err, c.UseLine())
		}
		return nil
	}
}

// unknownCommand returns an error if the first argument is an unknown subcommand. If the command also accepts a file
// there, the argument is an error only if no such file exists and the argument resembles a command.
func unknownCommand(c *cobra.Command, check cobra.PositionalArgs, args []string) error {
	if !c.HasSubCommands() || len(args) == 0 {
		return nil
	}
	advice := cmp.Or(commandHint(c.CommandPath(), args[0]), didYouMean(similarCommands(c, args[0])))
	if check(c, args[:1]) == nil {
		if _, err := os.Stat(args[0]); err == nil || advice == "" {
			return nil
		}
	}
	return usageErrorWithHelp(c, fmt.Errorf("unknown command %q for %q", args[0], c.CommandPath()), advice)
}

// explainFlags converts a flag parsing error to a UsageError with suggestions.
func explainFlags(c *cobra.Command, err error) error {
	unknown, ok := errors.AsType[*pflag.NotExistError](err)
	if !ok {
		const noAdvice = ""
		return usageErrorWithHelp(c, err, noAdvice)
	}

	if args := c.Flags().Args(); c.HasSubCommands() && len(args) > 0 {
		if err := c.ValidateArgs(args[:1]); err != nil {
			// Report the unknown subcommand instead of the flag, which may be valid for the intended subcommand.
			return err
		}
	}

	// Users of Terraform may type a long flag with one dash. pflag reports such a flag as a group of short flags.
	typed, _, _ := strings.Cut(cmp.Or(unknown.GetSpecifiedShortnames(), unknown.GetSpecifiedName()), "=")
	var flagNames []string
	c.Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			flagNames = append(flagNames, f.Name)
		}
	})

	hasFlag := func(flag string) bool { return slices.Contains(flagNames, flag) }
	hint := flagHint(c.CommandPath(), typed, hasFlag)
	suggestion := didYouMean(similar(typed, flagNames, "--"))
	return usageErrorWithHelp(c, err, cmp.Or(hint, suggestion))
}

// usageErrorWithHelp returns a usage error with err, the advice if there is any, and a pointer to the command's help.
func usageErrorWithHelp(c *cobra.Command, err error, advice string) error {
	if advice != "" {
		err = fmt.Errorf("%w\n%s", err, advice)
	}
	return cmdline.Usagef("%w\nSee '%s --help'", err, c.CommandPath())
}

// similarCommands returns the subcommands at any depth that have the typed name. If there are none, it returns direct
// subcommands with a similar name.
func similarCommands(c *cobra.Command, typed string) []string {
	var exact, directNames []string
	walk(c, func(sub *cobra.Command) {
		switch {
		case sub == c || !sub.IsAvailableCommand(): // never suggest the command itself, or a hidden one
		case sub.Parent() == c:
			directNames = append(directNames, sub.Name())
		case sub.Name() == typed || sub.HasAlias(typed):
			exact = append(exact, sub.CommandPath())
		}
	})
	if len(exact) > 0 {
		return exact
	}
	return similar(typed, directNames, c.CommandPath()+" ")
}

// similar returns the names that are closest to the user's input or start with it, each with the given prefix
// prepended.
func similar(typed string, names []string, prefix string) []string {
	matcher := &cobra.Command{} // cobra exposes its edit distance only through commands
	for _, name := range names {
		matcher.AddCommand(&cobra.Command{Use: name, Run: func(*cobra.Command, []string) {}})
	}

	// Widen the search until a name matches. Short input gets fewer edits, or it would match almost any name.
	maxDistance := min(2, len(typed)/2)
	var suggestions []string
	for distance := 0; distance <= maxDistance && len(suggestions) == 0 && typed != ""; distance++ {
		matcher.SuggestionsMinimumDistance = distance
		for _, name := range matcher.SuggestionsFor(typed) {
			suggestions = append(suggestions, prefix+name)
		}
	}
	return suggestions
}

func didYouMean(choices []string) string {
	if len(choices) == 0 {
		return ""
	}
	return `Did you mean "` + strings.Join(choices, `" or "`) + `"?`
}

package cli

import (
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/kubewright/kubewright/internal/cli/cmdline"
)

// addFileFlag adds --file to a command that takes the cluster file as its last argument, so that all commands accept
// the flag.
func addFileFlag(c *cobra.Command) {
	if !strings.Contains(c.Use, "[FILE]") || c.Flag("file") != nil {
		return
	}

	file := c.Flags().StringP("file", "f", clusterFile, "cluster file")
	checkArgs := c.Args
	run := c.RunE
	c.RunE = func(c *cobra.Command, args []string) error {
		if !c.Flags().Changed("file") {
			return run(c, args)
		}
		args = append(args, *file)
		if checkArgs(c, args) != nil { // args was valid before, so it already had a cluster file
			return cmdline.Usagef("two cluster files given (%s and --file %s); specify only one", args[len(args)-2],
				*file)
		}
		return run(c, args)
	}
}

// countedValue counts how often a flag is given.
type countedValue struct {
	pflag.Value
	count int
}

func (v *countedValue) Set(value string) error {
	v.count++
	return v.Value.Set(value)
}

// countFileFlag prepares a command for warnAboutRepeatedFile.
func countFileFlag(c *cobra.Command) {
	if f := c.Flag("file"); f != nil {
		if _, inherited := f.Value.(*countedValue); !inherited {
			f.Value = &countedValue{Value: f.Value}
		}
	}
}

// warnAboutRepeatedFile warns once if --file is repeated, because users of Helm expect the files to be merged.
func warnAboutRepeatedFile(c *cobra.Command) {
	if f := c.Flag("file"); f != nil {
		if v, counted := f.Value.(*countedValue); counted && v.count > 1 {
			v.count = 1
			warningsOf(c).warn("--file is repeated, and only the last one, " + v.String() +
				", is read; to merge files, list them under include in the cluster file")
		}
	}
}

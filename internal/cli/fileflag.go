package cli

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/kubewright/kubewright/internal/cli/cmdline"
)

// addFileFlag adds --file to a command that takes the cluster file as its last argument, so that all commands accept
// the flag.
func addFileFlag(c *cobra.Command) {
	if !strings.Contains(c.Use, "[FILE]") || c.Flag("file") != nil {
		return
	}
	file, check, run := c.Flags().StringP("file", "f", clusterFile, "cluster file"), c.Args, c.RunE
	c.RunE = func(c *cobra.Command, args []string) error {
		if !c.Flags().Changed("file") {
			return run(c, args)
		}
		if args = append(args, *file); check(c, args) != nil {
			return cmdline.Usagef("two cluster files given (%s and --file %s); specify only one", args[len(args)-2],
				*file)
		}
		return run(c, args)
	}
}

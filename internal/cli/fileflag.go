package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
)

// addFileFlag lets a command whose argument is the cluster file take it by --file too, as all others do.
func addFileFlag(c *cobra.Command) {
	if !strings.Contains(c.Use, "[FILE]") || c.Flag("file") != nil {
		return
	}
	file, run := c.Flags().StringP("file", "f", clusterFile, "cluster file"), c.RunE
	c.RunE = func(c *cobra.Command, args []string) error {
		switch {
		case !c.Flags().Changed("file"):
			return run(c, args)
		case len(args) > 0:
			return usageError{fmt.Errorf("two cluster files are named, %s and --file %s: name one", args[0], *file)}
		}
		return run(c, []string{*file})
	}
}

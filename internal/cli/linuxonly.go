package cli

import (
	"fmt"

	"github.com/spf13/cobra"
)

// What to do on a workstation that cannot run a command.
const (
	insteadOfMachines = `Run it in a Debian virtual machine, or create Linux virtual machines with another tool and ` +
		`pass their addresses to "kubewright init"`
	insteadOfBuild = `Download a bundle with "kubewright bundle pull", or build one on Linux and copy it here with ` +
		`"kubewright bundle export" and "kubewright bundle import"`
)

// rejectLinuxCommands makes the commands that need Linux fail before they start. Their help stays available.
func rejectLinuxCommands(root *cobra.Command, goos string) {
	if goos == "darwin" {
		goos = "macOS"
	}

	needsLinux := func(command, instead string) error {
		return fmt.Errorf("%q needs Linux, but this computer runs %s. %s", command, goos, instead)
	}
	walk(root, func(c *cobra.Command) {
		// A PersistentPreRunE also applies to subcommands, and replaces the checks of parent commands.
		switch c.CommandPath() {
		case "kubewright machines":
			c.PersistentPreRunE = func(c *cobra.Command, _ []string) error {
				return needsLinux(c.CommandPath(), insteadOfMachines)
			}
		case "kubewright bundle build":
			c.PersistentPreRunE = func(c *cobra.Command, _ []string) error {
				return needsLinux(c.CommandPath(), insteadOfBuild)
			}
		case "kubewright init":
			c.PreRunE = func(c *cobra.Command, _ []string) error {
				if local, err := c.Flags().GetBool("from-machines"); err != nil || !local {
					return err
				}
				return needsLinux(c.CommandPath()+" --from-machines", insteadOfMachines)
			}
		}
	})
}

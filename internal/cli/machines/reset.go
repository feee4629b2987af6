package machines

import "github.com/spf13/cobra"

func newReset(f *setFlags) *cobra.Command {
	c := &cobra.Command{
		Use:   "reset NAME… | --all",
		Short: "Wipe machines and start them fresh",
		Long: `Powers machines off, erases their disks, undoes network cuts, and starts the machines again. All
data on them is lost. They keep their names, addresses, hardware settings and SSH host keys, and get new machine
IDs.`,
		Example: "  kubewright machines reset m1\n  kubewright machines reset --all",
		RunE: func(c *cobra.Command, names []string) error {
			return f.run(c, func(set Set) error { return set.Reset(c.Context(), names...) })
		},
	}
	namesOrAll(c)
	return c
}

package machines

import "github.com/spf13/cobra"

func newDown(f *setFlags) *cobra.Command {
	c := &cobra.Command{
		Use:   "down NAME… | --all",
		Short: "Remove machines and their disks",
		Long: `Removes machines and their disks. Removing the last machine also removes the set's mounts, network
devices, cgroups, processes and rules, including any left by an interrupted "kubewright machines up". The cached
root file system is kept.`,
		Example: "  kubewright machines down m5\n  kubewright machines down --all",
		RunE: func(c *cobra.Command, names []string) error {
			return f.run(c, func(set Set) error { return set.Down(c.Context(), names...) })
		},
	}
	namesOrAll(c)
	return c
}

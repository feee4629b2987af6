package machines

import "github.com/spf13/cobra"

func newStart(f *setFlags) *cobra.Command {
	c := &cobra.Command{
		Use:     "start NAME… | --all",
		Short:   "Start machines",
		Long:    "Starts machines with their existing disks, and waits until they accept SSH connections.",
		Example: "  kubewright machines start m1 m2",
		RunE: func(c *cobra.Command, names []string) error {
			return f.run(c, func(set Set) error { return set.Start(c.Context(), names...) })
		},
	}
	namesOrAll(c)
	return c
}
